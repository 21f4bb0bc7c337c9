package hypervisor

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"fangnetz/internal/sys/ssh"
	"fangnetz/internal/testing/prereq"
)

// TestDeathAfterTheSwitch cuts the SSH connection when the guest has stopped on the source: while the finish call is on
// its way, or its reply. No disk lock keeps the two copies apart.
func TestDeathAfterTheSwitch(t *testing.T) {
	prereq.Long(t)
	h := newHosts(t)
	here, there := h.open(t), h.target(t)
	for _, test := range []struct {
		name string
		cut  moment
		disk bool
	}{
		{"the call is lost", beforeFinish, false},
		{"the reply is lost", afterFinish, false},
		{"the same with image locks", afterFinish, true},
	} {
		t.Run(test.name, func(t *testing.T) {
			g := h.guest(t, fmt.Sprintf("guest%d%v", test.cut, test.disk), 128, 0, false)
			if test.disk {
				disk := h.dir + "/disk.img"
				write(t, disk, strings.Repeat("x", 1<<20))
				g = g.with(`<disk type='file' device='disk'><driver name='qemu' type='raw' cache='none'/><source file='` + disk + `'/><target dev='hda' bus='ide'/></disk>`)
				g.svc.VM.MigrateOptions = "--unsafe" // both hosts see the same file, libvirt cannot know
			}
			if err := here.Start(t.Context(), g.svc, g.definition); err != nil {
				t.Fatal(err)
			}
			g.booted(t)
			mortal := Open(Options{SSH: h.ssh})
			defer mortal.Close()
			mortal.limits.resolve = 5 * time.Second // the target never answers again
			mortal.dial = func(ctx context.Context, to ssh.Destination) (remote, error) {
				r, err := h.ssh.Dial(ctx, to)
				return &dying{remote: r, at: test.cut}, err
			}
			err := mortal.Migrate(t.Context(), g.svc, "target", nil)
			wantOutcome(t, err, Uncertain, "has not confirmed the switchover")
			// With another reason, libvirt would have given the images back to root.
			if m := wantState(t, here, g.svc.Name, "shut off"); m.Reason != "migrated" {
				t.Errorf("here: %+v", m)
			}
			if test.cut == afterFinish {
				wantState(t, there, g.svc.Name, "running")
				g.counts(t) // two copies would repeat numbers
			}
			if err := there.Destroy(t.Context(), g.svc.Name); err != nil {
				t.Error(err)
			}
		})
	}
}

// moment says when in a migration the process dies.
type moment int

const (
	beforeFinish moment = iota + 1
	afterFinish
)

// dying is a connection that ends, with all that runs through it, when
// libvirt's source tells the target that the migration is finished.
type dying struct {
	remote
	at moment

	mu    sync.Mutex
	conns []net.Conn
}

func (d *dying) Dial(network, address string) (net.Conn, error) {
	c, err := d.remote.Dial(network, address)
	if err != nil {
		return nil, err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.conns = append(d.conns, c)
	if strings.HasSuffix(address, "libvirt-sock") {
		return &rpcConn{Conn: c, dying: d}, nil
	}
	return c, nil
}

func (d *dying) die() {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, c := range d.conns {
		c.Close()
	}
	d.remote.Close()
}

// rpcConn is one to the target's libvirtd.
type rpcConn struct {
	net.Conn
	dying *dying
	told  atomic.Bool
}

func (c *rpcConn) Write(p []byte) (int, error) {
	if len(p) >= rpcHeader && message(p).is(rpcFinish) { // the tunnel writes whole messages
		c.told.Store(true)
	}
	if c.told.Load() && c.dying.at == beforeFinish {
		c.dying.die()
		return 0, net.ErrClosed
	}
	return c.Conn.Write(p)
}

func (c *rpcConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if c.told.Load() && n > 40 { // the answer, not a keepalive
		c.dying.die()
		return 0, net.ErrClosed
	}
	return n, err
}
