package sim

import (
	"maps"
	"math/rand/v2"
	"slices"

	"fangnetz/internal/admin/simhost"
	"fangnetz/internal/core/rgmanager"
)

// Like the real libvirtd, the simulated one can block in a start, complete it after its client has gone, and forget a
// running guest (I35).

// startTimeout is how long cmand waits for the answer to a start, in milliseconds.
const startTimeout = 300_000

// NewLateStarts is NewDefaults with starts that block while their host has a fault, and with forgotten guests.
func NewLateStarts(seed uint64) *Schedule {
	p, r := NewDefaults(seed), rand.New(rand.NewPCG(seed, 35<<32))
	g := generator{r, p.settings, pick(r, p.settings.nodes...)}
	if p.promisesCalm() {
		return p
	}
	at, node := between(r, 15_000, 60_000), g.node()
	if r.IntN(3) == 0 {
		p.add(at, "forgets "+node)
		p.add(at+between(r, 1000, 90_000), "remembers "+node)
		return p
	}
	lasts := pick[int64](r, 5000, 60_000, 280_000)
	p.add(at, "blocks "+node)
	p.add(at, "relocate vm:a on "+node)
	for _, line := range pick(r, []string{"killed ", "up "}, []string{"cut "}, []string{"cut ", "agent fails power "}) {
		at += between(r, 1000, 8000)
		p.add(at, line+node)
	}
	p.add(at+lasts, "heal")
	p.add(at+lasts, "agent works "+node)
	p.add(at+lasts+between(r, 0, 10_000), "unblocks "+node)
	return p
}

// misleadLibvirt plays the commands blocks, unblocks, forgets and remembers.
func (o order) misleadLibvirt(h *host) {
	switch o.verb {
	case "blocks", "unblocks":
		h.blocksStarts = o.verb == "blocks"
	case "forgets", "remembers":
		h.setForgotten(o.verb == "forgets")
	}
}

func (h *host) setForgotten(forgotten bool) {
	for _, name := range h.Names() {
		r := h.Runs[name]
		if affected := r.Forgotten || isVM(name) && r.Health.Fault == ""; affected && r.Forgotten != forgotten {
			r.Forgotten = forgotten
			h.notify(name)
		}
	}
}

func (h *host) notify(name string) {
	if h.proc != nil {
		h.proc.changed(h.VMState(name))
	}
}

// trapStarts blocks the starts that have passed cmand's probe of some storage, which is about to hang.
func (h *host) trapStarts(services []string) {
	if h.proc == nil {
		return
	}
	defer func(before bool) { h.blocksStarts = before }(h.blocksStarts)
	h.blocksStarts = true
	for _, o := range h.proc.tasks {
		if a, starts := o.task.Action.(rgmanager.Start); starts && slices.Contains(services, a.Service) {
			o.effect()
		}
	}
}

// startLate lets libvirtd complete a start when it is no longer blocked.
func (h *host) startLate(name string, start func() error) error {
	s, boot := h.s, h.Boots
	s.trace(h.ID, "libvirtd blocks in the start of %s", name)
	h.Starting[name], h.Defined[name] = true, true
	var try func()
	try = func() {
		switch {
		case h.Boots != boot || !h.Starting[name]:
		case h.blocksStarts || h.Broken(name, "storage") || h.Muted():
			s.after(500, try)
		default:
			delete(h.Starting, name)
			s.trace(h.ID, "libvirtd completes the start of %s", name)
			_ = start() // op.awaitStart sees the result
			h.notify(name)
		}
	}
	s.after(500, try)
	return simhost.ErrStarting
}

// awaitStart ends a start that libvirtd has not answered at once. `timeout` is its result without an answer.
func (o *op) awaitStart(name string, timeout rgmanager.Event) {
	switch h := o.p.h; {
	case h.Runs[name] != nil:
		o.ended(rgmanager.Done{})
	case !h.Starting[name] || o.canceled || o.p.dead || h.s.now >= o.began+startTimeout:
		o.ended(timeout)
	default:
		h.s.after(100, func() { o.awaitStart(name, timeout) })
	}
}

// guests returns the services that a host runs or is starting.
func (h *host) guests() []string {
	return append(h.Names(), slices.Sorted(maps.Keys(h.Starting))...)
}

// exitDelay returns for how many milliseconds an exiting cmand tries to destroy a VM whose start is blocked.
func (h *host) exitDelay(keepsGuests bool) int64 {
	if len(h.Starting) == 0 || keepsGuests {
		return 0
	}
	return 60_000
}
