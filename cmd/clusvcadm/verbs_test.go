package main

import (
	"context"
	"strings"
	"testing"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/wiretest"
)

// verbRecorder is a cmand that accepts every request.
type verbRecorder struct {
	wire.Backend
	verbs chan cluster.Verb
}

func (verbRecorder) Status(context.Context) (cluster.Status, error) {
	return cluster.Status{Quorate: true, Local: 1, Manager: cluster.Manager{Running: true},
		Members: []cluster.Member{{Name: "node1", ID: 1, Configured: true, Known: true, Online: true, Manager: true}}}, nil
}

func (verbRecorder) Watch(context.Context, func(wire.Event) error) error { return nil }

func (verbRecorder) History(context.Context, string) ([]cluster.Entry, error) { return nil, nil }

func (r verbRecorder) Act(_ context.Context, a wire.Action) (wire.Answer, error) {
	r.verbs <- a.Verb
	return wire.Answer{}, nil
}

func TestEveryVerbHasAnOption(t *testing.T) {
	r := verbRecorder{verbs: make(chan cluster.Verb, 1)}
	wiretest.Serve(t, r, true)
	operands := map[cluster.Scope]string{cluster.ServiceScope: " vm:web -m node1", cluster.NodeScope: " node1"}
	for _, info := range cluster.Verbs {
		var out strings.Builder
		status := run(strings.Fields("clusvcadm "+info.Option+operands[info.Scope]), &out, &out)
		if len(r.verbs) == 0 || <-r.verbs != info.Verb || status != 0 {
			t.Errorf("%s did not request %s: exit status %d\n%s", info.Option, info.Verb, status, &out)
		}
	}
}

func TestMaintenanceRejectsBadArguments(t *testing.T) {
	r := verbRecorder{verbs: make(chan cluster.Verb, 9)}
	wiretest.Serve(t, r, true)
	for _, args := range []string{"", "yes", "node1", "on -m node1"} {
		var out, errs strings.Builder
		status := run(strings.Fields("clusvcadm --maintenance "+args), &out, &errs)
		if status != 1 || len(r.verbs) > 0 || !strings.Contains(errs.String(), "--maintenance") {
			t.Errorf("%q: exit status %d, %d requests, %q", args, status, len(r.verbs), &errs)
		}
	}
}

func TestScriptIsToldOfAnIgnoredNode(t *testing.T) {
	wiretest.Serve(t, verbRecorder{verbs: make(chan cluster.Verb, 9)}, true)
	for args, want := range map[string]string{"--maintenance on host2": "whole cluster. For one node, use --drain", "-q host2 --maintenance off": "--undrain",
		"--drain node1 host2": "its own command", "--drain node1 node1": "", "--maintenance on": "", "-d vm:web host2": ""} {
		var out, errs strings.Builder
		status := run(strings.Fields("clusvcadm "+args), &out, &errs)
		if warned := strings.Contains(errs.String(), "ignoring"); status != 0 || warned != (want != "") || !strings.Contains(errs.String(), want) {
			t.Errorf("%s: exit status %d, %q; want 0 and %q", args, status, &errs, want)
		}
	}
}

// mirroredPair is a cmand with a running VM on a mirror.
type mirroredPair struct {
	verbRecorder
	device *cluster.QuorumDevice
}

func (p mirroredPair) Status(ctx context.Context) (cluster.Status, error) {
	st, err := p.verbRecorder.Status(ctx)
	mirrors := []cluster.Mirror{{Resource: "a"}}
	st.Device, st.Services = p.device, []cluster.Service{
		{Name: "vm:web", State: cluster.Started, Mirrors: mirrors}, {Name: "vm:off", State: cluster.Disabled, Mirrors: mirrors}, {Name: "vm:san", State: cluster.Started},
	}
	return st, err
}

func TestMaintenanceNamesTheCostForMirrors(t *testing.T) {
	witness := &cluster.QuorumDevice{Votes: 1, Disk: &cluster.DiskStatus{Witness: true}}
	for _, device := range []*cluster.QuorumDevice{nil, witness} {
		serve(t, mirroredPair{verbRecorder{verbs: make(chan cluster.Verb, 2)}, device})
		on, off := clusvcadm("--maintenance", "on"), clusvcadm("--maintenance", "off")
		if on.exit != 0 || !strings.Contains(on.stderr, "freezes the disks of vm:web until") || strings.Contains(on.stderr, "witness") != (device != nil) || off.stderr != "" {
			t.Errorf("device %v: %+v, and then %+v", device, on, off)
		}
	}
}

func TestLostOutput(t *testing.T) {
	wiretest.Serve(t, verbRecorder{verbs: make(chan cluster.Verb, 9)}, true)
	wiretest.FullDisk(t, run, []string{"clusvcadm -v", "clusvcadm -S", "clusvcadm --dry-run -d vm:web"},
		"clusvcadm -d vm:web", "clusvcadm -l", "clusvcadm --maintenance on")
}
