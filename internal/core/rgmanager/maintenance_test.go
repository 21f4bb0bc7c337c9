package rgmanager_test

import (
	"strings"
	"testing"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

var maintenanceOn = rgmanager.Request{ID: "on", From: 1, Verb: cluster.MaintenanceOn}

func actionsOf[T rgmanager.Action](actions []rgmanager.Action) (found []T) {
	for _, a := range actions {
		if a, ok := a.(T); ok {
			found = append(found, a)
		}
	}
	return found
}

func TestMaintenanceWaitsForEveryMember(t *testing.T) {
	m := managerAfter(t, "status")
	actions := m.Step(maintenanceOn)
	for i := range 6 { // three members store two revisions
		if m.WatchdogMode(1) == rgmanager.Disarmed || m.Maintenance.On != (i >= 3) {
			t.Fatalf("after %d writes: %+v, watchdog %q", i, m.Maintenance, m.WatchdogMode(1))
		}
		actions = append(actions, m.Step(m.AwaitedStore())...)
	}
	for _, probe := range actionsOf[rgmanager.Probe](actions) {
		if m.WatchdogMode(probe.On) != rgmanager.Disarmed || len(actionsOf[rgmanager.Reply](actions)) > 0 {
			t.Fatalf("before node %d has confirmed: %v", probe.On, actions)
		}
		actions = append(actions, m.Step(rgmanager.Probed{Op: probe.Op, Node: probe.On})...)
	}
	if r := actionsOf[rgmanager.Reply](actions); len(r) != 1 || r[0].Result != cluster.Success {
		t.Errorf("replies: %v", r)
	}
}

func TestMaintenanceIsRolledBackIfADiskHangs(t *testing.T) {
	m := managerAfter(t, "status")
	timer := actionsOf[rgmanager.Wait](m.Step(maintenanceOn))[0]
	m.Step(m.AwaitedStore())
	m.Step(m.AwaitedStore())
	actions := m.Step(rgmanager.Elapsed{Wait: timer.ID})
	if r := actionsOf[rgmanager.Reply](actions); len(r) != 1 || !strings.Contains(r[0].Problem, "of node3; maintenance mode was not turned on") {
		t.Errorf("replies: %v", r)
	}
	for _, probe := range actionsOf[rgmanager.Probe](actions) {
		m.Step(rgmanager.Probed{Op: probe.Op, Node: probe.On})
	}
	if m.Maintenance.Active() {
		t.Errorf("recovery is still suspended: %+v", m.Maintenance)
	}
}

func TestMaintenanceSurvivesAColdStart(t *testing.T) {
	m, err := rgmanager.New(incidentConf)
	if err != nil {
		t.Fatal(err)
	}
	m.Step(rgmanager.View{ColdStart: true, Intent: managerAfter(t, "maintenance-on").Intent()})
	if !m.Maintenance.On || len(m.Maintenance.Disarmed) != 3 {
		t.Errorf("restored %+v", m.Maintenance)
	}
}

func TestMaintenanceDryRun(t *testing.T) {
	m := managerAfter(t, "status")
	if result, _, _ := m.Try(maintenanceOn, nil); result != cluster.Success || m.Maintenance.Active() {
		t.Errorf("%v, state %+v", result, m.Maintenance)
	}
}

func TestMaintenanceDryRunShowsFencing(t *testing.T) {
	off := rgmanager.Request{ID: "off", From: 1, Verb: cluster.MaintenanceOff}
	if _, _, run := managerAfter(t, "maintenance-on; cut node3").Try(off, nil); !strings.HasPrefix(strings.Join(run.Steps, "; "), "fence node3 by node1; wait until node3 is fenced") {
		t.Errorf("steps %q", run.Steps)
	}
}
