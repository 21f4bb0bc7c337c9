package daemon_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/testing/daemontest"
)

// powerStatus is a fence device that reports "on" or "off" for every node. With any other state, it is silent.
type powerStatus struct{ state atomic.Value }

func (*powerStatus) Ask(context.Context, *conf.Config, cluster.NodeID) rgmanager.Finding {
	return rgmanager.FindingNone
}

func (p *powerStatus) Status(ctx context.Context, _ *conf.Config, _ cluster.NodeID, _ int) ([]cluster.DeviceState, error) {
	if state := p.state.Load(); state == "on" || state == "off" {
		return []cluster.DeviceState{{On: state == "on"}}, nil
	}
	<-ctx.Done()
	return nil, ctx.Err()
}

// withPowerDevices runs three nodes with a device of that agent each.
func withPowerDevices(t *testing.T, agent string, test func(t *testing.T, o *outlets, power *powerStatus)) {
	synctest.Test(t, func(t *testing.T) {
		o, power := &outlets{Cluster: daemontest.New(t, 2)}, &powerStatus{}
		defer o.Close()
		power.state.Store("on")
		o.Adjust = func(_ cluster.NodeID, options *daemon.Options) {
			options.FenceRunner, options.Audit, options.Inquirer = o, o, power
		}
		var nodes, devices string
		for id := 1; id <= 3; id++ {
			nodes += fmt.Sprintf(`<clusternode name="node%d" nodeid="%[1]d"><fence><method name="m"><device name="d%[1]d"/></method></fence></clusternode>`, id)
			devices += fmt.Sprintf(`<fencedevice name="d%d" agent=%q ip="192.0.2.%[1]d"/>`, id, agent)
		}
		o.World.Define("a", 1)
		o.Write(`<cluster name="c" config_version="1"><fence_daemon monitor_devices="0"/><clusternodes>`+nodes+
			`</clusternodes><fencedevices>`+devices+`</fencedevices><rm><vm name="a" autostart="0"/></rm></cluster>`, 1, 2, 3)
		o.Start(1, 2, 3)
		o.Pass(time.Minute)
		test(t, o, power)
	})
}

// proveAndRestart proves the device of a node by a real test.
func (o *outlets) proveAndRestart(t *testing.T, on, victim cluster.NodeID) {
	if got := o.prove(on, victim); got != "<nil>" {
		t.Fatal(got)
	}
	o.Start(victim)
	o.Pass(time.Minute)
}

func TestAcknowledgementAsksAProvenBMC(t *testing.T) {
	for _, c := range []struct {
		agent, state    string
		proven, refused bool
	}{
		{"fence_ipmilan", "on", true, true},
		{"fence_ipmilan", "off", true, false},
		{"fence_ipmilan", "silent", true, false},
		{"fence_ipmilan", "on", false, false},
		{"fence_apc", "on", true, false}, // an outlet is also on for a host that is off
	} {
		withPowerDevices(t, c.agent, func(t *testing.T, o *outlets, power *powerStatus) {
			if c.proven {
				o.proveAndRestart(t, 1, 3)
			}
			o.World.Break(3, true)
			o.PowerOff(3)
			o.Pass(20 * time.Second)
			power.state.Store(c.state)
			err := o.Node(2).AckFence(t.Context(), "node3")
			o.Pass(time.Second) // node 1 can get the message after node 2 has replied
			st, statusErr := o.Node(1).Status(t.Context())
			refused := err != nil && strings.Contains(err.Error(), "the BMC of node3 reports it on")
			if refused != c.refused || refused != (err != nil) || st.AwaitsFencing(3) != c.refused {
				t.Errorf("%+v: AckFence = %v; node3 awaits fencing: %v", c, errors.Join(err, statusErr), st.AwaitsFencing(3))
			}
		})
	}
}

// The executor sets Fenced.WasOff only for a device that has reported "off" before it was switched.
func TestUnprovenDeviceIsAskedFirst(t *testing.T) {
	for state, waits := range map[string]bool{"off": false, "on": true, "silent": true} {
		withPowerDevices(t, "fence_ipmilan", func(t *testing.T, o *outlets, power *powerStatus) {
			o.proveAndRestart(t, 1, 2) // the cluster then has an audit
			power.state.Store(state)
			o.PowerOff(3)
			for _, check := range []struct {
				after time.Duration
				waits bool
			}{{20 * time.Second, waits}, {5 * time.Minute, false}} {
				o.Pass(check.after)
				if st, err := o.Node(1).Status(t.Context()); err != nil || st.AwaitsFencing(3) != check.waits {
					t.Errorf("%s, after %v: the fencing is %+v, %v; want a wait: %v", state, check.after, st.Fencing, err, check.waits)
				}
			}
		})
	}
}
