package daemon

import (
	"context"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"fangnetz/internal/core/fencewait"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// slowDevice is a fence method that gives its state after a while.
type slowDevice struct {
	cluster.DeviceState
	after time.Duration
}

type slowDevices []slowDevice

func (slowDevices) Ask(context.Context, *conf.Config, cluster.NodeID) rgmanager.Finding {
	return rgmanager.FindingRunning
}

func (d slowDevices) Status(ctx context.Context, _ *conf.Config, _ cluster.NodeID, method int) ([]cluster.DeviceState, error) {
	select {
	case <-time.After(d[method].after):
		return []cluster.DeviceState{d[method].DeviceState}, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func TestAllMethodsAreAskedAtOnce(t *testing.T) {
	failed := cluster.Attempt{Error: "failed"}
	dead, rejects := slowDevice{cluster.DeviceState{Attempt: failed}, 20 * time.Second}, slowDevice{cluster.DeviceState{Attempt: failed, Rejected: true}, 0}
	on, off, noStatus := slowDevice{cluster.DeviceState{On: true}, time.Second}, slowDevice{after: 3 * time.Second}, slowDevice{cluster.DeviceState{NoStatus: true}, 0}
	for _, c := range []struct {
		name    string
		methods slowDevices
		blocks  bool
		want    rgmanager.Inquired
		took    time.Duration
	}{
		{"a pulled cord", slowDevices{dead, noStatus}, false, rgmanager.Inquired{}, 20 * time.Second},
		{"a PDU behind a dead BMC", slowDevices{dead, on, noStatus}, false, rgmanager.Inquired{DeviceAnswers: true}, 6 * time.Second},
		{"a slow BMC beside a PDU", slowDevices{off, on}, false, rgmanager.Inquired{DeviceAnswers: true, Finding: rgmanager.FindingOff}, 3 * time.Second},
		{"off does not wait", slowDevices{dead, off}, false, rgmanager.Inquired{DeviceAnswers: true, Finding: rgmanager.FindingOff}, 3 * time.Second},
		{"kdump keeps its turn", slowDevices{noStatus, on}, false, rgmanager.Inquired{DeviceAnswers: true}, time.Second},
		{"no agent has a status", slowDevices{noStatus}, false, rgmanager.Inquired{DeviceAnswers: true, PowerUnknown: fencewait.NoPowerStatus}, 0},
		{"a rejected password", slowDevices{rejects, noStatus}, false, rgmanager.Inquired{DeviceAnswers: true, PowerUnknown: fencewait.LoginRejected}, 0},
		{"a PDU beside it", slowDevices{rejects, on}, false, rgmanager.Inquired{DeviceAnswers: true}, time.Second},
		{"DRBD", slowDevices{dead}, true, rgmanager.Inquired{Finding: rgmanager.FindingBlocks}, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			x := Executor{Witness: noWitness{}, Inquirer: c.methods, Blocks: func(context.Context, string, bool) bool { return c.blocks }}
			config := &conf.Config{Nodes: []conf.Node{{ID: 2, Fence: make([]conf.FenceMethod, len(c.methods))}}}
			began := time.Now()
			got := x.inquire(t.Context(), rgmanager.Inquire{About: 2, Power: true, Device: true, Outside: true}, config)
			c.want.About = 2
			if took := time.Since(began); !reflect.DeepEqual(got, c.want) || took != c.took {
				t.Errorf("%s: %+v after %v; want %+v after %v", c.name, got, took, c.want, c.took)
			}
		})
	}
}

func TestAMiswiredMethodIsNotAsked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := Executor{Witness: noWitness{}, Blocks: neverBlocks, Inquirer: slowDevices{{cluster.DeviceState{On: true}, time.Second}, {}}}
		config := &conf.Config{Nodes: []conf.Node{{ID: 2, Fence: make([]conf.FenceMethod, 2)}}}
		got := x.inquire(t.Context(), rgmanager.Inquire{About: 2, Power: true, Device: true, Outside: true, Miswired: []int{1}}, config)
		if want := (rgmanager.Inquired{About: 2, DeviceAnswers: true}); !reflect.DeepEqual(got, want) {
			t.Errorf("%#v; want %#v", got, want)
		}
	})
}

// Otherwise the status would claim that a fence device reports the node on.
func TestAWatchdogGivesNoAnswer(t *testing.T) {
	x := Executor{Witness: noWitness{}, Blocks: neverBlocks, Inquirer: slowDevices{{cluster.DeviceState{NoStatus: true}, 0}}}
	config := &conf.Config{
		Nodes:        []conf.Node{{ID: 1, Name: "n1"}, {ID: 2, Name: "n2", Fence: []conf.FenceMethod{{Devices: []conf.Device{{Name: "self"}}}}}},
		FenceDevices: []conf.FenceDevice{{Name: "self", Agent: "fence_watchdog"}},
	}
	if got := x.inquire(t.Context(), rgmanager.Inquire{About: 2, Power: true, Device: true, Outside: true}, config); !reflect.DeepEqual(got, rgmanager.Inquired{About: 2}) {
		t.Errorf("%+v; want no answer", got)
	}
}

// noWitness shows no heartbeat.
type noWitness struct{ Witness }

func (noWitness) Pulse(context.Context, cluster.NodeID) cluster.Pulse { return cluster.Pulse{} }

func neverBlocks(context.Context, string, bool) bool { return false }
