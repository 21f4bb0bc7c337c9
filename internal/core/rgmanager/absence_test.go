package rgmanager

import (
	"strings"
	"testing"

	"fangnetz/internal/model/cluster"
)

// A later quorum must not rely on a watchdog that a node has lost.
func TestLostWatchdogIsStoredFirst(t *testing.T) {
	m, _ := twoMembers(t, "", `<rm><vm name="a" autostart="0"/></rm>`)
	join := func(watchdog int64) {
		members := []Member{{Node: 1, Incarnation: m.Incarnation(1)}, {Node: 2, Watchdog: watchdog}}
		for _, p := range actionsOf[Probe](m.Step(View{Online: cluster.NodeIDs{1, 2}, Members: members, Quorate: true})) {
			m.Step(Probed{Op: p.Op, Node: p.On})
		}
	}
	if join(10_000); m.Intent().Watchdogs[2] != 10_000 || !m.ready().Has(2) {
		t.Fatalf("watchdogs %v, ready nodes %v; want node2 in both", m.Intent().Watchdogs, m.ready())
	}
	if join(0); m.Intent().Watchdogs[2] != 0 || m.ready().Has(2) {
		t.Fatalf("watchdogs %v, ready nodes %v; want node2 in neither", m.Intent().Watchdogs, m.ready())
	}
	for _, id := range m.nodeIDs() {
		m.Step(IntentStored{Node: id, Incarnation: m.Incarnation(id), Revision: m.Revision})
	}
	if !m.ready().Has(2) {
		t.Error("node2 gets no services although all nodes have stored the change")
	}
}

func TestTimeoutsStayDuringRestart(t *testing.T) {
	m, view := twoMembers(t, "", `<rm inquorate_timeout="60"/>`)
	view()
	m.Step(Restarting{Node: 2, Incarnation: m.Incarnation(2)})
	next := strings.NewReplacer(`version="1"`, `version="2"`, "60", "30").Replace(m.Config)
	replies := actionsOf[Reply](m.Step(Proposed{From: 1, Text: next}))
	if len(replies) != 1 || !strings.Contains(replies[0].Problem, "node2 is restarting") {
		t.Errorf("replies %+v; want a refusal", replies)
	}
}

// A ring ID can repeat after a power cut, so only a record of the current boot counts.
func TestStoredDeparture(t *testing.T) {
	ring := cluster.RingID{Node: 1, Seq: 8}
	left := NodeStates{Ring: ring, Nodes: map[cluster.NodeID]Presence{2: PresenceLeft}}
	for _, rebooted := range []bool{false, true} {
		m, _ := twoMembers(t, "", `<cman two_node="1" expected_votes="1" stale_state="warn"/>`)
		m.Step(View{Ring: ring, Online: cluster.NodeIDs{1}, Members: []Member{{Node: 1}}, Quorate: true,
			LastKnown: map[cluster.NodeID]LastKnown{1: {NodeStates: left, Rebooted: rebooted}}})
		if m.MustBeFenced(2) != rebooted {
			t.Errorf("rebooted %v: node2 is %s", rebooted, m.node(2).State)
		}
	}
}

// Up to release 0.11, a two_node pair stores no roster. An upgrade of all nodes at once can skip the next release.
func TestLoneSurvivorWithoutARoster(t *testing.T) {
	ring := cluster.RingID{Node: 1, Seq: 8}
	fenced := NodeStates{Ring: ring, Nodes: map[cluster.NodeID]Presence{2: PresenceFenced}}
	for _, rebooted := range []bool{false, true} {
		m, err := New(`<cluster name="c" config_version="1"><cman two_node="1" expected_votes="1"/>
<clusternodes><clusternode name="node1" nodeid="1"/><clusternode name="node2" nodeid="2"/></clusternodes></cluster>`)
		if err != nil {
			t.Fatal(err)
		}
		m.Step(View{Ring: ring, Online: cluster.NodeIDs{1}, Members: []Member{{Node: 1}}, Quorate: true, Latest: 3,
			LastKnown: map[cluster.NodeID]LastKnown{1: {NodeStates: fenced, Rebooted: rebooted}}})
		if m.Quorate == rebooted {
			t.Errorf("rebooted %v: quorate = %v; want a wait only after a reboot", rebooted, m.Quorate)
		}
	}
}
