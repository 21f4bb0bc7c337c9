package sim

import (
	"math/rand/v2"

	"fangnetz/internal/core/local"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

const managerSwitch cluster.Verb = "rgmanager"

// stoppedManager is a host's `service rgmanager stop`, which lasts for one boot.
type stoppedManager struct {
	boot  string
	since int64
}

// NewHabits is NewDefaults with `service rgmanager stop` and `start` around its commands.
func NewHabits(seed uint64) *Schedule {
	r, p := rand.New(rand.NewPCG(seed, 160<<32)), NewDefaults(seed)
	commands := p.Commands
	for range 1 + r.IntN(3) {
		node := nodeName(pick(r, p.settings.nodes...))
		at := max(pick(r, commands...).At+between(r, -5000, 5000), 10_000)
		p.add(at, "rgmanager-stop "+node)
		p.add(at+pick(r, between(r, 0, 3000), between(r, 10_000, 120_000)), "rgmanager-start "+node)
	}
	return p
}

func (h *host) managerStopped() bool { return h.stoppedManager.boot == h.bootID() }

// switchManager plays `rgmanager-stop NODE` and `rgmanager-start NODE`, as daemon.Daemon.SwitchManager does.
func (h *host) switchManager(stop bool) {
	p, s := h.proc, h.s
	if !stop {
		h.stoppedManager = stoppedManager{}
	}
	if p == nil || stop && (s.faultsOff || p.core.Manager() != nil && !p.core.Manager().KnowsManagerStop()) {
		return
	}
	if stop && !h.managerStopped() {
		h.stoppedManager = stoppedManager{h.bootID(), s.now}
	}
	s.wanted[string(cluster.Drain)+" "], s.wanted[string(managerSwitch)+" "], s.drained[h.ID] = true, true, s.now
	p.core.SwitchManager(stop)
	p.input(func() []local.Effect {
		id, effects, ok := p.core.Request(s.time(), func(id string) rgmanager.Event {
			return rgmanager.ManagerSwitched{ID: id, From: h.ID, By: "root", Stopped: stop}
		})
		if ok {
			w := &request{verb: managerSwitch, at: s.now, from: h.ID}
			p.asked[id], s.requests.byID[id] = w, w
		}
		return effects
	})
}

// checkManager fails if a service is put on a host whose rgmanager has long been stopped.
func (h *host) checkManager(service string) {
	if h.managerStopped() && h.stoppedManager.since < h.s.now-long {
		h.s.fail("rule", "%s is put on node %d, whose rgmanager is stopped", service, h.ID)
	}
}
