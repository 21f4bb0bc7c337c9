package daemon_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/testing/daemontest"
)

// spinningHost has two CPUs. Each of its guests keeps one busy.
type spinningHost struct {
	daemon.Hypervisor
	since       time.Time
	guests      []string
	hangs       atomic.Bool
	unthrottled atomic.Int32
}

func (h *spinningHost) CPUTimes(ctx context.Context) (cluster.CPUTimes, error) {
	if h.hangs.Load() {
		<-ctx.Done()
		return cluster.CPUTimes{}, ctx.Err()
	}
	up := time.Since(h.since)
	times := cluster.CPUTimes{At: time.Now(), Idle: 2 * up, Guests: map[string]time.Duration{}}
	for _, name := range h.guests {
		times.Guests[name], times.Busy, times.Idle = up, times.Busy+up, times.Idle-up
	}
	return times, nil
}

func (h *spinningHost) Migrate(ctx context.Context, svc conf.Service, node string, progress func(cluster.Progress)) (bool, error) {
	if svc.VM.NoAutoConverge {
		h.unthrottled.Add(1)
	}
	return h.Hypervisor.Migrate(ctx, svc, node, progress)
}

// An unmanaged guest makes a node busy. The other node takes a VM only when its own load is known.
func TestLoadMovesAVM(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := daemontest.New(t, 1)
		defer c.Close()
		sizes := &resizable{}
		sizes.memory.Store(100)
		hosts := []*spinningHost{1: {since: time.Now(), guests: []string{"a", "private"}}, 2: {since: time.Now()}}
		hosts[2].hangs.Store(true)
		c.Adjust = func(id cluster.NodeID, o *daemon.Options) {
			hosts[id].Hypervisor = o.Hypervisor
			o.Sizer, o.CPUMeter, o.Hypervisor = sizes, hosts[id], hosts[id]
		}
		c.World.Define("a", 1)
		c.Write(`<cluster name="c" config_version="1"><cman two_node="1"/><clusternodes><clusternode name="node1" nodeid="1"/>
<clusternode name="node2" nodeid="2"/></clusternodes><rm balance="auto"><vm name="a"/></rm></cluster>`, 1, 2)
		c.Start(1, 2)
		expect := func(after time.Duration, want string) {
			t.Helper()
			c.Pass(after)
			st, err := c.Node(2).Status(t.Context())
			if got := fmt.Sprint(st.Service("vm:a").Owner, st.Balance.Nodes, st.Balance.VMs, hosts[1].unthrottled.Load()); err != nil || got != want {
				t.Fatalf("got %s, %v; want %s", got, err, want)
			}
		}
		expect(10*time.Minute, "1 [{node1 100 true}] map[vm:a:1] 0")
		hosts[2].hangs.Store(false)
		expect(2*time.Minute, "2 [{node1 100 false} {node2 0 false}] map[vm:a:1] 1")
	})
}
