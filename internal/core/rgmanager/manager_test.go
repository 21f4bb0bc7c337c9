package rgmanager

import (
	"testing"
	"time"

	"fangnetz/internal/model/cluster"
)

// TestDefinitionFollowsTheMachine edits a machine's definition on one node and
// the other, and looks at what is started next.
func TestDefinitionFollowsTheMachine(t *testing.T) {
	m, err := New(`<cluster name="c" config_version="1"><clusternodes>
<clusternode name="node1" nodeid="1"/><clusternode name="node2" nodeid="2"/></clusternodes><rm><vm name="a"/></rm></cluster>`)
	if err != nil {
		t.Fatal(err)
	}
	s := m.Services["vm:a"]
	define := func(id cluster.NodeID, text string) {
		m.updateDefinition(s, id, Definition{XML: text})
	}
	want := func(fact, text string) {
		t.Helper()
		if got := s.Definition; got != text {
			t.Errorf("%s: %q is kept, want %q", fact, got, text)
		}
	}
	define(1, "first")
	want("the first one that is reported counts", "first")
	define(2, "another")
	want("another node's copy does not count", "first")
	s.LastOwner = 2 // where a start has failed
	define(1, "edited")
	want("edited before it ever ran", "edited")
	m.adopt(s, 2)
	define(1, "stale")
	want("an old copy is edited after the machine moved", "edited")
	define(2, "edited again")
	want("edited where it runs", "edited again")
}

// TestUnknownService asks for what no configuration has ever had.
func TestUnknownService(t *testing.T) {
	m, err := New(`<cluster name="c" config_version="1"><clusternodes><clusternode name="node1" nodeid="1"/></clusternodes></cluster>`)
	if err != nil {
		t.Fatal(err)
	}
	for _, verb := range []cluster.Verb{"enable", "disable", "stop", "restart", "relocate", "migrate", "freeze", "unfreeze", "convalesce"} {
		var result cluster.Result
		for _, a := range m.Step(Request{ID: "1", From: 1, Verb: verb, Service: "vm:none", Target: 1}) {
			if r, ok := a.(Reply); ok {
				result = r.Result
			}
		}
		if result != cluster.NoService {
			t.Errorf("%s: %v, want %v", verb, result, cluster.NoService)
		}
	}
}

// TestSelfFence looks at when the others may count on a lost node's watchdog.
func TestSelfFence(t *testing.T) {
	lists := map[bool]string{}
	for two, cman := range map[bool]string{false: "", true: `<cman two_node="1" expected_votes="1"/>`} {
		lists[two] = `<cluster name="c" config_version="1">` + cman + `<totem token="1000"/><clusternodes>
<clusternode name="node1" nodeid="1"/><clusternode name="node2" nodeid="2"><fence><method name="self"><device name="self"/></method></fence></clusternode>
</clusternodes><fencedevices><fencedevice name="self" agent="fence_watchdog"/></fencedevices><rm inquorate_timeout="20"/></cluster>`
	}
	for _, c := range []struct {
		fact     string
		watchdog int64 // ms
		two      bool
		want     time.Duration
	}{
		{"an armed watchdog", 10_000, false, 58200 * time.Millisecond},
		{"none was announced", 0, false, 0},
		{"no quorum to lose", 10_000, true, 0},
	} {
		m, err := New(lists[c.two])
		if err != nil {
			t.Fatal(err)
		}
		m.node(1).Watchdog = c.watchdog
		if got := m.selfFence(1); got != c.want {
			t.Errorf("%s: %v, want %v", c.fact, got, c.want)
		}
	}
}

func TestCleanStartWaitsForOutageTimeout(t *testing.T) {
	for rm, trusted := range map[string]bool{`<rm/>`: true, `<rm outage_timeout="180"/>`: false} {
		m, err := New(`<cluster name="c" config_version="1"><fence_daemon clean_start="1"/><clusternodes><clusternode name="a" nodeid="1"/>
			<clusternode name="b" nodeid="2"/><clusternode name="c" nodeid="3"/></clusternodes>` + rm + `</cluster>`)
		if err != nil {
			t.Fatal(err)
		}
		m.Step(View{Quorate: true, Protocol: NewestProtocol, Online: cluster.NodeIDs{1, 2}, Members: []Member{{Node: 1}, {Node: 2}}})
		if m.KnownDown(3) != trusted {
			t.Errorf("with %s, the absent node counts as down: %v", rm, !trusted)
		}
	}
}
