package sim

import (
	"context"
	"math/rand/v2"
	"slices"
	"strings"

	"fangnetz/internal/admin/simhost"
	"fangnetz/internal/model/cluster"
)

// NewServices makes up the schedule of New with <service>s in the place of all machines,
// or of every other one. Libvirt's events do not tell of them, and nothing can kill them
// from outside.
func NewServices(seed uint64) *Schedule {
	p := New(seed)
	p.settings.agents = [...]string{"abcd", "ac", "bd"}[seed%3]
	if len(p.settings.services) == 1 {
		p.settings.agents = "abcd"
	}
	return p
}

// NewTrees is NewDefaults with a <service> in the place of the VM that has most of the faults.
func NewTrees(seed uint64) *Schedule {
	p := NewDefaults(seed)
	p.settings.agents, p.settings.file = "a", strings.Replace(p.settings.file, `<vm name="a"`, `<service name="a"`, 1)
	onlyForVMs := strings.Fields("move-disk hold job pause resume guest virsh-start poweroff reset force-off snapshot")
	p.Commands = slices.DeleteFunc(p.Commands, func(c Command) bool { return slices.Contains(onlyForVMs, c.Verb) })
	r := rand.New(rand.NewPCG(seed, 0))
	switch seed % 3 {
	case 0: // so that fault_fencing meets the other faults
		p.add(9000, "fails stop vm:a node1 node2 cleanly")
		p.add(20_000, pick(r, "unhealthy", "unhealthy", "relocate")+" vm:a")
		p.add(130_000, "heal")
	case 1: // and so that the retries do
		for range 3 {
			fault, at := pick(r, "lun", "lun", "sole-use")+" "+pick(r, "node1", "node2", "node1 node2")+" vm:a", between(r, 9000, 40_000)
			p.add(at, "break "+fault)
			p.add(at+between(r, 1000, 90_000), "repair "+fault)
		}
		p.add(between(r, 20_000, 45_000), pick(r, "crash", "restart")+" vm:a")
	}
	return p
}

// full is the full name of a service in cluster.conf. Schedules call each vm:NAME.
func (set settings) full(name string) string {
	if strings.Contains(set.agents, name) {
		return "service:" + name
	}
	return "vm:" + name
}

// services are a host's agents; now and then one gives up a resource that is not
// critical.
type services struct {
	simhost.Agents
	rng *rand.Rand
}

func (s services) Check(ctx context.Context, text, name string) (cluster.Health, error) {
	health, err := s.Agents.Check(ctx, text, name)
	if r := s.Runs[name]; r != nil && health.OK && !health.Partial && s.rng.IntN(20) == 0 {
		r.Health.Partial = true
		return r.Health, err
	}
	return health, err
}

// asVMs writes cluster.conf's services as machines, which settings.full undoes.
var asVMs = strings.NewReplacer("<service ", "<vm ", `depend="service:`, `depend="vm:`)

// resetForService is the reset by fault_fencing, which must cost no guest.
func (h *host) resetForService(why string) {
	h.s.trace(h.ID, "resets itself: %s", why)
	h.s.checkFenced(h, h)
	h.cutPower()
	h.s.after(between(h.rng, 5000, 40000), h.boot)
}
