package sim

import (
	"math/rand/v2"
	"slices"

	"fangnetz/internal/core/balance"
	"fangnetz/internal/core/local"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// NewBalance adds busy nodes to the faults of another generator. Their samples come within moments, just before or
// after a fault or a request, so that the balancer's migrations meet it.
func NewBalance(seed uint64) *Schedule {
	r := rand.New(rand.NewPCG(seed, 69))
	p := pick(r, New, NewFaults, NewWitness, NewWitness, NewMaintenance, NewRolling, NewOtherTools)(seed)
	mixesReleases := r.IntN(8) == 0
	if p.promisesCalm() || mixesReleases {
		p = New(seed)
	}
	p.settings.limits += ` balance="auto"`
	g := generator{r: r, set: p.settings}
	if mixesReleases {
		p.addOlderRelease(r, between(r, 5000, 40_000), g.node())
	}
	for _, c := range slices.Clone(p.Commands) {
		if r.IntN(2) == 0 {
			p.add(max(0, c.At+between(r, -1500, 500)), "overload "+g.node())
		}
	}
	return p
}

// overload has every node report its size and three samples, in which only the named node is busy.
func (s *Sim) overload(o order) {
	for _, h := range s.hosts {
		p := h.proc
		if p == nil {
			continue
		}
		sizes := rgmanager.Measurement{Host: &rgmanager.HostSize{Size: cluster.Size{Memory: 64 << 10}}, Sizes: map[string]cluster.Size{}}
		sample := balance.Sample{Capacity: 10 * balance.CPU, VMs: map[string]balance.Use{}}
		for name := range h.Runs {
			sizes.Sizes[name], sample.VMs[name] = cluster.Size{Memory: 1 << 10}, balance.CPU
			sample.Used += balance.CPU
		}
		if slices.Contains(o.nodes, h) {
			sample.Used = sample.Capacity
		}
		p.reportLoad(rgmanager.Measured{Node: h.ID, Measurement: sizes})
		for range balance.BusySamples {
			p.reportLoad(rgmanager.LoadSampled{Node: h.ID, Sample: sample})
		}
	}
}

func (p *process) reportLoad(ev rgmanager.Event) {
	p.input(func() []local.Effect {
		if !p.core.WantsLoad() {
			return nil
		}
		return p.core.Multicast(p.h.s.time(), ev)
	})
}
