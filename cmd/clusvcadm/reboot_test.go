package main

import (
	"context"
	"errors"
	"reflect"
	"strings"
	"sync"
	"testing"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/wiretest"
)

// rebootCmand accepts every request, and then reports its plans in turn. A nil plan ends the connection.
type rebootCmand struct {
	wire.Backend
	mu      sync.Mutex
	asked   []wire.RebootRequest
	plans   []*cluster.RebootPlan
	history []cluster.Entry
}

func (*rebootCmand) Status(context.Context) (cluster.Status, error) {
	return cluster.Status{Quorate: true, Local: 1, Manager: cluster.Manager{Running: true}, Members: []cluster.Member{
		{ID: 1, Name: "node1.example.com", Configured: true, Online: true, Local: true}, {ID: 2, Name: "node2.example.com", Configured: true, Online: true}}}, nil
}

func (f *rebootCmand) History(context.Context, string) ([]cluster.Entry, error) {
	return f.history, nil
}

func (f *rebootCmand) Reboot(_ context.Context, r wire.RebootRequest) (wire.Answer, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.asked = append(f.asked, r)
	return wire.Answer{}, nil
}

func (f *rebootCmand) Watch(ctx context.Context, emit func(wire.Event) error) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	st, err := f.Status(ctx)
	for err == nil && len(f.plans) > 0 {
		if st.Reboot, f.plans = f.plans[0], f.plans[1:]; st.Reboot == nil {
			return errors.New("cmand restarts")
		}
		err = emit(wire.Event{Status: st})
	}
	return err
}

func TestRebootCommandLine(t *testing.T) {
	for line, c := range map[string]struct {
		want    wire.RebootRequest
		refusal string
	}{
		"--reboot all":             {want: wire.RebootRequest{All: true}},
		"--reboot node2 localhost": {want: wire.RebootRequest{Nodes: []cluster.NodeID{2, 1}}},
		"--reboot all --if-needed --stop-vms --hook-timeout 5 --boot-timeout=6": {want: wire.RebootRequest{All: true,
			RebootOptions: cluster.RebootOptions{IfNeeded: true, StopVMs: true, HookTimeout: 5, BootTimeout: 6}}},
		"--reboot":                      {refusal: "needs node names"},
		"--reboot=node2 node1":          {want: wire.RebootRequest{Nodes: []cluster.NodeID{2, 1}}},
		"--reboot=":                     {refusal: "needs node names"},
		"--reboot all --dryrun":         {refusal: "did you mean '--dry-run'?"},
		"-l --dry_run":                  {refusal: "did you mean '--dry-run'?"},
		"--reboot all --stop-vms=no":    {refusal: "doesn't allow an argument"},
		"--reboot node":                 {refusal: "node"},
		"--reboot node1 node3":          {refusal: "node3"},
		"--reboot all node1":            {refusal: "cannot be combined"},
		"--reboot all -m node1":         {refusal: "cannot be used with"},
		"--reboot all --boot-timeout 0": {refusal: `invalid value "0"`},
		"--cancel-reboot node1":         {refusal: "takes no nodes"},
	} {
		fake := new(rebootCmand)
		serve(t, fake)
		got := clusvcadm(append(strings.Fields(line), "--no-wait")...)
		want := []wire.RebootRequest{c.want}
		if c.refusal != "" {
			want = nil
		}
		if !reflect.DeepEqual(fake.asked, want) || (got.exit != 0) != (c.refusal != "") || !strings.Contains(got.stderr, c.refusal) {
			t.Errorf("clusvcadm %s = %+v, and asked for %+v", line, got, fake.asked)
		}
	}
}

func TestRebootNeedsAnAdministrator(t *testing.T) {
	fake := new(rebootCmand)
	wiretest.Serve(t, fake, false)
	if got := clusvcadm("--reboot", "all"); got.exit != cluster.Denied.ExitStatus() || fake.asked != nil {
		t.Errorf("clusvcadm --reboot all = %+v, and asked for %+v", got, fake.asked)
	}
}

func TestFollowReboot(t *testing.T) {
	plan := func(id int64, state cluster.PlanState, step cluster.RebootStep) *cluster.RebootPlan {
		p := &cluster.RebootPlan{ID: id, State: state, Nodes: []cluster.RebootNode{{ID: 2, Name: "node2", Step: step}}}
		if state == cluster.PlanStopped {
			p.Incident = &cluster.Incident{Kind: cluster.IncidentStopped, Cause: "the hook failed"}
		}
		return p
	}
	draining, next := plan(1, cluster.PlanRunning, cluster.RebootDraining), plan(2, cluster.PlanRunning, cluster.RebootChecking)
	for name, c := range map[string]struct {
		fake         *rebootCmand
		stdout, fail string
	}{
		"across a restart of cmand": {&rebootCmand{plans: []*cluster.RebootPlan{draining, nil, draining, plan(1, cluster.PlanDone, cluster.RebootDone)}},
			"node2: draining\nnode2: done\nSuccess: all nodes are done\n", ""},
		"stopped": {&rebootCmand{plans: []*cluster.RebootPlan{draining, plan(1, cluster.PlanStopped, cluster.RebootDraining)}},
			"node2: draining\n", "the hook failed"},
		"cancelled": {&rebootCmand{plans: []*cluster.RebootPlan{plan(1, cluster.PlanCancelled, cluster.RebootDropped)}},
			"node2: cancelled\n", "was cancelled"},
		"replaced after its end": {&rebootCmand{plans: []*cluster.RebootPlan{draining, next}, history: []cluster.Entry{{What: "reboot", To: 2}}},
			"node2: draining\nSuccess: all nodes are done\n", ""},
		"replaced before its end": {&rebootCmand{plans: []*cluster.RebootPlan{draining, next}}, "node2: draining\n", "has ended early"},
	} {
		serve(t, c.fake)
		got := clusvcadm("--reboot", "node2")
		if got.stdout != "Queueing the reboot of node2...Success\n"+c.stdout || (got.exit != 0) != (c.fail != "") || !strings.Contains(got.stderr, c.fail) {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

func TestRebootNamesAForcedPowerOff(t *testing.T) {
	serve(t, &rebootCmand{plans: []*cluster.RebootPlan{{State: cluster.PlanDone, Began: 5}}, history: []cluster.Entry{
		{What: "destroy", Service: "vm:earlier", Ended: 4}, {What: "destroy", Service: "vm:web", Ended: 6, Reason: "forced power-off: timeout"}}})
	if got := clusvcadm("--reboot", "all", "--stop-vms"); got.exit != 0 || got.stderr != "Warning: vm:web: forced power-off: timeout\n" {
		t.Errorf("clusvcadm --reboot = %+v", got)
	}
}

func TestFollowRebootShowsRisksAndWarnings(t *testing.T) {
	risky := func(step cluster.RebootStep) *cluster.RebootPlan {
		return &cluster.RebootPlan{State: cluster.PlanRunning, Risks: []string{"no failover"}, Nodes: []cluster.RebootNode{{Name: "node2", Step: step}}}
	}
	done := &cluster.RebootPlan{State: cluster.PlanDone, Nodes: []cluster.RebootNode{{Name: "node2", Step: cluster.RebootDone, Warning: "vm:web stays"}}}
	serve(t, &rebootCmand{plans: []*cluster.RebootPlan{risky(cluster.RebootDraining), risky(cluster.RebootRebooting), done}})
	want := "node2: draining\n  Risk: no failover\nnode2: rebooting\nnode2: done\n  Warning: vm:web stays\nSuccess: all nodes are done\n"
	if got := clusvcadm("--reboot", "node2"); got.exit != 0 || !strings.HasSuffix(got.stdout, want) {
		t.Errorf("clusvcadm --reboot node2 = %+v; want it to end with %q", got, want)
	}
}
