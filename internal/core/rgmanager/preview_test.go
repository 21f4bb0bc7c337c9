package rgmanager_test

import (
	"math/rand/v2"
	"strings"
	"testing"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

func pairWithWitness(t *testing.T) forecastSite {
	return newForecastSite(t, rand.New(rand.NewPCG(3, 18)), 2)
}

// The real request waits for the witness's stamp, which a dry run has to supply.
func TestPreviewOfMaintenanceOnAPair(t *testing.T) {
	s := pairWithWitness(t)
	preview, _, _ := s.Manager().Try(rgmanager.Request{Verb: cluster.MaintenanceOn}, nil)
	s.do("maintenance-on")
	if mode := s.Status().Manager.Maintenance; preview != cluster.Success || mode == "" {
		t.Errorf("the preview says %q, and the mode is %q", preview, mode)
	}
}

func TestPreviewBlamesALostNodeOnlyForItsServices(t *testing.T) {
	s := pairWithWitness(t)
	before := s.Status()
	s.do("manual")
	s.do("down node2")
	for name, owner := range map[string]cluster.NodeID{"vm:v0": 2, "vm:v2": 1} {
		_, _, preview := s.Manager().Try(rgmanager.Request{Verb: cluster.Restart, Service: name}, nil)
		blamed := strings.Contains(preview.Problem, "may be running on node2")
		if before.Service(name).Owner != owner || blamed != (owner == 2) || !strings.Contains(preview.Problem, "node2") {
			t.Errorf("%s of node %d: %s", name, before.Service(name).Owner, preview.Problem)
		}
	}
}

// withoutNode2 returns a copy of a pair's manager that has just lost node 2, whose watchdog was armed.
func withoutNode2(t *testing.T) (*rgmanager.Manager, cluster.Status) {
	s := newSetupSite(t, setupFiles()["pair with witness"], nil)
	state, _ := s.Manager().Snapshot()
	m, err := rgmanager.Restore(state)
	if err != nil {
		t.Fatal(err)
	}
	m.Nodes[1].Watchdog, m.Nodes[2].Watchdog, m.Watchdogs = 10_000, 10_000, map[cluster.NodeID]int64{1: 10_000, 2: 10_000}
	m.Step(rgmanager.View{Ring: cluster.RingID{Node: 1, Seq: 100}, Online: cluster.NodeIDs{1}, Quorate: true, Members: []rgmanager.Member{m.Member(1)},
		Left: []cluster.Departure{{Node: 2, Reason: cluster.NodeDown}}})
	return m, s.Status()
}

func TestWhatIfASparedNodeReturns(t *testing.T) {
	m, before := withoutNode2(t)
	f, err := m.WhatIf(cluster.NodeIDs{1, 2}, "")
	if err != nil || !m.Spares(2) || before.Service("vm:far").Owner != 2 {
		t.Fatalf("node 2 is not spared with a guest: %v", err)
	}
	for _, fate := range f.Fates {
		if was := before.Service(fate.Service); was.Owner != 0 && fate.Owner != was.Owner || fate.Problem != "" {
			t.Errorf("%+v; want it to stay on node %d", fate, was.Owner)
		}
	}
	for _, step := range f.Steps {
		if before.Service(step.Service).Owner != 0 && step.What != cluster.EntryAdopt {
			t.Errorf("the forecast has the step %+v", step)
		}
	}
}

func TestWhatIfAFencedNodeReturns(t *testing.T) {
	for file, text := range setupFiles() {
		if file == "one node" {
			continue
		}
		s := newSetupSite(t, text, situations["lost and fenced"])
		last := cluster.NodeID(len(s.Manager().Conf().Nodes))
		f, _ := s.Manager().WhatIf(s.Manager().Online().With(last), "")
		s.do("up node%d", last)
		for _, fate := range f.Fates {
			if got := s.Status().Service(fate.Service); got.State != fate.State || got.Owner != fate.Owner {
				t.Errorf("%s: %s is %v on node %d; the forecast was %+v", file, got.Name, got.State, got.Owner, fate)
			}
		}
	}
}

// An added VM may be running already, or have a record that awaits a node.
func TestImpactOnAnAddedVM(t *testing.T) {
	for attribute, want := range map[string]cluster.Impact{
		`autostart="0"`:        {From: "node1", To: "node1"},
		`domain="last"`:        {From: "node1", To: "node1", Problem: "not in restricted domain last"},
		`depend="vm:disabled"`: {From: "node1", Stops: true, Problem: "vm:disabled"},
	} {
		s := newSetupSite(t, setupFiles()["pair with witness"], nil)
		add := func(version, vm string) string {
			return strings.NewReplacer(`config_version="1"`, `config_version="`+version+`"`, "</rm>", vm+"</rm>").Replace(setupFiles()["pair with witness"])
		}
		s.quietly("update", add("2", `<vm name="new" domain="first"/>`))
		s.do("freeze new")
		s.quietly("update", add("3", ""))
		next := add("4", `<vm name="new" `+attribute+`/>`)
		forecast, err := s.Manager().Impacts(next)
		if err != nil {
			t.Fatal(err)
		}
		s.quietly("update", next)
		got, after := forecast[len(forecast)-1], s.Status()
		if got.From != want.From || got.To != want.To || got.Stops != want.Stops || !strings.Contains(got.Problem, want.Problem) || after.NodeName(after.Service("vm:new").Owner, "") != got.To {
			t.Errorf("%s: the forecast is %+v, and the VM is %+v; want %+v", attribute, got, after.Service("vm:new"), want)
		}
	}
}
