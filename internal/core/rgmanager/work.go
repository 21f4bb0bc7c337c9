package rgmanager

// A job is the operation in progress on a service, such as a start or a relocation. A job that finishes can
// trigger other jobs: for dependent services, for the next queued request, or for a move that had to wait.
// These follow-up jobs are not started immediately, because a job often finishes in the middle of another
// decision. They are added to a work list, which Step runs once that decision is complete. As a result,
// Manager.begin never finishes a job, and Manager.finish never begins one.

// later queues a function that Manager.finishStep runs after the current event handler has returned.
func (m *Manager) later(do func()) { m.work = append(m.work, do) }

// laterWith defers work on a service, unless a configuration update has dropped the service by then.
func (m *Manager) laterWith(s *service, do func()) {
	m.later(func() {
		if m.Services[s.name] == s {
			do()
		}
	})
}

// laterFor defers work on a service's current job. The work is skipped if that job has finished by then.
func (m *Manager) laterFor(s *service, do func(*service)) {
	j := s.Job
	m.later(func() {
		if s.Job == j {
			do(s)
		}
	})
}

// finishStep runs the deferred work in FIFO order, and then the checks that follow every event. It repeats
// both until no work is left.
//
// No decision should trigger itself. If one did, all nodes would hang on the same event. finishStep
// therefore drops the work list after far more work than a valid step can produce. The next event continues
// from the state reached so far.
func (m *Manager) finishStep() {
	limit := 1000 + 20*len(m.Services)
	for {
		for ; len(m.work) > 0; limit-- {
			if limit == 0 {
				m.work = nil
				for _, s := range m.takePrompted() {
					s.prompts = prompts{}
				}
				m.note(0, "crit", "internal error: the resource manager detected a decision loop; please report this bug")
				return
			}
			do := m.work[0]
			m.work = m.work[1:]
			do()
		}
		m.admitStoredWatchdogs()
		m.advanceMaintenance()
		m.stopRemoved()
		m.dispatchQueue()
		m.enforceDependencies()
		m.useFreedCapacity()
		m.reconcileMoves()
		m.followStartOrder()
		if len(m.work) > 0 {
			continue
		}
		m.answerDrains()
		if m.yieldNode() || m.advanceRolling() {
			m.later(func() {}) // counts towards the limit
			continue
		}
		if m.depart(); len(m.work) == 0 {
			return
		}
	}
}
