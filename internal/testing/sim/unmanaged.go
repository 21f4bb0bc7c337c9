package sim

import (
	"math/rand/v2"

	"fangnetz/internal/admin/scenario"
)

// NewUnmanaged makes up a schedule in which a running VM leaves cluster.conf, changes while the
// cluster does not manage it, and is added again. Its node usually fails in between.
func NewUnmanaged(seed uint64) *Schedule {
	p, r := New(seed), rand.New(rand.NewPCG(seed, 47))
	set := &p.settings
	if r.IntN(2) == 0 && !set.twoNode {
		set.device, set.weighted, set.expected = pick(r, quorumDevices...), false, 0
	}
	p.Commands = nil
	at := int64(10_000)
	then := func(least, most int64, verb string, args ...string) {
		at += between(r, least, most)
		p.Commands = append(p.Commands, Command{at, scenario.Command{Verb: verb, Args: args}})
	}
	id, vm := pick(r, set.nodes...), "vm:"+pick(r, set.services...).name
	node, other := nodeName(id), nodeName(pick(r, set.nodes.Without(id)...))
	rest := []string{"at", other}
	for _, svc := range set.services {
		if "vm:"+svc.name != vm {
			rest = append(rest, "vm:"+svc.name)
		}
	}
	then(0, 5000, "relocate", vm, "on", node, "at", node)
	then(10_000, 20_000, "freeze", vm, "at", node)
	then(1000, 3000, "update", rest...)
	then(1000, 10_000, "snapshot", vm)
	if r.IntN(4) > 0 {
		then(0, 10_000, pick(r, "down", "down", "cut", "killed", "lose", "leave"), node)
	}
	if r.IntN(3) == 0 { // the mark on the record must be durable
		for _, id := range set.nodes.Without(id) {
			then(0, 1000, pick(r, "down", "killed"), nodeName(id))
			then(0, 1000, "up", nodeName(id))
		}
	}
	then(0, 30_000, "update", append(rest, vm)...)
	then(10_000, 40_000, "enable", vm, "at", other)
	then(0, 20_000, "up", node)
	return p
}
