package rgmanager

// A job that ends may lead to others: of services that depend on it, of the next
// request, of a move that had to wait. Those are not begun where it ends, for that
// is often in the middle of another decision. They go to a list that Step empties
// when that decision is complete. So begin never ends a job, and finish never
// begins one.

// later adds to what is left to do in this step.
func (m *Manager) later(do func()) { m.work = append(m.work, do) }

// laterWith defers work on a service, unless an update has dropped the service by then.
func (m *Manager) laterWith(s *service, do func()) {
	m.later(func() {
		if m.Services[s.name] == s {
			do()
		}
	})
}

// laterFor adds what is left to do with a job, unless that has ended by then.
func (m *Manager) laterFor(s *service, do func(*service)) {
	j := s.Job
	m.later(func() {
		if s.Job == j {
			do(s)
		}
	})
}

// finishStep does what is left to do in a step, in order, and then what may follow from
// any event, until nothing is left.
//
// No decision leads back to itself. If one did, all nodes would hang at the same
// event; therefore the list is dropped when it is far longer than it can be, and the
// next event finds the services as they are then.
func (m *Manager) finishStep() {
	limit := 1000 + 20*len(m.Services)
	for {
		for ; len(m.work) > 0; limit-- {
			if limit == 0 {
				m.work = nil
				m.note(0, "crit", "internal error: the resource manager detected a decision loop; please report this bug")
				return
			}
			do := m.work[0]
			m.work = m.work[1:]
			do()
		}
		m.advanceMaintenance()
		m.stopRemoved()
		m.dispatchQueue()
		m.enforceDependencies()
		m.useFreedRoom()
		m.advanceRebalance()
		m.advanceCondemnations()
		if len(m.work) > 0 {
			continue
		}
		m.answerDrains()
		if m.depart(); len(m.work) == 0 {
			return
		}
	}
}
