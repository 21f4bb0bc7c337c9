package daemon_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/daemontest"
)

// resizable is a host of 1000 MiB with an unmanaged domain of 300 MiB. The size of vm:a can change.
type resizable struct {
	memory atomic.Int64
	hangs  atomic.Bool
}

func (*resizable) HostSize() cluster.Size { return cluster.Size{Memory: 1000} }

func (r *resizable) Guests(ctx context.Context) ([]cluster.Guest, error) {
	if r.hangs.Load() {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return []cluster.Guest{{Name: "a", Size: cluster.Size{Memory: cluster.MiB(r.memory.Load())}},
		{Name: "private", Running: true, Size: cluster.Size{Memory: 300}}}, nil
}

// TestProtectionFollowsChanges resizes a VM and breaks a fence device, without telling cmand.
func TestProtectionFollowsChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := daemontest.New(t, 1)
		defer c.Close()
		host, devices := &resizable{}, &agents{results: map[string]string{"bmc": "on"}, under: map[string]int{}}
		host.memory.Store(500)
		c.Adjust = func(_ cluster.NodeID, o *daemon.Options) { o.Sizer, o.FenceRunner = host, runner{devices} }
		const fence = `<fence><method name="m"><device name="bmc"/></method></fence></clusternode>`
		c.World.Define("a", 1)
		c.Write(`<cluster name="c" config_version="1"><cman two_node="1"/><clusternodes><clusternode name="node1" nodeid="1">`+fence+
			`<clusternode name="node2" nodeid="2">`+fence+`</clusternodes><fencedevices><fencedevice name="bmc" agent="fence_x"/></fencedevices>
<rm placement="memory"><vm name="a"/></rm></cluster>`, 1, 2)
		c.Start(1, 2)
		expect := func(after time.Duration, want string) {
			t.Helper()
			c.Pass(after)
			report, err := c.Node(1).Protection(t.Context())
			if got := fmt.Sprint(report.Risks, " unchecked ", report.FenceUnchecked); err != nil || !strings.Contains(got, want) {
				t.Fatalf("got %s, %v; want %s", got, err, want)
			}
		}
		expect(time.Minute, "[] unchecked [node1 node2]")
		devices.setResults(map[string]string{"bmc": "noise\nERROR: Connection timed out"})
		host.memory.Store(700)
		expect(2*time.Minute, "vm:a cannot restart: it needs 700 MiB and node2 has 600 MiB free")
		host.memory.Store(600)
		expect(3*time.Minute, "[If node1 fails, vm:a cannot restart: fence device bmc failed its status check: Connection timed out.]")
		devices.setResults(map[string]string{"bmc": "on"})
		expect(6*time.Minute, "[] unchecked []")

		act := func(verb cluster.Verb) string {
			answer, err := c.Node(1).Act(t.Context(), wire.Action{Verb: verb, Service: "vm:a"})
			return fmt.Sprint(answer.Problem, err)
		}
		act(cluster.Disable)
		host.memory.Store(700) // only the search before the start can notice this in time
		if got := act(cluster.Enable); !strings.Contains(got, "it will start when there is room") {
			t.Fatalf("enabling the enlarged VM: %s", got)
		}
		host.memory.Store(600)
		c.Pass(2 * time.Minute)
		if s := c.Service(1, "vm:a"); s.Owner != 1 {
			t.Fatalf("vm:a did not start after it was shrunk: %+v", s)
		}

		host.hangs.Store(true) // a measurement that hangs must not prevent a recovery
		c.PowerOff(1)
		c.Pass(time.Minute)
		if s := c.Service(2, "vm:a"); s.Owner != 2 || s.State != cluster.Started {
			t.Errorf("vm:a was not recovered: %+v", s)
		}
	})
}
