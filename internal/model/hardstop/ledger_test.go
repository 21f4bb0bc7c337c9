package hardstop

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/model/cluster"
)

// Members that reply to each other's reports stop only if the order of two reports does not matter.
func TestMergeConverges(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 32))
	report := func() Stop {
		s := Stop{Service: "vm:a", Node: 1, Since: r.Int64N(3), Seen: 3 + r.Int64N(3), Noticed: r.Int64N(3), Told: []string{"mail", "chat"}[:r.IntN(3)],
			Cause: Cause{Kind: precedence[r.IntN(4)], At: r.Int64N(2), Requested: r.IntN(2) == 0, Reason: "ab"[r.IntN(2):]}}
		if s.RestartedOn = cluster.NodeID(r.IntN(3)); s.RestartedOn != 0 {
			s.RestartedAt = r.Int64N(2)
		}
		return s
	}
	for range 1000 {
		var one, other Ledger
		a, b := report(), report()
		one.Add(a)
		other.Add(b)
		merged, isNew, _ := one.Receive(b)
		if _, _, reply := other.Receive(merged); isNew || reply || !reflect.DeepEqual(one.Stops, other.Stops) {
			t.Fatalf("%+v and %+v give %+v and %+v", a, b, one.Stops, other.Stops)
		}
	}
}

func TestRunsInOneMillisecondStayApart(t *testing.T) {
	var l Ledger
	for range 2 {
		l.Follow(slices.Values([]Placement{{Service: "vm:a", On: 1, MayBeOn: cluster.NodeIDs{1}}}), 5, 5)
		l.End(Stop{Service: "vm:a", Node: 1})
		l.Follow(slices.Values([]Placement{{Service: "vm:a"}}), 5, 5)
	}
	if len(l.Stops) != 2 || l.Stops[0].RestartedOn != 1 || l.Stops[1].RestartedOn != 0 {
		t.Errorf("the stops are %+v; want two, of which the first was restarted", l.Stops)
	}
}

func TestFrozenGuestIsNotRestarted(t *testing.T) {
	var l Ledger
	frozen := slices.Values([]Placement{{Service: "vm:a", On: 1, MayBeOn: cluster.NodeIDs{1}, Frozen: true}})
	l.Follow(frozen, 5, 5)
	l.Receive(Stop{Service: "vm:a", Node: 1, Since: 5, Seen: 6, Cause: Cause{Kind: Died, At: 6}})
	l.LoseSight(7) // this member's cmand restarts
	l.Follow(frozen, 9, 9)
	if len(l.Stops) != 1 || l.Stops[0].RestartedOn != 0 {
		t.Errorf("the stops are %+v; want one without a restart", l.Stops)
	}
}

func TestAccountOfANodeThatWasCutOff(t *testing.T) {
	style := Style{Clock: func(t time.Time) string { return t.UTC().Format("05") }, List: func(names []string) string { return names[0] }}
	fencing := cluster.Entry{Began: 1000, Ended: 9000, To: 1, NodeName: "n1", Fence: &cluster.FenceReport{Cause: "lost", Device: "w", Agent: "fence_watchdog"}}
	var knows, other Ledger
	stops := knows.Fence(fencing, Loss{CutOff: true}, 9000)
	knows.Receive(other.Fence(fencing, Loss{}, 9000)[0])
	other.Receive(stops[0])
	for _, l := range []Ledger{knows, other} {
		e := Events(l.Stops)[0]
		if got := e.Text(style); got != "n1 was cut off from the cluster at 01, and was fenced at 09 by its watchdog." || strings.Contains(e.Advice(), "journalctl") {
			t.Errorf("the account is %q, with the advice %q", got, e.Advice())
		}
	}
}

func TestAccountOfAFencing(t *testing.T) {
	style := Style{Clock: func(t time.Time) string { return t.UTC().Format("05") }, Node: cluster.NodeID.String,
		List: func(names []string) string { return strings.Join(names, ", ") }}
	type report = cluster.FenceReport
	const agent = cluster.FencedByAgent
	for _, c := range []struct {
		by             string
		report         report
		eviction, want string
	}{
		{"", report{Kind: agent, Cause: "lost", Device: "bmc", Agent: "fence_x"}, "", "n1 failed at 01, and was fenced at 09 through bmc (fence_x): lost."},
		{"", report{Kind: agent, Cause: "lost", Device: "w", Agent: "fence_watchdog"}, "a fault", "n1 failed at 01, and was fenced at 09 by its watchdog: a fault."},
		{"", report{Kind: agent, Cause: "it has no storage"}, "", "n1 failed at 01, and was fenced at 09: it has no storage."},
		{"root@n2", report{Kind: cluster.FencedByOverride, Cause: "lost"}, "", "n1 failed at 01, and was fenced at 09 by the acknowledgement of root@n2: lost."},
		{"root@n2 (fence_node)", report{Kind: cluster.FencedOnRequest, Cause: "lost"}, "", "n1 was fenced at 09 on the request of root@n2 (fence_node)."},
	} {
		var l Ledger
		l.Follow(slices.Values([]Placement{{Service: "vm:a", On: 1}, {Service: "vm:b", On: 1}, {Service: "vm:c", On: 2}}), 500, 500)
		l.Fence(cluster.Entry{Began: 1000, Ended: 9000, By: c.by, To: 1, NodeName: "n1", Reason: "any wording", Fence: &c.report}, Loss{Eviction: c.eviction}, 9000)
		l.Follow(slices.Values([]Placement{{Service: "vm:a", On: 2}}), 12_000, 12_000)
		events := Events(l.Stops)
		if len(events) != 1 {
			t.Fatalf("the events are %+v; want one", events)
		}
		got := append(events[0].Outcomes(style), events[0].Text(style))
		if want := []string{"Not restarted: vm:b.", "Restarted on 2 by 12: vm:a.", c.want}; !slices.Equal(got, want) {
			t.Errorf("the account is %q; want %q", got, want)
		}
	}
}

func TestCrashLoopDisplacesOnlyItself(t *testing.T) {
	others := []Stop{{Service: "vm:b", Node: 1, Cause: Cause{Kind: Died}}, {Service: "vm:a", Node: 2, Cause: Cause{Kind: Fenced}}, {Node: 2, Cause: Cause{Kind: Fenced}}}
	crash := func(at int64) Stop {
		return Stop{Service: "vm:a", Node: 1, Since: at, Seen: at, Cause: Cause{Kind: Died}}
	}
	l := Ledger{Stops: slices.Clone(others)}
	for at := range int64(maxStops) {
		l.Add(crash(at))
	}
	l.Receive(crash(0)) // from a member that has been away
	if len(l.Stops) != len(others)+maxAlike || !reflect.DeepEqual(l.Stops[:len(others)], others) {
		t.Fatalf("the ledger has %d stops, first %+v; want the others and %d crashes", len(l.Stops), l.Stops[0], maxAlike)
	}
	if oldest := slices.MinFunc(l.Stops[len(others):], func(a, b Stop) int { return int(a.Since - b.Since) }); oldest.Since != maxStops-maxAlike {
		t.Errorf("the oldest crash is number %d; want %d", oldest.Since, maxStops-maxAlike)
	}
}

// The host loses its power after it has rejoined, but before it has stored that.
func TestPowerCutJustAfterARejoinIsOneStop(t *testing.T) {
	own := Ledger{Runs: map[string]*Run{"vm:a": {Node: 2, Since: 1000, Seen: 2000, LostAt: 3000}}}
	own.Reopen(2, 12_000, true)
	down := own.End(Stop{Service: "vm:a", Node: 2, Cause: Cause{Kind: HostDown, At: 12_000}})
	peer := Ledger{Stops: []Stop{{Service: "vm:a", Node: 2, Since: 12_020, Seen: 12_300, Cause: Cause{Kind: Fenced}}}}
	if peer.Receive(down); len(peer.Stops) != 1 || peer.Stops[0].Kind != Fenced {
		t.Errorf("the stops are %+v; want only the fencing", peer.Stops)
	}
}
