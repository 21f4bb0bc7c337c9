package rgmanager

import (
	"encoding/binary"
	"slices"

	"fangnetz/internal/model/cluster"
)

// slotWait describes what a queued service waits for: a slot, which is one of the concurrent starts, stops
// or migrations that a node may run.
type slotWait struct {
	Slot slot
	On   []cluster.NodeID
}

// awaitSlot queues a service until one of the nodes has a free slot of kind k. A migration needs a free
// slot on all of the nodes.
func (m *Manager) awaitSlot(s *service, k slot, ids ...cluster.NodeID) {
	s.SlotWait = &slotWait{Slot: k, On: ids}
	m.markActive(s)
	if s.mayBeQueued && slices.Contains(m.Queued, s.name) {
		return
	}
	at := len(m.Queued)
	// Search from the end: there may be thousands of entries, and most have the same priority.
	for ; at > 0; at-- {
		if o := m.Services[m.Queued[at-1]]; o == nil || o.conf.Priority <= s.conf.Priority {
			break
		}
	}
	m.Queued, s.mayBeQueued = slices.Insert(m.Queued, at, s.name), true
}

// unqueue removes a service from the slot queue.
func (m *Manager) unqueue(name string) {
	if i := slices.Index(m.Queued, name); i >= 0 {
		m.Queued = slices.Delete(m.Queued, i, i+1)
	}
}

// line groups the entries of Manager.Queued that wait for the same kind of slot on the same nodes. If one
// entry of a line must keep waiting, all of its entries must.
type line struct{ waiters []waiter }

type waiter struct {
	position int // position in the whole queue, across all lines
	name     string
}

// lines splits Manager.Queued into sub-queues, one for each condition that entries wait for. Entries that
// have stopped waiting form a sub-queue of their own.
func (m *Manager) lines() []*line {
	if m.activeSet != nil && m.activeSet.lines != nil {
		return m.activeSet.lines
	}
	var lines []*line
	var key []byte
	byCondition := map[string]*line{}
	for position, name := range m.Queued {
		key = m.Services[name].appendCondition(key[:0])
		l := byCondition[string(key)]
		if l == nil {
			l = &line{}
			byCondition[string(key)], lines = l, append(lines, l)
		}
		l.waiters = append(l.waiters, waiter{position, name})
	}
	if m.activeSet != nil {
		m.activeSet.lines = lines
	}
	return lines
}

// appendCondition appends a key that encodes every field of the service that Manager.mayResume reads.
func (s *service) appendCondition(key []byte) []byte {
	if s == nil || s.SlotWait == nil {
		return key
	}
	if key = append(key, byte(s.SlotWait.Slot)); s.Job != nil {
		key = append(key, 'j')
	}
	for _, id := range s.SlotWait.On {
		key = binary.BigEndian.AppendUint32(key, uint32(id))
	}
	return key
}

// dispatchQueue resumes the queued services for which slots are free, lowest priority number first. It
// makes one pass over the queue.
func (m *Manager) dispatchQueue() {
	if len(m.Queued) == 0 || !m.Quorate || !m.slotFreed {
		return
	}
	willing, lines := m.eligible(), m.lines()
	for from := 0; ; {
		w, ok := m.takeWaiter(lines, from, willing)
		if !ok {
			return
		}
		from = w.position + 1
		m.unqueue(w.name)
		if s := m.Services[w.name]; s != nil && s.SlotWait != nil {
			s.SlotWait, s.mayBeQueued = nil, false
			m.markActive(s)
			m.resume(s)
		}
	}
}

// takeWaiter finds the first waiter that can leave the queue, and removes it from its sub-queue. The search
// begins at the given queue position. `willing` lists the nodes that accept services.
func (m *Manager) takeWaiter(lines []*line, from int, willing cluster.NodeIDs) (waiter, bool) {
	var first *line
	var firstAt int
	for _, l := range lines {
		at, _ := slices.BinarySearchFunc(l.waiters, from, func(w waiter, position int) int { return w.position - position })
		if at == len(l.waiters) || first != nil && l.waiters[at].position > first.waiters[firstAt].position {
			continue
		}
		if s := m.Services[l.waiters[at].name]; s == nil || s.SlotWait == nil || m.mayResume(s, willing) {
			first, firstAt = l, at
		}
	}
	if first == nil {
		return waiter{}, false
	}
	w := first.waiters[firstAt]
	copy(first.waiters[1:], first.waiters[:firstAt]) // the waiter is usually first, so little is copied
	first.waiters = first.waiters[1:]
	return w, true
}

// mayResume reports whether the slot that a service waits for is free.
func (m *Manager) mayResume(s *service, willing cluster.NodeIDs) bool {
	w := s.SlotWait
	free := func(id cluster.NodeID) bool { return m.hasSlot(w.Slot, id) }
	if w.Slot == moveSlot && !all(w.On, free) || !slices.ContainsFunc(w.On, free) {
		return false
	}
	// A service without a job is resumed only if placement would choose a node, because it would otherwise be
	// queued again.
	return s.Job != nil || !m.noneFree(w.On, willing)
}
