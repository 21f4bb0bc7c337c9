package sim

import (
	"math/rand/v2"

	"fangnetz/internal/admin/simhost"
)

// NewSwitchovers is NewDefaults with migrations that lose their last call or its reply, and with faults at their ends.
func NewSwitchovers(seed uint64) *Schedule {
	p, r := NewDefaults(seed), rand.New(rand.NewPCG(seed, 33<<32))
	g := generator{r, p.settings, pick(r, p.settings.nodes...)}
	if p.promisesCalm() {
		return p
	}
	for range 1 + r.IntN(3) {
		at := between(r, 7500, 60_000)
		p.addKind(g, kind{"fails migrate vm:a ALL {anyway|dropped}; wait 100; migrate vm:a on N at O", "works migrate vm:a ALL"}, at, 30_000)
		p.addKind(g, pick(r, kind{"killed N", "up N"}, kind{"bounce N MS", ""}, kind{"mute N MS", ""}, kind{"cut N", "heal"}), at+between(r, 0, 10_000), 60_000)
		p.add(at+150_000, "heal")
	}
	return p
}

// settleLeftover has a host's cmand end the paused copy of an interrupted migration. That mostly happens before cmand
// reports the result, and otherwise needs a cmand and a libvirtd that work.
func (h *host) settleLeftover(name string) {
	p, s := h.proc, h.s
	switch {
	case p == nil: // the next cmand does it
	case h.Muted() || p.stalledUntil > s.now || s.now%4 == 0:
		s.after(1001, func() { h.settleLeftover(name) })
	default:
		s.trace(h.ID, "settles the paused copy of %s", name)
		h.Settle(name)
	}
}

// checkSwitchover checks I33.
func (s *Sim) checkSwitchover(h *simhost.Host, name string, r *simhost.Run) {
	if r.Outdated {
		s.fail("I33", "%s resumes on node %d after its migration's target has resumed it", name, h.ID)
	}
}
