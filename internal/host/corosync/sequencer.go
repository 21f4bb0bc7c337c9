package corosync

import (
	"cmp"
	"slices"

	"fangnetz/internal/model/cluster"
)

// process identifies one cmand in the process group. A restarted cmand is a different process.
type process struct {
	node cluster.NodeID
	pid  uint32
}

// These types are the events of the process group, which corosync delivers in order.
type (
	// groupChange is a new list of processes. If a change of the corosync membership (the ring) caused it,
	// it arrives before the matching ringChange.
	groupChange struct {
		members []process
		left    []departure
		ofRing  bool // caused by nodes joining or leaving the ring
	}
	departure struct {
		process
		reason cluster.Reason
	}
	ringChange struct {
		ring   cluster.RingID
		online cluster.NodeIDs
	}
	frame struct {
		from process
		data []byte
	}
)

// sequencer merges two streams into Views and Messages. The events of the process group reach all nodes in
// the same order. votequorum's quorum states ("verdicts") reach each node independently. Each stream is
// ordered, and ring sequence numbers increase along both.
//
// A ring change waits for the quorum state of the same ring, and all later events wait behind the change. If
// the state of a later ring arrives instead, corosync abandoned the earlier ring before deciding its quorum.
// The earlier ring change is then merged into the later one, on all nodes that moved to the later ring.
//
// A quorum change within one ring has no position in the event order. Such a change is therefore multicast,
// and takes effect when its frame is delivered. With a quorum device, the first quorum state of a ring is
// multicast too (verdict.go).
type sequencer struct {
	local     process
	out       func(cluster.Delivery)
	multicast func(quorumState) // multicasts a quorum change within a ring
	// announce multicasts a new ring's quorum state if members may disagree about it, and reports whether it
	// did.
	announce func(quorumState) bool
	sent     func(number uint64, done bool) // reports whether a local multipart message was delivered or interrupted

	events       []any         // process group events that have not been handled yet, in order
	quorumStates []quorumState // quorum states that have not been handled yet, in order

	view         cluster.View   // last view delivered; its Ring is zero before the first
	shared       bool           // whether all members are known to have the same quorum state for view.Ring
	quorate      bool           // votequorum's latest quorum state for view.Ring
	announced    cluster.RingID // the latest ring for which announce returned true
	ringChanging bool           // a groupChange has arrived, and its ringChange is pending
	members      []process
	left         []departure // departures since the last view
	partial      map[process]*assembly
}

// waiting reports whether events are blocked behind a ring whose quorum state has not arrived.
func (s *sequencer) waiting() bool { return len(s.events) > 0 }

// event queues the next event of the process group and handles all events that are ready.
func (s *sequencer) event(ev any) {
	s.events = append(s.events, ev)
	s.run()
}

// quorum queues the next quorum state and handles all events that are ready.
func (s *sequencer) quorum(v quorumState) {
	s.quorumStates = append(s.quorumStates, v)
	s.run()
}

func (s *sequencer) run() {
	for len(s.events) > 0 {
		switch ev := s.events[0].(type) {
		case groupChange:
			s.group(ev)
		case ringChange:
			if !s.ring(ev) {
				return
			}
		case frame:
			s.frame(ev)
		}
		s.events[0] = nil
		s.events = s.events[1:]
	}
	for len(s.quorumStates) > 0 && s.quorumStates[0].ring.Seq <= s.view.Ring.Seq {
		v := s.quorumStates[0]
		s.quorumStates = s.quorumStates[1:]
		if v.ring == s.view.Ring && v.quorate != s.quorate {
			s.quorate = v.quorate
			s.multicast(v)
		}
	}
}

func (s *sequencer) group(ev groupChange) {
	s.members = ev.members
	s.left = append(s.left, ev.left...)
	if s.ringChanging = s.ringChanging || ev.ofRing || s.view.Ring.Seq == 0; !s.ringChanging {
		s.change()
	}
}

// ring handles a ring change. It returns false if the ring's quorum state has not arrived yet.
func (s *sequencer) ring(ev ringChange) bool {
	if ev.ring != s.view.Ring {
		for len(s.quorumStates) > 0 && s.quorumStates[0].ring.Seq < ev.ring.Seq {
			s.quorumStates = s.quorumStates[1:]
		}
		if len(s.quorumStates) == 0 {
			return false
		}
		if s.quorumStates[0].ring != ev.ring {
			s.ringChanging = true
			return true
		}
		quorate, known, overtaken := s.agreedVerdict(s.quorumStates[0])
		if !known {
			s.ringChanging = true
			return overtaken
		}
		// In this node's first view, its quorum state may differ from that of the existing members: they apply
		// a quorum change only when its multicast is delivered, which may not have happened yet.
		s.shared = s.view.Ring.Seq != 0
		s.quorate = s.quorumStates[0].quorate
		s.view.Ring, s.view.Quorate = ev.ring, quorate
		s.quorumStates = s.quorumStates[1:]
	}
	s.view.Online = ev.online
	s.ringChanging = false
	s.change()
	return true
}

// change delivers a View with the new membership. All nodes drop partially received messages, and their
// senders resend them. A new member thus receives exactly the same complete messages as the others.
func (s *sequencer) change() {
	var cut []uint64
	if a := s.partial[s.local]; a != nil {
		cut = append(cut, a.number)
	}
	clear(s.partial)

	before := s.view.Members
	s.view.Members, s.view.Joined, s.view.Left = nil, nil, nil
	for _, p := range s.members {
		s.view.Members = s.view.Members.With(p.node)
	}
	gone := func(id cluster.NodeID) bool {
		return slices.ContainsFunc(s.view.Left, func(d cluster.Departure) bool { return d.Node == id })
	}
	for _, d := range s.left {
		if before.Has(d.node) && !gone(d.node) {
			s.view.Left = append(s.view.Left, cluster.Departure{Node: d.node, Reason: d.reason})
		}
	}
	slices.SortFunc(s.view.Left, func(a, b cluster.Departure) int { return cmp.Compare(a.Node, b.Node) })
	for _, id := range s.view.Members {
		if !before.Has(id) || gone(id) {
			s.view.Joined = s.view.Joined.With(id)
		}
	}
	s.left = nil
	s.deliver()
	for _, number := range cut {
		s.sent(number, false)
	}
}

func (s *sequencer) deliver() {
	v := s.view
	s.out(cluster.Delivery{View: &v})
}

func (s *sequencer) frame(ev frame) {
	h, body, ok := parse(ev.data)
	switch {
	case !ok:
	case h.kind == quorumFrame:
		if v := h.quorumState(); v.ring == s.view.Ring && (v.quorate != s.view.Quorate || !s.shared) {
			s.shared = true
			s.view.Quorate, s.view.Joined, s.view.Left = v.quorate, nil, nil
			s.deliver()
		}
	case h.kind == partFrame && h.count == 1 && h.index == 0:
		s.message(ev.from, body)
	case h.kind == partFrame:
		s.part(ev.from, h, body)
	}
}

func (s *sequencer) part(from process, h header, body []byte) {
	if h.index == 0 && h.count <= maxParts {
		if s.partial == nil {
			s.partial = map[process]*assembly{}
		}
		s.partial[from] = &assembly{number: h.number, data: make([]byte, 0, int(h.count)*partSize)}
	}
	a := s.partial[from]
	if a == nil || a.number != h.number || a.next != h.index || len(a.data)+len(body) > cap(a.data) {
		delete(s.partial, from) // discard the rest of a message that a view change interrupted
		return
	}
	a.data = append(a.data, body...)
	if a.next++; a.next < h.count {
		return
	}
	delete(s.partial, from)
	s.message(from, a.data)
	if from == s.local {
		s.sent(h.number, true)
	}
}

func (s *sequencer) message(from process, data []byte) {
	s.out(cluster.Delivery{Message: &cluster.Message{From: from.node, Data: data}})
}
