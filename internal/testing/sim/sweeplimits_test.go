package sim

import (
	"slices"
	"strings"
	"testing"
)

// limitRow is a row of docs/failures.md that admits a harm. The first that applies is counted.
type limitRow struct {
	row     string // the bold words in its first column
	applies func(*judge, guestHarm) bool
}

var limitRows = []limitRow{
	{"libvirtd", func(j *judge, h guestHarm) bool { return j.hit(h.host, "libvirtd") }},
	{"Write access to a system disk", func(j *judge, h guestHarm) bool { return j.hit(h.host, "sysdisk") }},
	{"A host, during maintenance", func(j *judge, h guestHarm) bool {
		planned := slices.Contains([]string{"drain", "undrain", "reboot", "rolling"}, j.op.name)
		return planned && slices.ContainsFunc(j.strikes, func(k strike) bool { return k.has(killsGuests | unfit) })
	}},
	{"A host's cluster link", func(j *judge, h guestHarm) bool { // two losses that overlap exceed the grace time
		return len(j.strikes) == 2 && j.strikes[0].String() == j.strikes[1].String() && j.hit(h.host, "link30")
	}},
	{"The witness, and then the other host", func(j *judge, h guestHarm) bool {
		withoutWitness := func(k strike) bool { return strings.Contains(k.begin, "witness") }
		return j.nodes() == 2 && j.twoFaults(withoutWitness, losesHost) && (!h.quorate || h.kind == switchedOff || j.has("link"))
	}},
	{"All other hosts", func(j *judge, h guestHarm) bool { return j.nodes() == 3 && j.twoFaults(losesHost, losesHost) }},
	{"Both hosts of a pair, in turn", func(j *judge, h guestHarm) bool {
		cutsPair := func(k strike) bool { return losesHost(k) || k.name == "link30" || k.name == "panic" }
		return j.nodes() == 2 && j.twoFaults(cutsPair, losesHost)
	}},
	{"Something on every host", func(j *judge, h guestHarm) bool {
		winnerUnfit := j.nodes() == 2 && j.twoFaults(losesHost, func(k strike) bool { return k.has(unfit) })
		return len(j.strikes) == 2 && (h.quorate && !h.usable || winnerUnfit)
	}},
	{"A host's storage, if requests hang, and another vote", func(j *judge, h guestHarm) bool {
		hangs, votes := func(k strike) bool { return k.name == "hung" }, func(k strike) bool { return losesHost(k) || k.has(losesWitness) }
		return h.kind == stayedDown && j.hit(h.runsOn, "hung") && j.twoFaults(hangs, votes)
	}},
	{"The quorum, during the wait for a watchdog", func(j *judge, h guestHarm) bool {
		awaitsWatchdog := func(k strike) bool { return k.name == "cord" || !j.hasBMCs() && losesHost(k) }
		interrupts := func(k strike) bool {
			return k.name == "cmand" || k.name == "corosync" || strings.HasPrefix(k.begin, "part")
		}
		return h.kind == cameLate && j.twoFaults(awaitsWatchdog, interrupts)
	}},
}

func losesHost(k strike) bool { return k.has(staysDead | cutsOff) }

// hit reports whether a fault has hit a host, which may be nil.
func (j *judge) hit(h *host, name string) bool {
	return h != nil && slices.ContainsFunc(j.strikes, func(k strike) bool { return k.name == name && k.hits(h) })
}

func (j *judge) has(name string) bool {
	return slices.ContainsFunc(j.strikes, func(k strike) bool { return k.name == name })
}

// twoFaults reports whether the cell has two faults of these kinds, in either order.
func (j *judge) twoFaults(a, b func(strike) bool) bool {
	return len(j.strikes) == 2 && (a(j.strikes[0]) && b(j.strikes[1]) || b(j.strikes[0]) && a(j.strikes[1]))
}

func TestLimitRowsExist(t *testing.T) {
	for _, l := range limitRows {
		if !strings.Contains(failuresPage(), "\n| **"+l.row+"**") {
			t.Errorf("docs/failures.md has no row %q", l.row)
		}
	}
}
