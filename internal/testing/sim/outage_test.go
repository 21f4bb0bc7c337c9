package sim

import (
	"math/rand/v2"
	"slices"

	"fangnetz/internal/admin/scenario"
)

// newOutage adds requests to a random schedule, and then an outage of the whole cluster: all
// daemons die, all links fail or all hosts lose power.
func newOutage(seed uint64) *Schedule {
	p := []func(uint64) *Schedule{New, NewServices}[seed%2](seed)
	r := rand.New(rand.NewPCG(seed, 3<<32))
	command := func(at int64, verb string, args ...string) {
		p.Commands = append(p.Commands, Command{at, scenario.Command{Verb: verb, Args: args}})
	}
	var nodes []string
	for _, id := range p.settings.nodes {
		nodes = append(nodes, nodeName(id))
	}
	at := between(r, 12_000, 40_000)
	for _, svc := range p.settings.services {
		command(at, pick(r, "disable", "disable", "freeze"), p.settings.full(svc.name), "at", pick(r, nodes...))
	}
	if r.IntN(2) == 0 {
		command(at, pick(r, "lock", "drain"), "at", pick(r, nodes...))
	}
	at += between(r, 10, pick[int64](r, 200, 8000, 8000))
	outage := pick(r, "killed", "down", "part")
	if outage == "part" && p.settings.twoNode { // neither node would lose quorum
		outage = "killed"
	}
	command(at, outage, nodes...)
	if outage == "part" {
		command(at+between(r, 5000, 20_000), "heal")
	}
	for _, node := range nodes {
		command(at+between(r, 500, 5000), "up", node)
	}
	slices.SortStableFunc(p.Commands, func(a, b Command) int { return int(a.At - b.At) })
	return p
}
