package daemon_test

import (
	"bytes"
	"context"
	"fmt"
	"slices"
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

// observed is a host of 1000 MiB on which each VM needs 400 MiB. Its answers name its node.
type observed struct {
	id    cluster.NodeID
	asked *atomic.Int32
	hangs *atomic.Int32 // the node whose libvirtd hangs
}

func (observed) HostSize() cluster.Size { return cluster.Size{Memory: 1000} }

func (observed) Guests(context.Context) (all []cluster.Guest, _ error) {
	for _, name := range []string{"a", "b", "c"} {
		all = append(all, cluster.Guest{Name: name, Size: cluster.Size{Memory: 400}})
	}
	return all, nil
}

func (o observed) Usage(context.Context) (cluster.Usage, error) {
	o.asked.Add(1)
	if o.hangs.Load() == int32(o.id) {
		time.Sleep(30 * time.Second)
	}
	return cluster.Usage{Load: cluster.Load{CPUs: float64(o.id)}}, nil
}

func (o observed) Screenshot(_ context.Context, name string) ([]byte, error) {
	return fmt.Appendf(nil, "%s on %d", name, o.id), nil
}

func (o observed) Addresses(_ context.Context, name string) (cluster.VMAddresses, error) {
	return cluster.VMAddresses{name: {fmt.Sprint("192.0.2.", o.id)}}, nil
}

func observedCluster(t *testing.T) (*daemontest.Cluster, observed) {
	c, host := daemontest.New(t, 2), observed{asked: new(atomic.Int32), hangs: new(atomic.Int32)}
	c.Adjust = func(id cluster.NodeID, o *daemon.Options) {
		own := observed{id, host.asked, host.hangs}
		o.Sizer, o.Observer = own, own
	}
	for id := range cluster.NodeID(3) {
		for _, name := range []string{"a", "b", "c"} {
			c.World.Define(name, id+1)
		}
	}
	c.Write(`<cluster name="c" config_version="1"><clusternodes><clusternode name="node1" nodeid="1"/><clusternode name="node2" nodeid="2"/>
<clusternode name="node3" nodeid="3"/></clusternodes><rm placement="memory"><vm name="a"/><vm name="b"/><vm name="c"/>
<service name="s" autostart="0"><vm name="inner"/></service></rm></cluster>`, 1, 2, 3)
	c.Start(1, 2, 3)
	c.Pass(time.Minute)
	return c, host
}

func TestUsageAndScreenshots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, host := observedCluster(t)
		defer c.Close()
		expect := func(want string) {
			t.Helper()
			began := time.Now()
			usage, err := c.Node(1).Usage(t.Context())
			var got []string
			for _, u := range usage {
				got = append(got, fmt.Sprintf("%d: %v %s", u.Node, u.CPUs, u.Problem))
			}
			if got := strings.Join(got, "|"); got != want || err != nil || time.Since(began) > 5*time.Second {
				t.Errorf("Usage = %q, %v after %v; want %q", got, err, time.Since(began), want)
			}
		}
		expect("1: 1 |2: 2 |3: 3 ")
		if expect("1: 1 |2: 2 |3: 3 "); host.asked.Load() != 3 {
			t.Errorf("two requests caused %d measurements; want one on each node", host.asked.Load())
		}
		for _, name := range []string{"a", "b", "c"} {
			want := fmt.Sprintf("%s on %d", name, c.Service(1, "vm:"+name).Owner)
			if image, err := c.Node(1).Screenshot(t.Context(), "vm:"+name); string(image) != want {
				t.Errorf("Screenshot(%s) = %q, %v; want %q", name, image, err, want)
			}
		}
		for _, name := range []string{"vm:none", "service:s", ""} {
			if _, err := c.Node(1).Screenshot(t.Context(), name); err == nil || !strings.Contains(err.Error(), "not a running VM") {
				t.Errorf("Screenshot(%q) = %v", name, err)
			}
		}
		if vms := c.Service(1, "service:s").VMs; !slices.Equal(vms, []string{"inner"}) {
			t.Errorf("service:s contains %q; want inner", vms)
		}

		// The question does not reach node 3.
		c.Net.BeforeSend(func(_ cluster.NodeID, data []byte) {
			if bytes.Contains(data, []byte(`"On":3`)) {
				copy(data, bytes.Replace(data, []byte(`"Observe"`), []byte(`"Unknown"`), 1))
			}
		})
		host.hangs.Store(2)
		c.Pass(10 * time.Second)
		expect("1: 1 |2: 0 libvirtd did not answer in time|3: 0 the node did not answer in time")
	})
}

// TestPreviewAgreesWithTheActions moves three VMs to a node that has room for two.
func TestPreviewAgreesWithTheActions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := observedCluster(t)
		defer c.Close()
		var actions []wire.Action
		for _, service := range []string{"vm:a", "vm:b", "vm:c"} {
			if c.Service(1, service).Owner != 1 {
				actions = append(actions, wire.Action{Verb: cluster.Migrate, Service: service, Target: 1})
			}
		}
		previews, err := c.Node(1).Preview(t.Context(), actions)
		if err != nil || len(previews) != 2 || previews[0].Result != cluster.Success || previews[1].Result == cluster.Success {
			t.Fatalf("Preview = %+v, %v; want a success and a refusal", previews, err)
		}
		for i, a := range actions {
			if answer, err := c.Node(1).Act(t.Context(), a); err != nil || answer.Result != previews[i].Result {
				t.Errorf("%s: %+v, %v; the preview said %v", a.Service, answer, err, previews[i].Result)
			}
		}
		for _, refused := range [][]wire.Action{{{Verb: cluster.Relocate, Service: "vm:a"}}, {{Verb: cluster.Lock}}, slices.Repeat(actions, wire.MaxPreview)} {
			if _, err := c.Node(1).Preview(t.Context(), refused); err == nil {
				t.Errorf("Preview accepts %d times %s", len(refused), refused[0].Verb)
			}
		}
	})
}
