package sim

import (
	"context"
	"math/rand/v2"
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
