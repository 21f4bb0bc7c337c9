package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// NewWitness makes a schedule for a pair with a witness and the watchdog, as ccs --setup writes it. It adds pulled cords
// and cables, copies of the witness and stalls of the storage to the faults of another generator.
func NewWitness(seed uint64) *Schedule {
	r := rand.New(rand.NewPCG(seed, 65<<32))
	base := pick(r, New, New, NewHistory, NewHistory, NewFaults, NewServices, NewMaintenance, NewAbsences, NewRolling, NewHangs, NewSplits, NewPlanned)
	p := base(seed)
	for len(p.settings.nodes) != 2 {
		p = base(r.Uint64() >> 24)
	}
	set := &p.settings
	set.device, set.twoNode, set.waits, set.expected, set.fencing = witnessDevices[0], false, false, 0, []string{"power", "watchdog"}
	set.limits = strings.Replace(set.limits, `inquorate_timeout="90"`, `inquorate_timeout="20"`, 1)
	if r.IntN(3) == 0 {
		set.device, set.limits = witnessDevices[1], set.limits+` watchdog_timeout="2"`
	}
	set.quick = true
	// A pair keeps its nodes. The survivor of a node that never returns may rightly wait for an administrator.
	quiet := r.IntN(3) == 0
	p.Commands = slices.DeleteFunc(p.Commands, func(c Command) bool {
		changesNodes := c.Verb == "update" && slices.ContainsFunc(c.Args[min(2, len(c.Args)):], func(arg string) bool { return strings.HasPrefix(arg, "node") })
		return quiet || changesNodes || c.Verb == "gone" || c.Verb == "vote"
	})
	if slices.ContainsFunc(p.Commands, func(c Command) bool { return slices.Contains([]string{"spared", "planned", "split"}, c.Verb) }) {
		return p // the schedule promises that no other fault occurs
	}
	for range 1 + r.IntN(3) {
		p.addWitnessFault(r, between(r, 10_000, 70_000))
	}
	if set.device == witnessDevices[0] && r.IntN(4) == 0 {
		slow := pick(r, "node1", "node2", "node1 node2", "node1 node2")
		p.add(between(r, 5000, 40_000), fmt.Sprintf("witness slow %s %d", slow, pick(r, 1000, 3000, 10_000)))
	}
	return p
}

func (p *Schedule) addWitnessFault(r *rand.Rand, at int64) {
	i := r.IntN(2)
	node, peer := nodeName(p.settings.nodes[i]), nodeName(p.settings.nodes[1-i])
	stall := func(at int64, nodes string) {
		length := pick(r, between(r, 500, 10_000), between(r, 10_000, 120_000), between(r, 120_000, 170_000))
		p.add(at, fmt.Sprintf("witness stalls %s %d", nodes, length))
		p.add(at, "break io "+nodes)
		p.add(at+length, "repair io "+nodes)
	}
	p.add(at-between(r, 1, 3000), "snapshot vm:a")
	switch r.IntN(7) {
	case 0: // a pulled cord
		p.add(at, "agent "+pick(r, "fails", "hangs")+" power "+node)
		p.add(at, "down "+node)
		p.add(at+between(r, 10_000, 70_000), "up "+node)
	case 1: // a node loses the network and the storage, and may hang or be unable to kill its guests
		p.add(at, "agent fails power "+node)
		p.add(at, pick(r, "stall", "stuck", "hang", "mute")+" "+node+" 70000")
		p.add(at+between(r, 0, 2000), "cut "+node)
		stall(at+between(r, 0, 2000), node)
	case 2: // a failed switch, or a pulled cable
		p.add(at, "agent fails power "+pick(r, node, node+" "+peer))
		p.add(at, pick(r, "witness unplugged ", "snapshot vm:a at ")+node)
		p.add(at, "cut "+node)
		p.add(at+between(r, 3000, 70_000), "heal")
	case 3:
		stall(at, pick(r, node, node+" "+peer))
	case 4: // the storage restarts under a lone node, whose peer may return meanwhile
		p.add(at, pick(r, "down ", "shutdown ")+peer)
		stall(at+between(r, 10_000, 20_000), node+" "+peer)
		p.add(at+between(r, 20_000, 160_000), "up "+peer)
	case 5: // a node gets a copy of the witness, and then the pair splits
		p.add(at, "witness copied "+pick(r, node, node, node+" "+peer))
		p.add(at, "agent fails power "+node+" "+peer)
		p.add(at+pick(r, 0, between(r, 0, 20_000)), "cut "+node)
		if r.IntN(2) == 0 {
			p.add(at+1000, "down "+node)
			p.add(at+5000, "up "+node)
		}
		p.add(at+90_000, "heal")
	case 6: // the node that ran alone dies, and the other one returns
		p.add(at, pick(r, "down ", "shutdown ")+peer)
		p.add(at+between(r, 10_000, 20_000), pick(r, "snapshot vm:a", "witness unplugged "+node))
		p.add(at+21_000, "agent "+pick(r, "works", "fails power")+" "+node)
		p.add(at+21_000, "down "+node)
		p.add(at+23_000, "up "+peer)
		p.add(at+pick[int64](r, 50_000, 220_000), "up "+node)
	}
}
