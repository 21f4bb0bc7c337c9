package daemon_test

import (
	"cmp"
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
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/wait"
	"fangnetz/internal/testing/daemontest"
)

// outlets is a PDU that takes ten seconds to switch, for hosts without guests and BMCs.
type outlets struct {
	daemon.FenceRunner
	daemon.AuditHost
	*daemontest.Cluster
	cuts map[cluster.NodeID]cluster.NodeID // the miswired nodes
	off  atomic.Int32
}

func (*outlets) BootConflicts() cluster.BootConflicts { return nil }

func (*outlets) RunsGuests(context.Context) (bool, error) { return false, nil }

func (o *outlets) Method(ctx context.Context, _ *conf.Config, node cluster.NodeID, _ int, _ time.Duration) ([]cluster.Attempt, error) {
	err := wait.Sleep(ctx, 10*time.Second)
	if err == nil {
		o.off.Add(1)
		o.PowerOff(cmp.Or(o.cuts[node], node))
	}
	return nil, err
}

func (o *outlets) prove(on, victim cluster.NodeID) string {
	a, err := o.Node(on).ProveFencing(context.Background(), wire.ProofRequest{Node: fmt.Sprint("node", victim), Method: 1})
	return fmt.Sprint(a.Problem, err)
}

func (o *outlets) report(t *testing.T) string {
	o.Pass(time.Minute)
	r, err := o.Node(1).Protection(t.Context())
	return fmt.Sprint(r.FenceUnproven, r.Defects, err)
}

func withOutlets(t *testing.T, test func(t *testing.T, o *outlets, config string)) {
	synctest.Test(t, func(t *testing.T) {
		o := &outlets{Cluster: daemontest.New(t, 2)}
		defer o.Close()
		o.Adjust = func(_ cluster.NodeID, options *daemon.Options) { options.FenceRunner, options.Audit = o, o }
		config := `<cluster name="c" config_version="1"><fence_daemon monitor_devices="0"/><clusternodes>`
		for id := 1; id <= 3; id++ {
			config += fmt.Sprintf(`<clusternode name="node%d" nodeid="%[1]d"><fence><method name="m"><device name="pdu" plug="%[1]d"/></method></fence></clusternode>`, id)
		}
		config += `</clusternodes><fencedevices><fencedevice name="pdu" agent="fence_apc" passwd="old"/></fencedevices><rm><vm name="a" autostart="0"/></rm></cluster>`
		o.World.Define("a", 1)
		o.Write(config, 1, 2, 3)
		o.Start(1, 2, 3)
		o.Pass(time.Minute)
		test(t, o, config)
	})
}

func TestProofLastsAsLongAsTheWiring(t *testing.T) {
	withOutlets(t, func(t *testing.T, o *outlets, config string) {
		if got := o.prove(1, 2); got != "<nil>" {
			t.Fatal(got)
		}
		o.PowerOff(1)
		o.PowerOff(3)
		o.Start(1, 2, 3)
		o.Pass(time.Minute)
		for i, c := range [][3]string{{`"old"`, `"new"`, "[node1 node3] []"}, {`plug="2"`, `plug="7"`, "[node1 node2 node3] []"}} {
			text := strings.NewReplacer(c[0], c[1], `version="1"`, fmt.Sprintf(`version="%d"`, i+2)).Replace(config)
			a, err := o.Node(1).Update(t.Context(), "", "f", []byte(text))
			if got := o.report(t); a.To != i+2 || !strings.HasPrefix(got, c[2]) {
				t.Errorf("%q: %s; update: %+v, %v", c, got, a, err)
			}
		}
	})
}

func TestRealTestFindsSwappedOutlets(t *testing.T) {
	withOutlets(t, func(t *testing.T, o *outlets, _ string) {
		o.cuts = map[cluster.NodeID]cluster.NodeID{2: 3}
		if got := o.prove(1, 2) + o.report(t) + o.prove(1, 2); strings.Count(got, "node3 went down") != 2 || !strings.Contains(got, "node3 is not a member") {
			t.Error(got)
		}
	})
}

func TestRealTestsExcludeEachOther(t *testing.T) {
	withOutlets(t, func(t *testing.T, o *outlets, _ string) {
		got := wait.Map([][2]cluster.NodeID{{1, 2}, {2, 3}, {1, 3}}, 3, func(p [2]cluster.NodeID) string { return o.prove(p[0], p[1]) })
		if o.off.Load() > 1 || strings.Count(fmt.Sprint(got), "another test") < 2 {
			t.Errorf("%d nodes are off: %q", o.off.Load(), got)
		}
	})
}

func TestEnableAbortsARealTest(t *testing.T) {
	withOutlets(t, func(t *testing.T, o *outlets, _ string) {
		time.AfterFunc(5*time.Second, func() { o.Node(3).Act(t.Context(), wire.Action{Verb: cluster.Enable, Service: "vm:a"}) })
		if got := o.prove(1, 2) + o.report(t); o.off.Load() > 0 || !strings.Contains(got, "vm:a was enabled<nil>[node1 node2 node3] []") {
			t.Errorf("%d nodes are off: %s", o.off.Load(), got)
		}
	})
}

// After its real test has failed, neither fence_node nor the cluster uses an outlet.
func TestMiswiredOutletIsNotUsed(t *testing.T) {
	withOutlets(t, func(t *testing.T, o *outlets, _ string) {
		o.cuts = map[cluster.NodeID]cluster.NodeID{2: 3}
		o.prove(1, 2)
		o.Start(3)
		o.Pass(time.Minute)
		a, err := o.Node(1).Fence(t.Context(), wire.FenceRequest{Node: "node2", Action: wire.FenceOff})
		if err != nil || a.Result != wire.FenceFailed || o.off.Load() != 1 {
			t.Errorf("fence_node = %+v, %v, after %d power-offs", a, err, o.off.Load())
		}
		o.PowerOff(2)
		o.Pass(time.Minute)
		if st, _ := o.Node(1).Status(t.Context()); len(st.Fencing) != 1 || !strings.Contains(st.Fencing[0].LastError, "not used") {
			t.Errorf("the fencing queue is %+v", st.Fencing)
		}
	})
}

// The audits of these hosts are empty. The cluster must still know that nothing proves the outlet.
func TestUnprovenOutletWaitsWithEmptyAudits(t *testing.T) {
	withOutlets(t, func(t *testing.T, o *outlets, _ string) {
		o.PowerOff(2)
		o.Pass(15 * time.Second)
		if st, _ := o.Node(1).Status(t.Context()); len(st.Fencing) != 1 {
			t.Errorf("the power-off counts at once; the fencing queue is %+v", st.Fencing)
		}
		o.Pass(5 * time.Minute)
		if st, _ := o.Node(1).Status(t.Context()); len(st.Fencing) != 0 {
			t.Errorf("the wait does not end; the fencing queue is %+v", st.Fencing)
		}
	})
}
