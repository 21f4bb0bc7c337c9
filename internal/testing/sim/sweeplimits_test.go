package sim

import (
	"slices"
	"strings"
	"testing"
)

// limitRow is a row of docs/failures.md that admits a harm. The first that applies is counted.
type limitRow struct {
	row     string // the bold words in its first column
	kinds   []harmKind
	applies func(*judge, guestHarm) bool
}

var (
	waits      = []harmKind{cameLate, stayedDown}
	waitsOrOff = []harmKind{cameLate, stayedDown, switchedOff}
)

var limitRows = []limitRow{
	{"You add a VM as a host fails", waits, (*judge).awaitsAbsentHost},
	{"libvirtd", waits, func(j *judge, h guestHarm) bool {
		needsLibvirtd := len(j.strikes) == 2 || j.op.name == "disk" // to restart or to resume
		return j.hit(h.host, "libvirtd") && needsLibvirtd
	}},
	{"libvirtd", []harmKind{switchedOff}, func(j *judge, h guestHarm) bool { return j.hit(h.host, "libvirtd") && j.op.name == "reboot" }},
	{"Write access to a system disk", waitsOrOff, func(j *judge, h guestHarm) bool {
		return j.hit(h.host, "sysdisk") && (len(j.strikes) == 2 || j.op.name == "add" && h.kind == switchedOff)
	}},
	{"A host fails during the maintenance of another", []harmKind{stayedDown, shutDown}, func(j *judge, h guestHarm) bool {
		winnerDrained := j.nodes() == 2 && j.has("link") && j.drained(j.s.hosts[0])
		return j.during("drain", "undrain", "reboot", "rolling") && (!h.usable || winnerDrained)
	}},
	{"A host of a pair fails while the other reboots", waits, func(j *judge, h guestHarm) bool {
		return j.nodes() == 2 && j.during("reboot", "rolling") && (losesHost(j.strikes[0]) || h.kind == cameLate)
	}},
	{"A host's cluster link", []harmKind{switchedOff}, func(j *judge, h guestHarm) bool { // two losses that overlap exceed the grace time
		return len(j.strikes) == 2 && j.strikes[0].String() == j.strikes[1].String() && j.hit(h.host, "link30")
	}},
	{"The witness, and then the other host", waitsOrOff, func(j *judge, h guestHarm) bool {
		withoutWitness := func(k strike) bool { return strings.Contains(k.begin, "witness") }
		return j.nodes() == 2 && j.twoFaults(withoutWitness, losesHost) && (!h.quorate || h.kind == switchedOff || j.has("link"))
	}},
	{"All other hosts", waitsOrOff, func(j *judge, h guestHarm) bool { return j.nodes() == 3 && j.twoFaults(losesHost, losesHost) }},
	{"Both hosts of a pair fail in turn", waitsOrOff, func(j *judge, h guestHarm) bool {
		cutsPair := func(k strike) bool { return losesHost(k) || k.name == "link30" || k.name == "panic" }
		return j.nodes() == 2 && j.twoFaults(cutsPair, losesHost)
	}},
	{"Every host has a fault", waits, func(j *judge, h guestHarm) bool {
		winnerUnfit := j.nodes() == 2 && j.twoFaults(losesHost, func(k strike) bool { return k.has(unfit) })
		return len(j.strikes) == 2 && (h.quorate && !h.usable || winnerUnfit)
	}},
	{"A host's storage hangs while another host or the witness is down", []harmKind{stayedDown}, func(j *judge, h guestHarm) bool {
		hangs, votes := func(k strike) bool { return k.name == "hung" }, func(k strike) bool { return losesHost(k) || k.has(losesWitness) }
		return j.hit(h.runsOn, "hung") && j.twoFaults(hangs, votes)
	}},
	{"Quorum is lost during the wait for a watchdog", []harmKind{cameLate}, func(j *judge, h guestHarm) bool {
		awaitsWatchdog := func(k strike) bool { return k.name == "cord" || !j.hasBMCs() && losesHost(k) }
		interrupts := func(k strike) bool {
			return k.name == "cmand" || k.name == "corosync" || strings.HasPrefix(k.begin, "part")
		}
		return j.twoFaults(awaitsWatchdog, interrupts)
	}},
	{"A host loses both of its paths together", waitsOrOff, func(j *judge, h guestHarm) bool {
		withoutToken := func(k strike) bool {
			return strings.HasPrefix(k.begin, "part") || k.has(killsGuests) && k.has(instant) || k.name == "cord"
		}
		withoutWitness := func(k strike) bool { return strings.Contains(k.begin, "witness") }
		return (j.hasCable() || j.isIndependent()) && j.twoFaults(withoutToken, withoutWitness) && h.host != nil && h.host.witness.lapsed
	}},
	{"A host of a pair fails while the other is restored", []harmKind{stayedDown, stuck}, func(j *judge, h guestHarm) bool {
		restores := func(k strike) bool { return k.has(losesState) }
		leavesNoCurrentHost := func(k strike) bool {
			return losesHost(k) || slices.Contains([]string{"link30", "panic", "sysdisk"}, k.name) || k.name == "hung" && h.kind != stuck
		}
		return j.nodes() == 2 && j.twoFaults(restores, leavesNoCurrentHost) && (j.strikes[0].node != j.strikes[1].node || j.has("link"))
	}},
}

// awaitsAbsentHost reports whether the harm is the wait of an added VM for a host that no BMC reports off (I40).
func (j *judge) awaitsAbsentHost(h guestHarm) bool {
	unconfirmed := func(k strike) bool { return losesHost(k) && (!j.hasBMCs() || k.name != "host") }
	return j.op.name == "add" && h.guest == "vm:d" && h.host == nil && slices.ContainsFunc(j.strikes, unconfirmed)
}

// during reports whether a host has failed or become unfit during one of some operations.
func (j *judge) during(operations ...string) bool {
	return slices.Contains(operations, j.op.name) && slices.ContainsFunc(j.strikes, func(k strike) bool { return k.has(killsGuests | unfit) })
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
