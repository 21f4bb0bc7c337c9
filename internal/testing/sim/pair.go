package sim

import (
	"fmt"
	"math/rand/v2"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// newPair returns a schedule without commands, for two nodes with two_node and power fencing.
func newPair(seed uint64, r *rand.Rand) *Schedule {
	p := &Schedule{Seed: seed}
	p.settings = settings{version: 1, nodes: cluster.NodeIDs{1, 2}, twoNode: true, waits: r.IntN(2) == 0, quick: r.IntN(2) == 0,
		fencing: []string{"power"}, limits: ` inquorate_timeout="90"`}
	for _, name := range allVMs[:1+r.IntN(len(allVMs))] {
		p.settings.services = append(p.settings.services, service{name: name, autostart: true})
	}
	return p
}

// NewSplits makes a schedule in which a healthy pair is split, after its VMs were moved or a node was drained.
func NewSplits(seed uint64) *Schedule {
	r := rand.New(rand.NewPCG(seed, 65))
	p := newPair(seed, r)
	p.settings.delay = pick(r, 0, 0, 10)
	node := func() string { return nodeName(pick(r, p.settings.nodes...)) }
	for _, svc := range p.settings.services {
		p.add(30_000, fmt.Sprintf("relocate vm:%s on %s", svc.name, node()))
	}
	if r.IntN(3) == 0 {
		if r.IntN(2) == 0 {
			p.add(60_000, "freeze vm:a") // stays on the drained node
		}
		p.add(62_000, "drain at "+node())
	}
	p.add(120_000, "split")
	p.add(160_000, "heal")
	return p
}

// split is the command that cuts a healthy pair apart, and checks that the node with more VMs fences first. A
// drained node loses in any case, and a tie goes to the lower node ID.
func (s *Sim) split() {
	p := s.inStep()
	if p == nil || len(s.hosts) != 2 {
		return
	}
	st := p.core.Manager().Status(p.h.ID)
	weight := func(h *host) int {
		if st.Member(h.ID).Drained {
			return -1
		}
		return len(h.Runs)
	}
	winner, loser := s.hosts[0], s.hosts[1]
	if weight(loser) > weight(winner) || s.set.hasWitness() && weight(loser) == weight(winner) && loser.isMaster() {
		winner, loser = loser, winner
	}
	s.trace(winner.ID, "must win the split, by %d to %d", weight(winner), weight(loser))
	winnerProc, loserProc := winner.proc, loser.proc
	loser.group = 1
	s.topology()
	const step = 100
	deadline, fencedFor := s.now+30_000, int64(0)
	var watch func()
	watch = func() {
		switch {
		case winner.proc != winnerProc:
			// A slow disk and a slow agent can use up the head start.
			if fencedFor < rgmanager.HeadStart.Milliseconds() {
				s.fail("I8", "node %d should win the split, but is fenced %d ms after it began to fence", winner.ID, fencedFor)
			}
		case loser.proc != loserProc:
		case s.set.hasWitness() && len(loser.Runs) == 0 && winnerProc.core.Manager().KnownDown(loser.ID): // by its watchdog
		case s.now > deadline:
			s.fail("I8", "node %d has not fenced node %d", winner.ID, loser.ID)
		default:
			if f := winnerProc.core.Manager().Status(winner.ID).Fencing; len(f) > 0 && f[0].By != 0 {
				fencedFor += step
			}
			s.after(step, watch)
		}
	}
	watch()
}

// NewHangs makes a schedule in which some nodes hang and cannot be fenced, while the last node changes the state
// and then fails.
func NewHangs(seed uint64) *Schedule {
	r := rand.New(rand.NewPCG(seed, 66))
	p := newPair(seed, r)
	set := &p.settings
	if set.waits = r.IntN(2) == 0; !set.waits {
		set.twoNode, set.device = false, pick(r, quorumDevices...)
		if r.IntN(4) == 0 {
			set.nodes = set.nodes.With(3)
		}
	}
	id := pick(r, set.nodes...)
	last, vm := nodeName(id), "vm:"+pick(r, set.services...).name
	p.add(30_000, fmt.Sprintf("relocate %s on %s", vm, last))
	const begin = 60_000
	lasts := between(r, 2000, pick[int64](r, 20_000, 60_000, 150_000))
	for _, other := range set.nodes.Without(id) {
		node := nodeName(other)
		p.add(begin-1000, "agent "+node+" fails")
		p.add(begin, fmt.Sprintf(pick(r, "hang %s %d", "hang %s %d", "hang %s corosync %d", "stall %s %d"), node, lasts))
	}
	for range 1 + r.IntN(3) {
		p.add(begin+between(r, 0, lasts), pick(r, "snapshot "+vm, "snapshot "+vm, "disable "+vm+" at "+last, "update at "+last+" vm:a vm:b"))
	}
	fails := begin + lasts - between(r, 0, lasts/3)
	p.add(fails, pick(r, "down ", "down ", "shutdown ")+last)
	p.add(pick(r, fails+2000, begin+lasts+50_000), "up "+last)
	p.add(begin+lasts+60_000, "heal")
	return p
}
