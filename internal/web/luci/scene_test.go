package luci

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"image"
	"image/png"
	"log/slog"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"fangnetz/internal/api/server"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/testing/daemontest"
)

// scene is a cluster in memory, as an administrator may have one.
const scene = `<?xml version="1.0"?>
<cluster name="alpha" config_version="1">
  <totem token="3000"/>
  <fence_daemon post_join_delay="1"/>
  <clusternodes>
    <clusternode name="node1.example.com" nodeid="1"><fence><method name="power"><device name="bmc1"/></method></fence></clusternode>
    <clusternode name="node2.example.com" nodeid="2"><fence><method name="power"><device name="bmc2"/></method></fence></clusternode>
    <clusternode name="node3.example.com" nodeid="3"><fence><method name="power"><device name="bmc3"/></method></fence></clusternode>
  </clusternodes>
  <fencedevices>
    <fencedevice name="bmc1" agent="fence_ipmilan" ipaddr="192.0.2.1" login="fence" passwd="secret-one" lanplus="1"/>
    <fencedevice name="bmc2" agent="fence_ipmilan" ipaddr="192.0.2.2" login="fence" passwd="secret-two" lanplus="1"/>
    <fencedevice name="bmc3" agent="fence_ipmilan" ipaddr="192.0.2.3" login="fence" passwd="secret-three" lanplus="1"/>
  </fencedevices>
  <rm>
    <failoverdomains>
      <failoverdomain name="front" ordered="1">
        <failoverdomainnode name="node1.example.com" priority="1"/>
        <failoverdomainnode name="node2.example.com" priority="2"/>
      </failoverdomain>
      <failoverdomain name="storage" restricted="1">
        <failoverdomainnode name="node2.example.com" priority="1"/>
        <failoverdomainnode name="node3.example.com" priority="1"/>
      </failoverdomain>
    </failoverdomains>
    <resources>
      <ip address="192.0.2.80" monitor_link="1"/>
      <fs name="data" device="/dev/vg0/data" mountpoint="/srv/data" fstype="ext4"/>
    </resources>
    <vm name="web" domain="front" max_restarts="3" restart_expire_time="300"/>
    <vm name="mail" domain="front"/>
    <vm name="wiki"/>
    <vm name="build" autostart="0"/>
    <service name="files" domain="storage" recovery="relocate">
      <fs ref="data">
        <nfsexport name="exports" __independent_subtree="2"/>
      </fs>
      <ip ref="192.0.2.80"/>
    </service>
    <service name="db" domain="storage"/>
  </rm>
</cluster>
`

// inFrontOf starts luci on a cluster's node1, where everybody has that right, and ends both.
func inFrontOf(t testing.TB, c *daemontest.Cluster, permission wire.Permission) *lab {
	t.Helper()
	l, err := server.Listen(filepath.Join(t.TempDir(), "s"))
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var served sync.WaitGroup
	served.Go(func() {
		if err := (&server.Server{Backend: sceneBackend{c.Node(1)}, Permissions: func(uint32, []uint32) wire.Permission { return permission }}).Serve(ctx, l); err != nil {
			t.Error(err)
		}
	})
	path := l.Addr().String()
	s := serveSite(t, newSite(ctx, newFeed(wire.New(path)), slog.New(slog.DiscardHandler),
		func(_ context.Context, user, _, _, _ string) (string, account, error) { return user, dialer(path), nil }))
	t.Cleanup(func() {
		for id := range cluster.NodeID(3) {
			c.PowerOff(id + 1)
		}
		cancel()
		served.Wait()
	})
	return s
}

// sceneBackend adds the interfaces and snapshots that the simulated VMs lack.
type sceneBackend struct{ *daemontest.Node }

func (b sceneBackend) Details(ctx context.Context, service string) (cluster.VMDetails, error) {
	_, err := b.Node.Details(ctx, service)
	return cluster.VMDetails{
		Interfaces: []cluster.VMInterface{{MAC: sceneMAC, Type: "bridge", Source: "br0", Model: "virtio"}},
		Snapshots:  []cluster.VMSnapshot{{Name: "before-upgrade", Created: 1780000000, State: "shutoff", Current: true}}}, err
}

const sceneMAC = "52:54:00:12:34:56"

// playScene starts the scene and luci in front of it, where everybody is root.
func playScene(t *testing.T) (*daemontest.Cluster, *lab) { return playConfig(t, scene) }

// sceneHost gives the nodes and VMs of the scene their sizes, and its fence agents their noise.
type sceneHost struct{ *daemontest.World }

func (sceneHost) HostSize() cluster.Size { return cluster.Size{Memory: 68 << 10, CPUs: 16} }

func (sceneHost) Guests(context.Context) (guests []cluster.Guest, _ error) {
	for name, gib := range map[string]int{"web": 24, "mail": 16, "wiki": 8, "build": 32, "erp": 48} {
		guests = append(guests, cluster.Guest{Name: name, Size: cluster.Size{Memory: cluster.MiB(gib << 10), CPUs: gib / 4}})
	}
	return guests, nil
}

func (sceneHost) MakePersistent(context.Context, conf.Service) (bool, error) { return true, nil }

func (h sceneHost) Fence(ctx context.Context, c *conf.Config, a rgmanager.Fence) ([]cluster.Attempt, error) {
	tried, err := h.World.Fence(ctx, c, a)
	if err != nil {
		tried[0].Error = "exit status 1: WARNING: Parse error: Ignoring option 'x'\nERROR: Connection timed out\n\nERROR: Please use '-h' for usage"
		err = errors.New(tried[0].Error)
	}
	return tried, err
}

// sceneObserver reports 1.5 busy CPUs and 6 GiB for each VM that runs on a node. The width of a
// screenshot is 640 plus the node's ID.
type sceneObserver struct {
	*daemontest.World
	id cluster.NodeID
}

func (o sceneObserver) Usage(context.Context) (cluster.Usage, error) {
	o.Lock()
	defer o.Unlock()
	if o.Host(o.id).Muted() {
		return cluster.Usage{}, errors.New("libvirtd is not responding")
	}
	u := cluster.Usage{Load: cluster.Load{Memory: 2 << 10}, Guests: map[string]cluster.Load{}}
	for service := range o.Host(o.id).Runs {
		if name, isVM := strings.CutPrefix(service, "vm:"); isVM {
			u.Guests[name] = cluster.Load{CPUs: 1.5, Memory: 6 << 10}
			u.CPUs, u.Memory = u.CPUs+1.5, u.Memory+6<<10
		}
	}
	return u, nil
}

func (o sceneObserver) Screenshot(context.Context, string) ([]byte, error) {
	var screen bytes.Buffer
	err := png.Encode(&screen, image.NewGray(image.Rect(0, 0, 640+int(o.id), 400)))
	return screen.Bytes(), err
}

// Addresses reports an address that ends with 100 plus the node's ID.
func (o sceneObserver) Addresses(context.Context, string) (cluster.VMAddresses, error) {
	return cluster.VMAddresses{sceneMAC: {fmt.Sprint("192.0.2.", 100+int(o.id))}}, nil
}

// playConfig is playScene for a variant of the scene.
func playConfig(t *testing.T, config string, adjust ...func(*daemontest.Cluster, cluster.NodeID, *daemon.Options)) (*daemontest.Cluster, *lab) {
	t.Helper()
	c := daemontest.New(t, 2)
	c.Adjust = func(id cluster.NodeID, o *daemon.Options) {
		o.Sizer, o.Fencer, o.Observer = sceneHost{c.World}, sceneHost{c.World}, sceneObserver{c.World, id}
		o.Persister = sceneHost{c.World}
		for _, f := range adjust {
			f(c, id, o)
		}
	}
	for _, name := range []string{"web", "mail", "wiki", "build"} {
		for id := range cluster.NodeID(3) {
			c.World.Define(name, id+1)
		}
	}
	c.Write(config, 1, 2, 3)
	c.Start(1, 2, 3)
	s := inFrontOf(t, c, wire.Configure)
	b := s.as(t, "root")
	waitFor(t, func() bool {
		_, text := b.get("/")
		return strings.Count(text, ">started<") == 5 && strings.Count(text, " GiB</td>") == 4 && strings.Count(text, " of 64 GiB") == 3
	})
	return c, s
}
