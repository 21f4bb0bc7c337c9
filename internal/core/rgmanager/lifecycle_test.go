package rgmanager

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"fangnetz/internal/model/cluster"
)

// TestStateDiagrams compares the diagrams of README.md with the transition tables.
func TestStateDiagrams(t *testing.T) {
	text, err := os.ReadFile("README.md")
	if err != nil {
		t.Fatal(err)
	}
	services, nodes, _ := strings.Cut(string(text), "## Node states")
	compareDiagram(t, services, transitions)
	compareDiagram(t, nodes, lifecycleTransitions)
}

func compareDiagram[S comparable](t *testing.T, diagram string, table map[S][]S) {
	t.Helper()
	normalize := func(s string) string { return strings.ToLower(strings.ReplaceAll(s, " ", "")) }
	listed, drawn := map[string]int{}, map[string]int{}
	for from, targets := range table {
		for _, to := range targets {
			listed[normalize(fmt.Sprint(from, "-->", to))]++
		}
	}
	for _, arrow := range regexp.MustCompile(`\w+ --> \w+`).FindAllString(diagram, -1) {
		drawn[normalize(arrow)]++
	}
	if diff := cmp.Diff(listed, drawn); diff != "" {
		t.Errorf("the table (-) and the diagram (+) differ:\n%s", diff)
	}
}

func TestUnlistedTransition(t *testing.T) {
	m, err := New(fabricConf)
	if err != nil {
		t.Fatal(err)
	}
	s := m.Services["vm:a"]
	s.State = cluster.Failed
	m.transition(s, cluster.Starting)
	if _, err := m.CheckInvariants(1); s.State != cluster.Starting || err == nil {
		t.Errorf("got %s, %v; want starting and an error", s.State, err)
	}
}

// TestFabricStates applies every event in every state, and compares the result with a model
// of three independent flags.
func TestFabricStates(t *testing.T) {
	type model struct{ Unfenced, FabricFenced, Perhaps bool }
	modelOf := func(s storage) model {
		return model{s.unfenced(), s.fabricFenced(), s.maybeFabricFenced() || s.Access == accessFenced}
	}
	for name, tt := range map[string]struct {
		change accessChange
		flags  func(*model)
	}{
		"reboot":            {onReboot, func(s *model) { *s = model{} }},
		"unfenced":          {onUnfenced, func(s *model) { *s = model{Unfenced: true} }},
		"reported unfenced": {onReportedUnfenced, func(s *model) { s.Unfenced = s.Unfenced || !s.FabricFenced && !s.Perhaps }},
		"unfence required":  {onUnfenceRequired, func(s *model) { s.Unfenced = false }},
		"agent started":     {onAgentStarted, func(s *model) { s.Perhaps = true }},
		"fenced":            {onFenced, func(s *model) { s.FabricFenced, s.Unfenced = true, false }},
	} {
		for _, from := range []access{accessNone, accessGranted, accessAttempted, accessDoubtful, accessFenced, accessLost} {
			s := storage{Access: from}
			want := modelOf(s)
			tt.flags(&want)
			if s.apply(tt.change); modelOf(s) != want {
				t.Errorf("%s in state %q leads to %q; want %+v", name, from, s.Access, want)
			}
		}
	}
}

// TestUnlistedMove wants a move that the table does not have to be made, and to
// be reported.
func TestUnlistedMove(t *testing.T) {
	m, err := New(`<cluster name="c" config_version="1"><clusternodes><clusternode name="node1" nodeid="1"/></clusternodes></cluster>`)
	if err != nil {
		t.Fatal(err)
	}
	if state, err := m.CheckInvariants(1); state != unknown || err != nil {
		t.Fatalf("a new node is %s, %v; want %s", state, err, unknown)
	}
	m.setNodeState(1, ready)
	if state, err := m.CheckInvariants(1); state != ready || err == nil {
		t.Errorf("after a move that is not listed: %s, %v; want %s and an error", state, err, ready)
	}
}

// TestStateOwnsTimersAndAgents wants a timer and an agent to end with the state
// that they belong to, and others to go on.
func TestStateOwnsTimersAndAgents(t *testing.T) {
	m, err := New(`<cluster name="c" config_version="1"><clusternodes><clusternode name="node1" nodeid="1"/><clusternode name="node2" nodeid="2"/></clusternodes></cluster>`)
	if err != nil {
		t.Fatal(err)
	}
	m.setNodeState(2, fencePending)
	m.startTimer(1, fenceTimer, 2)
	m.startTimer(1, outliveTimer, 2)
	m.setNodeState(2, fencing)
	if m.timerRuns(fenceTimer, 2) || !m.timerRuns(outliveTimer, 2) {
		t.Errorf("fencing: the delay counts: %t, its VMs may run: %t; want false, true", m.timerRuns(fenceTimer, 2), m.timerRuns(outliveTimer, 2))
	}
	op := m.nextOp()
	m.node(2).Victim.Op, m.node(2).Victim.By = op, 1
	m.actions = nil
	m.setNodeState(2, dormant)
	if want := (StopFencing{Op: op, On: 1, Victim: 2}); len(m.actions) != 1 || m.actions[0] != want {
		t.Errorf("it came back while an agent was under way: %v, want %v", m.actions, want)
	}
	if m.timerRuns(outliveTimer, 2) || m.node(2).victim() || m.node(2).Victim.By != 0 {
		t.Errorf("it came back, and is still a victim: %+v", m.node(2))
	}
}

// TestNodeNeverNil asks for a node that cluster.conf does not have.
func TestNodeNeverNil(t *testing.T) {
	m, err := New(`<cluster name="c" config_version="1"><clusternodes><clusternode name="node1" nodeid="1"/></clusternodes></cluster>`)
	if err != nil {
		t.Fatal(err)
	}
	if n := m.node(9); !n.down() || n.isMember() || m.lists(9) {
		t.Errorf("node 9 is %+v, want it to be down", n)
	}
	m.Quorate = true
	for _, ev := range []Event{Probed{Node: 9}, Leaving{Node: 9}, Fenced{Victim: 9}, Unfenced{Node: 9, User: "root"}, Found{Node: 9},
		Acknowledged{Node: 9}, UnexpectedState{Node: 9}, Broken{Node: 9}, Request{Verb: "drain", Target: 9}} {
		m.Step(ev)
	}
	if len(m.Nodes) != 1 {
		t.Errorf("%d nodes are known, want 1: %v", len(m.Nodes), cluster.NodeIDs(m.nodeIDs()))
	}
}

// TestNeverOff has a node join that was said to be off, or left in good order.
func TestNeverOff(t *testing.T) {
	for _, tt := range []struct {
		from  Lifecycle
		host  string
		alarm bool
	}{{fencePending, "boot 1", true}, {fencePending, "boot 2", false}, {released, "boot 1", false}} {
		m, err := New(`<cluster name="c" config_version="1"><clusternodes><clusternode name="node1" nodeid="1"/><clusternode name="node2" nodeid="2"/></clusternodes></cluster>`)
		if err != nil {
			t.Fatal(err)
		}
		m.node(2).State, m.node(2).BootID = tt.from, "boot 1"
		m.setNodeState(2, down)
		m.actions = nil
		m.join(2, Member{Node: 2, BootID: tt.host})
		alarm := slices.ContainsFunc(m.actions, func(a Action) bool { n, ok := a.(Note); return ok && n.Level == "crit" })
		if alarm != tt.alarm {
			t.Errorf("it was %s, and is back with %s: alarm %t, want %t", tt.from, tt.host, alarm, tt.alarm)
		}
	}
}

const fabricConf = `<cluster name="c" config_version="1"><clusternodes>
<clusternode name="node1" nodeid="1"/><clusternode name="node2" nodeid="2"><unfence><device name="san"/></unfence></clusternode></clusternodes>
<fencedevices><fencedevice name="san" agent="fence_scsi"/></fencedevices><rm><vm name="a"/></rm></cluster>`

// TestUnfencedOnce has the cmand of a node join that was unfenced since its host was
// booted, or was not.
func TestUnfencedOnce(t *testing.T) {
	for _, before := range []bool{false, true} {
		m, err := New(fabricConf)
		if err != nil {
			t.Fatal(err)
		}
		m.join(2, Member{Node: 2, BootID: "boot", Unfenced: before})
		m.admit(2)
		if again := slices.ContainsFunc(m.actions, func(a Action) bool { _, ok := a.(Unfence); return ok }); again == before {
			t.Errorf("it was unfenced: %t, and is now: %t", before, again)
		}
	}
}

// TestCutOffNodeEndsItsMachines has a node come back that was cut off from its storage: it
// has no manager when the others decide on that, and learns it from their snapshot.
func TestCutOffNodeEndsItsMachines(t *testing.T) {
	m, err := New(fabricConf)
	if err != nil {
		t.Fatal(err)
	}
	m.Quorate, m.node(2).State, m.node(2).Access = true, joining, accessFenced
	if !slices.ContainsFunc(m.Resume(2), func(a Action) bool { s, ok := a.(Stop); return ok && s.Service == "vm:a" && s.Hard }) {
		t.Errorf("it is not told to end what it runs: %v", m.actions)
	}
}
