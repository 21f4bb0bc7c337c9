package sim

import (
	"fmt"
	"strings"
)

// failures are how other operations go wrong: outcomes of package simhost.
var failures = []string{"cleanly", "anyway", "lost"}

// happening makes up what happens to one node and one service. Its methods
// return nil for a number that is not theirs.
type happening struct {
	generator
	n, svc string
	after  string // " after 7": with the seventh effect from then on
}

func (h happening) soon(lo, hi int64) int64 { return between(h.r, lo, hi) }

// hosts are faults of hosts and of their cmand.
func (h happening) hosts(number int) []string {
	r, n, svc, soon := h.r, h.n, h.svc, h.soon
	switch number {
	case 0, 1, 2:
		return []string{"0 down " + n + h.after, fmt.Sprintf("%d up %s", soon(3000, 60000), n)}
	case 3:
		return []string{"0 down " + n, "1 wipe " + n, fmt.Sprintf("%d up %s", soon(3000, 60000), n)}
	case 4, 5, 6:
		return []string{"0 killed " + n + h.after, fmt.Sprintf("%d up %s", soon(500, 25000), n)}
	case 12:
		return []string{fmt.Sprintf("0 %s %s %d", pick(r, "stall", "hang"), n, soon(500, 30000))}
	case 13, 14:
		return []string{fmt.Sprintf("0 mute %s %d", n, soon(1000, 60000))}
	case 37:
		return []string{"0 fails " + pick(r, "unfence", "epoch") + " vm: " + n + " " + pick(r, failures...), pick(r, "1 killed ", "1 down ", "1 ring ") + n,
			fmt.Sprintf("%d up %s", soon(3000, 20000), n), fmt.Sprintf("%d works unfence vm: %s", soon(20000, 60000), n), fmt.Sprintf("%d works epoch vm: %s", soon(20000, 60000), n)}
	case 38:
		return []string{"0 gone " + n}
	case 41:
		var lines []string
		for i := range int64(3 + r.IntN(7)) {
			lines = append(lines, fmt.Sprintf("%d crash %s", i*soon(6000, 9000), svc))
		}
		return lines
	case 42: // an update that one did not see; then all cmands die, and that one is back first
		others := ""
		lines := []string{"0 killed " + n}
		for _, id := range h.set.nodes {
			if nodeName(id) != n {
				others += fmt.Sprintf(" %s", nodeName(id))
				lines = append(lines, fmt.Sprintf("%d killed %s", soon(3500, 4500), nodeName(id)), fmt.Sprintf("%d up %s", soon(25000, 45000), nodeName(id)))
			}
		}
		if others == "" {
			break
		}
		at := strings.Fields(others)[0]
		return append(lines, fmt.Sprintf("1000 update at %s %s %s", at, "vm:a", svc), fmt.Sprintf("5000 up %s", n))
	case 48, 49: // clocks jump, while restarts are counted
		var lines []string
		for i := range int64(1 + r.IntN(4)) {
			lines = append(lines, fmt.Sprintf("%d clock %s %d", i*soon(0, 15000), h.node(), int(pick(r, skews...).Seconds())))
		}
		for i := range int64(r.IntN(8)) {
			lines = append(lines, fmt.Sprintf("%d crash %s", i*soon(6000, 9000), svc))
		}
		return lines
	case 52:
		lines := []string{fmt.Sprintf("0 slow %s %d", n, soon(40, pick(r, int64(200), 25_000))), fmt.Sprintf("%d slow %s 0", soon(5000, 90_000), n)}
		return append(append(lines, late(h.next(), soon(0, 5000))...), late(h.next(), soon(0, 20_000))...)
	case 53:
		lines := []string{"0 disk " + n + " full", fmt.Sprintf("%d disk %s works", soon(5000, 90_000), n)}
		return append(append(lines, late(h.next(), soon(0, 5000))...), late(h.next(), soon(0, 20_000))...)
	}
	return nil
}

// network are faults of the network.
func (h happening) network(number int) []string {
	r, n, soon := h.r, h.n, h.soon
	switch number {
	case 7, 8, 9:
		var side []string
		for _, id := range h.set.nodes {
			if r.IntN(2) == 0 {
				side = append(side, nodeName(id))
			}
		}
		if len(side) == 0 {
			side = []string{n}
		}
		cut := "0 cut " + strings.Join(side, " ")
		if r.IntN(4) == 0 {
			cut = "0 part " + n + " " + h.node()
		}
		if r.IntN(4) == 0 {
			return []string{cut}
		}
		return []string{cut, fmt.Sprintf("%d heal", soon(100, 40000))}
	case 10:
		return []string{"0 ring " + n}
	case 11:
		return []string{"0 lose " + n}
	case 36: // alone, with a libvirtd or a cmand that hangs
		return []string{pick(r, "0 mute ", "0 stall ") + n + " 60000", "1 cut " + n, fmt.Sprintf("%d stuck %s %d", soon(0, 20000), n, soon(0, 40000)),
			fmt.Sprintf("%d heal", soon(20000, 60000))}
	case 50, 51: // no ring completes for a while, and much is asked for meanwhile
		last := soon(3, 90)
		lines := []string{fmt.Sprintf("0 deaf %d", last)}
		for range 1 + r.IntN(5) {
			lines = append(lines, late(h.next(), soon(0, 1000*last+5000))...)
		}
		return lines
	}
	return nil
}

// power are faults of fencing.
func (h happening) power(number int) []string {
	r, n, soon := h.r, h.n, h.soon
	switch number {
	case 17, 18:
		device := ""
		if len(h.set.fencing) > 0 && r.IntN(2) == 0 {
			device = " " + pick(r, h.set.fencing...)
		}
		return []string{"0 agent " + n + " " + pick(r, agents...) + device, fmt.Sprintf("%d agent %s works", soon(5000, 60000), n)}
	case 35: // a node whose cmand is gone is in the ring, and its switch lies
		return []string{"0 agent " + n + " " + pick(r, "lies", "wrong"), "1 killed " + n, fmt.Sprintf("%d agent %s works", soon(20000, 60000), n),
			fmt.Sprintf("%d up %s", soon(20000, 60000), n)}
	case 39, 40: // fencing does not work at first
		return []string{"0 agent " + n + " " + pick(r, agents...), pick(r, "0 cut ", "0 down ", "0 killed ", "0 lose ") + n,
			fmt.Sprintf("%d agent %s works", soon(5000, 60000), n), fmt.Sprintf("%d heal", soon(5000, 60000)), fmt.Sprintf("%d up %s", soon(3000, 60000), n)}
	case 43: // fence_node by a switch that lies, and then the node goes, soon or long after
		return []string{"0 agent " + n + " " + pick(r, agents...), "1 fence_node " + n + " at " + h.node(),
			fmt.Sprintf("%d %s %s", soon(2000, pick(r, int64(10000), 90000)), pick(r, "cut", "killed", "lose", "ring"), n), fmt.Sprintf("%d agent %s works", soon(5000, 90000), n),
			fmt.Sprintf("%d heal", soon(20000, 120000)), fmt.Sprintf("%d up %s", soon(20000, 120000), n)}
	case 44:
		return []string{pick(r, "0 cut ", "0 down ", "0 killed ", "0 lose ") + n, fmt.Sprintf("%d fence_node %s at %s", soon(0, 20000), n, h.node()),
			fmt.Sprintf("%d heal", soon(5000, 60000)), fmt.Sprintf("%d up %s", soon(5000, 60000), n)}
	}
	return nil
}

// vmFaults are faults of what carries machines, and what is done behind the cluster's back.
func (h happening) vmFaults(number int) []string {
	r, n, svc, soon := h.r, h.n, h.svc, h.soon
	switch number {
	case 15, 16:
		what := pick(r, "start", "stop", "migrate", "migrate")
		return []string{fmt.Sprintf("0 fails %s %s %s %s", what, svc, n, pick(r, failures...)),
			fmt.Sprintf("%d works %s %s %s", soon(5000, 60000), what, svc, n)}
	case 19:
		return []string{"0 crash " + svc}
	case 20:
		return []string{pick(r, "0 running ", "0 moved ") + svc + " " + n}
	case 23:
		to, after := h.node(), soon(3000, 10000) // the source goes with the news that it has arrived, and the target cannot tell
		return []string{"0 migrate " + svc + " on " + to + " at " + n, fmt.Sprintf("%d stall %s 20000", soon(50, 300), n),
			fmt.Sprintf("%d killed %s", after, to), fmt.Sprintf("%d down %s", after+soon(10, 3000), n),
			fmt.Sprintf("%d up %s", after+soon(4000, 40000), to)}
	case 31: // much at once, around a migration
		lines := []string{"0 migrate " + svc + " on " + h.node() + " at " + n}
		for range 2 + r.IntN(4) {
			lines = append(lines, late(h.next(), soon(0, 7000))...)
		}
		return lines
	case 54, 55: // either end of a migration fails at some step, and perhaps the other one too
		to := h.node()
		lines := []string{"0 migrate " + svc + " on " + to + " at " + n}
		for _, end := range []string{n, to} {
			if at := soon(0, 11_000); r.IntN(3) > 0 {
				lines = append(lines, fmt.Sprintf("%d %s", at, pick(r, "down "+end, "killed "+end, "lose "+end, "mute "+end+" 15000", "stall "+end+" 12000",
					"part "+n+" "+to, "disk "+end+" full", "ring "+end, "cut "+end, "crash "+svc)),
					fmt.Sprintf("%d up %s", at+soon(500, 40_000), end), fmt.Sprintf("%d heal", at+soon(500, 40_000)), fmt.Sprintf("%d disk %s works", at+soon(500, 40_000), end))
			}
		}
		return lines
	}
	return nil
}

// administrators are what administrators do to nodes and to the configuration.
func (h happening) administrators(number int) []string {
	r, n, svc, soon := h.r, h.n, h.svc, h.soon
	switch number {
	case 21:
		return []string{pick(r, "0 leave ", "0 shutdown ") + n, fmt.Sprintf("%d up %s", soon(3000, 60000), n)}
	case 22, 32:
		var list []string
		for _, name := range allVMs {
			if r.IntN(2) == 0 {
				list = append(list, "vm:"+name)
			}
		}
		lines := []string{"0 update at " + n + " " + strings.Join(list, " ")}
		if r.IntN(4) == 0 {
			lines = append([]string{"0 fails stage vm: " + h.node() + " cleanly"}, lines...)
		}
		return lines
	case 24:
		return []string{"0 acknowledge " + n + " at " + h.node()}
	case 25:
		return []string{pick(r, "0 lock", "0 unlock", "0 drain", "0 undrain") + " at " + n}
	case 33, 34: // a node goes, and comes back
		if len(h.set.nodes) < 3 {
			break
		}
		guest, rest := nodeName(h.guest), ""
		for _, id := range h.set.nodes {
			if id != h.guest {
				rest += " " + nodeName(id)
			}
		}
		at := soon(1000, 15000)
		lines := []string{pick(r, "0 leave ", "0 leave ", "0 down ") + guest,
			fmt.Sprintf("%d update at %s%s", at, n, rest)}
		if r.IntN(2) == 0 {
			lines = append(lines, fmt.Sprintf("%d up %s", at+soon(-2000, 10000), guest))
		}
		if r.IntN(4) > 0 {
			lines = append(lines, fmt.Sprintf("%d update at %s%s %s", at+soon(1000, 20000), h.node(), rest, guest),
				fmt.Sprintf("%d up %s", at+soon(1000, 40000), guest))
		}
		return lines
	case 45: // a drain of which moves fail, while other things happen to what moves
		lines := []string{fmt.Sprintf("0 fails %s %s %s %s", pick(r, "start", "stop", "migrate"), svc, n, pick(r, failures...)),
			fmt.Sprintf("%d %s %s at %s", soon(0, 2000), pick(r, "freeze", "disable", "restart", "relocate"), svc, n), "1000 drain at " + n,
			fmt.Sprintf("%d works start %s %s", soon(0, 40000), svc, n), fmt.Sprintf("%d works stop %s %s", soon(0, 40000), svc, n), fmt.Sprintf("%d works migrate %s %s", soon(0, 40000), svc, n),
			fmt.Sprintf("%d undrain at %s", soon(2000, 60000), n)}
		return append(lines, late(h.next(), soon(0, 20000))...)
	case 46:
		return []string{fmt.Sprintf("%d lock at %s", soon(0, 2000), n), fmt.Sprintf("%d %s %s at %s", soon(0, 4000), pick(r, "enable", "restart", "relocate"), svc, n),
			fmt.Sprintf("%d %s %s", soon(0, 30000), pick(r, "crash", "crash", "freeze"), svc), fmt.Sprintf("%d unlock at %s", soon(30000, 90000), n)}
	case 47: // what others may depend on
		lines := []string{fmt.Sprintf("%d %s %s at %s", soon(0, 3000), pick(r, "disable", "stop", "relocate", "restart"), "vm:a", n)}
		for range 1 + r.IntN(3) {
			to := h.node()
			lines = append(lines, fmt.Sprintf("%d %s vm:b on %s at %s", soon(0, 3000), pick(r, "migrate", "migrate", "enable", "relocate"), to, n))
		}
		return lines
	}
	return nil
}
