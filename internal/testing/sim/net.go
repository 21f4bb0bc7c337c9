package sim

import (
	"cmp"
	"slices"

	"fangnetz/internal/core/local"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/timing"
)

// ring is one membership of the simulated corosync. What is sent in it is
// ordered by it; while it is torn nothing is.
type ring struct {
	id       cluster.RingID
	hosts    []*host
	quorate  bool
	torn     bool
	formedAt int64
}

// entry is what a ring has ordered: a message, or a change of the group.
type entry struct {
	from   *host
	data   []byte
	change *change
	at     int64 // when the receiver has it
}

// change is a new list of members: as a view, or in a ring that
// continues.
type change struct {
	ring    *ring
	members []member
	quorate bool
	from    map[cluster.NodeID]*ring // where its hosts were before; nil: the ring continues
}

// along reports whether two hosts have come to this change from one ring.
func (c *change) along(a, b cluster.NodeID) bool {
	return c.from == nil || a == b || c.from[a] != nil && c.from[a] == c.from[b]
}

// member is one life of a node's cmand.
type member struct {
	id  cluster.NodeID
	gen int
}

// topology computes which hosts reach each other. Rings that do not fit are
// broken up, and formed again when that has been noticed.
func (s *Sim) topology() {
	s.topologies++
	stale := false
	for _, h := range s.hosts {
		if r := h.ring; r != nil {
			r.torn = r.torn || !r.fits(s)
		}
		stale = stale || h.corosync && (h.ring == nil || h.ring.torn)
	}
	if stale && !s.reform {
		s.reform = true
		s.after(max(s.formingTime(), s.openUntil-s.now), func() {
			s.reform = false
			if s.openUntil > s.now { // meanwhile, again
				s.topology()
				return
			}
			s.form()
		})
	}
}

// formingTime returns how long the next ring takes to form, in milliseconds. corosync notices a silent node only
// after the token and the consensus timeouts.
func (s *Sim) formingTime() int64 {
	const quickest, usual = 100, 2500
	c := s.conf()
	timeouts := (c.Totem.Token + timing.Derive(c.Timing()).Consensus).Milliseconds()
	silent := func(h *host) bool {
		return h.ring != nil && slices.ContainsFunc(h.ring.hosts, func(o *host) bool { return !h.reaches(o) && !o.hasLeft() })
	}
	if timeouts > usual && slices.ContainsFunc(s.hosts, silent) {
		return timeouts + between(s.rng, 0, quickest)
	}
	return between(s.rng, quickest, usual)
}

// deafen has all rings try to form in vain until then, as when one host hears
// another no more that hears it.
func (s *Sim) deafen(until int64) {
	s.openUntil = max(s.openUntil, until)
	for _, h := range s.hosts {
		s.tear(h)
	}
}

// reaches reports whether two hosts hear each other: each has the other in its
// list.
func (h *host) reaches(o *host) bool {
	running := h.corosync && o.corosync && max(h.hangs, o.hangs) <= h.s.now
	connected := h.group == o.group && !h.parted.Has(o.ID)
	return h == o || running && connected && h.listed.nodes.Has(o.ID) && o.listed.nodes.Has(h.ID)
}

// clique reports whether all of some hosts hear each other.
func clique(hosts ...*host) bool {
	for i, h := range hosts {
		for _, o := range hosts[:i] {
			if !h.reaches(o) {
				return false
			}
		}
	}
	return true
}

// fits reports whether the hosts of a ring hear each other, and no others that
// could come along.
func (r *ring) fits(s *Sim) bool {
	if !clique(r.hosts...) {
		return false
	}
	for _, h := range s.hosts {
		if !h.corosync || h.ring == r {
			continue
		}
		along := []*host{h}
		if h.ring != nil && !h.ring.torn {
			along = h.ring.hosts
		}
		if clique(slices.Concat(r.hosts, along)...) {
			return false
		}
	}
	return true
}

func (r *ring) ids() (ids cluster.NodeIDs) {
	for _, h := range r.hosts {
		ids = ids.With(h.ID)
	}
	return ids
}

// count is votequorum's verdict on a ring. A host expects as many votes as it
// has ever seen, until its corosync restarts or reads its file.
func (r *ring) count() bool {
	ids, expected := r.ids(), 0
	for _, h := range r.hosts {
		h.expected = h.listed.conf.ExpectedAfter(ids, h.expected)
		expected = max(expected, h.expected)
	}
	return slices.ContainsFunc(r.hosts, func(h *host) bool { return h.listed.conf.Quorate(ids, expected) }) || r.hasDeviceQuorum(ids, expected)
}

// verdict has the ring's hosts know whether they are alone.
func (r *ring) verdict(quorate bool) {
	r.quorate = quorate
	for _, h := range r.hosts {
		switch {
		case quorate:
			h.aloneSince = 0
		case h.aloneSince == 0:
			h.aloneSince = h.s.now
		}
	}
}

// relist has a host's corosync read its list of nodes. A verdict that changes
// with it gets its place in the ring's order.
func (h *host) relist(text string) {
	h.listed, h.expected = h.s.settings(text), 0 // a reload takes what the file says
	h.s.topology()
	h.recount()
}

// recount tells the host's ring of a verdict that has changed.
func (h *host) recount() {
	if r := h.ring; r != nil && !r.torn && r.count() != r.quorate {
		r.verdict(!r.quorate)
		h.regroup()
	}
}

// tear makes a host's ring form again, with the hosts that it then reaches.
func (s *Sim) tear(h *host) {
	if h.ring != nil {
		h.ring.torn = true
		s.topology()
	}
}

// form makes the rings that fit.
func (s *Sim) form() {
	for _, first := range s.hosts {
		if !first.corosync || first.ring != nil && !first.ring.torn || first.hangs > s.now {
			continue
		}
		hosts := []*host{first}
		for _, h := range s.hosts {
			if h != first && h.corosync && (h.ring == nil || h.ring.torn) && clique(append(hosts, h)...) {
				hosts = append(hosts, h)
			}
		}
		slices.SortFunc(hosts, func(a, b *host) int { return cmp.Compare(a.ID, b.ID) })
		if hosts = s.fitting(hosts); len(hosts) == 0 {
			continue
		}
		var last uint64 // of the numbers that its hosts know
		for _, h := range hosts {
			last = max(last, h.ringSeq)
		}
		r := &ring{id: cluster.RingID{Node: hosts[0].ID, Seq: last + 4}, hosts: hosts, formedAt: s.now}
		if s.awaitsVerdict(hosts, r.id) {
			continue
		}
		had := map[*host][]*entry{} // of all, before any takes the next message
		for _, h := range hosts {
			had[h] = s.recovered(h, hosts)
		}
		for _, h := range hosts {
			h.pending = nil
			for _, e := range had[h] {
				h.deliver(e)
			}
		}
		for _, h := range s.hosts {
			h.apart = h.apart || h.lied != nil && slices.Contains(hosts, h.lied) && !slices.Contains(hosts, h)
		}
		apart := func(h *host) bool {
			ownQuorum := h.ring != nil && h.ring.quorate && len(h.ring.ids()) == 1 // it continues there, and sees no new membership
			mustProve := s.set.waits && h.hangs > s.now && !ownQuorum
			return h.corosync && !slices.Contains(hosts, h) && !mustProve
		}
		if s.set.twoNode && slices.ContainsFunc(s.hosts, apart) {
			s.disturb(twoNodeSplit)
		}
		r.verdict(r.count())
		c := &change{ring: r, quorate: r.quorate, from: map[cluster.NodeID]*ring{}}
		for _, h := range hosts {
			c.from[h.ID], h.ring, h.ringSeq = h.ring, r, r.id.Seq
			h.notifyStandIn()
			if h.proc != nil {
				c.members = append(c.members, h.proc.member())
			}
		}
		for _, h := range hosts {
			if h.proc != nil {
				h.proc.joined = true
				h.proc.enter(c)
			}
			h.order()
		}
	}
}

// fitting ends the cmands that have just started their corosync when that hears
// hosts which do not come along: their cluster.conf is not the cluster's.
func (s *Sim) fitting(hosts []*host) []*host {
	return slices.DeleteFunc(slices.Clone(hosts), func(h *host) bool {
		misfit := h.ring == nil && h.proc != nil && slices.ContainsFunc(s.hosts, func(o *host) bool {
			return h.reaches(o) && !slices.Contains(hosts, o)
		})
		if misfit {
			h.refuse("its list of nodes is not the cluster's")
		}
		return misfit
	})
}

// recovered returns what a host is given of what was ordered in its old ring, in order: all
// that some host has which comes along into the new one, and nothing else.
func (s *Sim) recovered(h *host, along []*host) (had []*entry) {
	for _, e := range h.pending {
		held := slices.ContainsFunc(along, func(o *host) bool {
			if o.ring != h.ring {
				return false
			}
			return o == e.from || !slices.ContainsFunc(o.pending, func(p *entry) bool { return p.same(e) && p.at > s.now })
		})
		if held {
			had = append(had, e)
		}
	}
	return had
}

func (e *entry) same(o *entry) bool {
	if e.change != nil || o.change != nil {
		return e.change == o.change
	}
	return &e.data[0] == &o.data[0]
}

// send multicasts data, as soon as the ring lets it.
func (h *host) send(data []byte) {
	h.unsent = append(h.unsent, data)
	h.order()
}

// order has the ring order what a host has to send.
func (h *host) order() {
	if h.ring == nil || h.ring.torn || h.ordering || len(h.unsent) == 0 {
		return
	}
	h.ordering = true
	h.s.after(between(h.rng, 1, 8), func() {
		h.ordering = false
		if h.ring == nil || h.ring.torn || h.proc == nil || !h.proc.joined {
			return
		}
		for _, data := range h.unsent {
			h.ring.order(entry{from: h, data: data})
		}
		h.unsent = nil
	})
}

// order gives an entry to all hosts of the ring.
func (r *ring) order(e entry) {
	for _, h := range r.hosts {
		if h.proc == nil || !h.proc.joined {
			continue
		}
		own := e
		own.at = h.s.now + between(h.rng, 0, 6)
		if n := len(h.pending); n > 0 {
			own.at = max(own.at, h.pending[n-1].at)
		}
		h.pending = append(h.pending, &own)
		if len(h.pending) == 1 {
			h.s.after(own.at-h.s.now, h.receive)
		}
	}
}

// receive takes what has arrived.
func (h *host) receive() {
	for len(h.pending) > 0 && h.pending[0].at <= h.s.now {
		e := h.pending[0]
		h.pending = h.pending[1:]
		h.deliver(e)
	}
	if len(h.pending) > 0 {
		h.s.after(h.pending[0].at-h.s.now, h.receive)
	}
}

// regroup tells an unchanged ring its present members.
func (h *host) regroup() {
	if h.ring == nil || h.ring.torn {
		return // the next ring tells it
	}
	c := &change{ring: h.ring, quorate: h.ring.quorate}
	for _, o := range h.ring.hosts {
		if o.proc != nil {
			o.proc.joined = true
			c.members = append(c.members, o.proc.member())
		}
	}
	h.ring.order(entry{from: h, change: c})
	h.order()
}

// deliver hands an entry to the host's cmand, which does not get what was
// ordered before it joined.
func (h *host) deliver(e *entry) {
	switch p := h.proc; {
	case p == nil:
	case e.change != nil:
		if slices.Contains(e.change.members, p.member()) {
			p.enter(e.change)
		}
	case p.members != nil:
		m := &cluster.Message{From: e.from.ID, Data: e.data}
		p.input(func() []local.Effect { return p.take(cluster.Delivery{Message: m}) })
	}
}

// enter tells a cmand of a change, as a view against the one before.
func (p *process) enter(c *change) {
	s := p.h.s
	v := &cluster.View{Ring: c.ring.id, Quorate: c.quorate}
	for _, h := range c.ring.hosts {
		v.Online = append(v.Online, h.ID)
	}
	for _, m := range c.members {
		v.Members = append(v.Members, m.id)
		if !slices.Contains(p.members, m) || !c.along(m.id, p.h.ID) {
			v.Joined = append(v.Joined, m.id)
		}
	}
	for _, m := range p.members {
		if slices.Contains(c.members, m) && c.along(m.id, p.h.ID) {
			continue
		}
		reason := cluster.NodeDown
		if why := s.exits[m]; why != 0 && v.Online.Has(m.id) && c.along(m.id, p.h.ID) {
			reason = why
		}
		v.Left = append(v.Left, cluster.Departure{Node: m.id, Reason: reason})
	}
	p.members = c.members
	p.input(func() []local.Effect {
		s.trace(p.h.ID, "view %s online %v members %v left %v quorate %v", v.Ring, v.Online, v.Members, v.Left, v.Quorate)
		for _, id := range v.Joined {
			p.joinedAt[id] = s.now
		}
		if p.viewAt = s.now; p.quorate != v.Quorate {
			p.hadQuorum = p.hadQuorum || p.quorate && p.core.InStep()
			p.quorate, p.quorateAt = v.Quorate, s.now
		}
		p.ring, p.lives = v.Ring, 0
		for _, m := range c.members {
			p.lives = 1009*p.lives + m.gen
		}
		return p.take(cluster.Delivery{View: v})
	})
}
