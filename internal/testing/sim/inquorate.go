package sim

import (
	"slices"

	"fangnetz/internal/admin/simhost"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/timing"
)

// alone holds a host without quorum to having nothing running after a bound,
// whatever hangs on it: half of inquorate_timeout after its corosync has noticed
// (I3), unless its machines cannot be killed.
func (s *Sim) alone(h *host) {
	c := s.settings(h.disk.conf).conf
	bound := timing.Derive(c.Timing()).VMKill.Milliseconds() + 9000
	if s.set.agents != "" { // nothing but a reset ends what does not stop
		bound += c.InquorateTimeout.Milliseconds() / 2
	}
	bound = max(bound, s.outageLimit()+14_000)
	overdue := h.powered && h.aloneSince != 0 && s.now-h.aloneSince >= bound
	if !overdue || len(s.hosts) == 1 || s.exempt(i3Killed, subject{host: h, bound: bound}) {
		return
	}
	for _, name := range h.Names() {
		// cluster.conf can get a VM while cmand is down. Until cmand starts, the guest is unmanaged.
		unknown := h.proc == nil && h.activeFile != "" && s.settings(h.activeFile).conf.Service(name) == nil
		if m := h.Runs[name]; s.now-m.Since > bound && c.Service(name) != nil && !unknown {
			s.fail("I3", "machine %s runs on node %d, which has been without a quorate ring for %d s", name, h.ID, (s.now-h.aloneSince)/1000)
		}
	}
}

// checkStopsBegun wants a host whose cluster has lost its quorum to be told at once to
// stop what it runs.
func (s *Sim) checkStopsBegun(h *host) {
	p := h.proc
	if p == nil || s.outageLimit() > 0 {
		return
	}
	lost := max(p.dissolvedAt, p.quorateAt) // a state may lapse while the ring has a quorum
	m := p.core.Manager()
	dissolved := p.dissolvedAt != 0 && !p.quorate && m != nil && !m.Quorate
	delayed := s.now-p.stalledUntil < 10_000 || s.now-h.MutedUntil < 15_000 // what is under way has to end first
	if !dissolved || !p.core.InStep() || s.now-lost < 4000 || delayed {
		return
	}
	for _, name := range h.Names() {
		stops := func(o *op) bool { a, ok := o.task.Action.(rgmanager.Stop); return ok && a.Service == name } // on a node that is leaving
		r := h.Runs[name]
		move := m.DiskMove(name) // A graceful stop would resume its paused guest. The hard stop that `alone` wants follows.
		due := r.Since < lost && m.MayRunOn(name).Has(h.ID) && (move == nil || !move.Pauses())
		reported := slices.ContainsFunc(p.tasks, stops) || s.askedFor(r).stop >= lost
		if due && s.violated(i3StopBegun, subject{run: r}, !reported) {
			s.fail("I3", "node %d is not told to stop %s, %d ms after the quorum was lost", h.ID, name, s.now-lost)
		}
	}
}

// checkFabricFenced holds a host that was cut off from its storage, and whose cmand is back,
// to having ended what it ran.
func (s *Sim) checkFabricFenced(h *host) {
	p := h.proc
	if !h.cut || p == nil || !p.core.InStep() || !p.hasQuorum() || !p.core.Manager().FabricFenced(h.ID) {
		h.cutKnown = s.now
		return
	}
	if s.now-h.cutKnown < 45_000 || s.now-p.viewAt < 45_000 || s.now-h.MutedUntil < 45_000 ||
		s.now-p.stalledUntil < 45_000 {
		return
	}
	for _, name := range h.Names() {
		if m := h.Runs[name]; m.Since < p.viewAt && h.How("stop", name) == simhost.Works && p.core.Conf().Service(name) != nil {
			s.fail("cut", "machine %s runs on node %d, which was cut off from its storage and is back", name, h.ID)
		}
	}
}

// stopped wants a host whose cmand has no quorum to have stopped what it ran (I3),
// unless its libvirtd or cmand does not work. One that lost quorum does so at once,
// when the members that are left have agreed on that; only a cmand that came up
// without it takes its time.
func (s *Sim) stopped(h *host) {
	p := h.proc
	bound, since := int64(60_000), int64(0)
	if p != nil {
		since = p.quorateAt
	}
	if p != nil && s.set.agents != "" { // nothing kills them at half of inquorate_timeout, and the ring may have formed late
		bound, since = 110_000, max(since, p.viewAt)
	}
	if p != nil && p.hadQuorum && s.now-p.viewAt > 13_000 {
		bound = 28_000
	}
	bound += s.outageLimit()
	if p == nil || p.core.Manager() == nil || p.quorate || s.now-since < bound || s.now-h.MutedUntil < bound || s.now-p.stalledUntil < bound {
		return
	}
	for _, name := range h.Names() {
		managed := p.core.Conf().Service(name) != nil // else a frozen one was taken out of cluster.conf
		if managed && s.violated(i3Stopped, subject{service: name}, true) {
			s.fail("I3", "machine %s runs on node %d, which has no quorum for %d s", name, h.ID, (s.now-p.quorateAt)/1000)
		}
	}
}
