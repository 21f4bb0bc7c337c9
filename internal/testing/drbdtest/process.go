package drbdtest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"fangnetz/internal/host/drbd"
	"fangnetz/internal/host/mirror"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/wait"
)

// commandTime is the duration of drbdadm.
const commandTime = 50 * time.Millisecond

var (
	errEnded       = errors.New("cmand has ended, or its host stands still")
	errStateChange = errors.New("state change failed")
	errFencePeer   = errors.New("the peer is not outdated")
)

// Process is one run of cmand.
type Process struct {
	Keeper *mirror.Keeper
	host   *Host
	ctx    context.Context
	// Kill ends the process, which then changes nothing on its host.
	Kill func()
}

// Start boots the host if it is off, and begins a process for the keeper. The context ends with the process.
func (h *Host) Start(k *mirror.Keeper) (*Process, context.Context) {
	c := &Process{Keeper: k, host: h}
	k.Self = h.ID
	k.System = mirror.System{Devices: c.devices, Admin: c.admin, Outdate: c.outdate, Unwritten: c.unwritten, AddressID: c.addressID,
		FilesStamp: func() string { return "" }, Config: c.config, Settings: c.settings,
		Marks: c.marks, SetMark: c.setMark, Trust: c.trust, SetTrust: c.setTrust, LapsedAt: c.lapsedAt}
	h.pair.do(func() {
		if h.boot == nil {
			h.boot, h.powerOff = context.WithCancel(context.Background())
			h.marks = map[string]*drbd.Mark{}
		}
		h.pair.trace("cmand starts on node %d", h.ID)
		c.ctx, c.Kill = context.WithCancel(h.boot)
	})
	return c, c.ctx
}

// Listen lets DRBD's handler reach the Keeper.
// Call it before the Keeper runs.
func (c *Process) Listen() {
	c.Keeper.Cluster = observer{c.Keeper.Cluster, c.host.pair}
	c.host.pair.do(func() { c.host.process = c })
}

// observer notes which replicas the cluster has excluded. The result of Cluster.Fence excludes nothing; a power cut does.
type observer struct {
	mirror.Cluster
	pair *Pair
}

func (o observer) View(ctx context.Context, peer cluster.NodeID, vms []string) mirror.View {
	v := o.Cluster.View(ctx, peer, vms)
	if v.Peer == mirror.Down && peer != 0 {
		o.pair.do(func() {
			for _, r := range o.pair.Host(peer).replicas {
				r.excluded = true
			}
		})
	}
	return v
}

func (o observer) ListStale(ctx context.Context, peer cluster.NodeID, resource string) error {
	err := o.Cluster.ListStale(ctx, peer, resource)
	if err == nil {
		o.pair.do(func() { o.pair.Host(peer).named(resource).excluded = true })
	}
	return err
}

// step is Process.do for a DRBD command or the change of a file. cmand can be killed just before it, and just after it.
func (c *Process) step(change func() error) error {
	return c.do(func() error {
		if c.crashes() {
			return errEnded
		}
		err := change()
		if c.crashes() {
			return errEnded
		}
		return err
	})
}

func (c *Process) crashes() bool {
	h := c.host
	if h.crashIn == 0 {
		return false
	}
	h.crashIn--
	if h.crashIn > 0 {
		return false
	}
	h.pair.trace("cmand is killed on node %d", h.ID)
	c.Kill()
	go h.crashed()
	return true
}

func (c *Process) do(change func() error) (err error) {
	c.host.pair.do(func() {
		err = errEnded
		if c.ctx.Err() == nil && !c.host.frozen {
			err = change()
		}
	})
	return err
}

// read is Process.do for a call that cannot fail.
func (c *Process) read(look func()) { _ = c.do(func() error { look(); return nil }) }

func (c *Process) at(device string) *replica {
	return c.host.replicas[slices.IndexFunc(c.host.replicas, func(r *replica) bool { return r.path() == device })]
}

func (c *Process) devices(context.Context) (all []drbd.Device, _ error) {
	err := c.do(func() error {
		for _, r := range c.host.replicas {
			if r.up {
				all = append(all, r.device())
			}
		}
		return nil
	})
	return all, err
}

// awaitDisk returns an error if the disk hangs until ctx ends.
func (c *Process) awaitDisk(ctx context.Context) error {
	for {
		hangs := false
		c.read(func() { hangs = c.host.disk == DiskHangs })
		if !hangs {
			return nil
		}
		if err := wait.Sleep(ctx, Tick); err != nil {
			return err
		}
	}
}

func (c *Process) admin(ctx context.Context, args ...string) (string, error) {
	time.Sleep(commandTime)
	if err := c.awaitDisk(ctx); err != nil {
		return "", err
	}
	r := c.host.named(args[len(args)-1])
	if args[0] == "primary" {
		return "", c.promote(r)
	}
	return "", c.step(func() error {
		r.trace("drbdadm %v", args[:len(args)-1])
		return r.admin(args[0], slices.Contains(args, "--allow-two-primaries=yes"))
	})
}

func (r *replica) admin(command string, allowsTwo bool) error {
	if r.host.address == 0 && slices.Contains([]string{"adjust", "net-options", "connect"}, command) {
		return errors.New("IP not found on this host")
	}
	switch command {
	case "new-resource":
	case "new-minor":
		r.create()
	case "attach":
		return r.attach()
	case "adjust":
		return r.adjust()
	case "secondary":
		if r.guest != NoGuest {
			return errStateChange
		}
		r.primary = false
	case "resume-io":
		r.suspended = false
	case "net-options":
		r.allowsTwo = allowsTwo
	case "connect":
		r.allowsTwo, r.standAlone = allowsTwo, false
	case "disconnect":
		if r.connected {
			r.loseConnection()
		}
		r.standAlone = true
	case "down":
		return r.down()
	default:
		return fmt.Errorf("the model has no command %s", command)
	}
	return nil
}

func (r *replica) create() {
	if !r.up {
		r.up, r.standAlone = true, true
	}
}

// adjust stops at the first step that fails, as drbdadm does.
func (r *replica) adjust() error {
	r.create()
	if r.diskless {
		if err := r.attach(); err != nil {
			return err
		}
	}
	r.standAlone, r.allowsTwo = false, false
	return nil
}

func (r *replica) down() error {
	servesPeer := r.reaches() && r.peer.primary && !r.peer.current()
	if r.guest != NoGuest || servesPeer {
		return errStateChange
	}
	r.part()
	r.detach()
	return nil
}

// part ends a working connection in order. A Secondary outdates itself, so that its Primary calls no handler.
func (r *replica) part() {
	if !r.reaches() {
		return
	}
	for _, o := range []*replica{r, r.peer} {
		if o.primary && !o.peer.primary && o.current() && o.peer.current() {
			o.peerOutdated, o.peer.disk = true, drbd.Outdated
			o.diverge()
		}
	}
	r.loseConnection()
	r.peer.loseConnection()
}

func (c *Process) promote(r *replica) error {
	var boot context.Context
	var connections int
	attempt := func() error {
		r.trace("drbdadm primary")
		if r.connected && !r.reaches() && !r.primary { // the state change tests the connection
			r.loseConnection()
		}
		unusable := !r.current() && r.state() != drbd.Consistent && !(r.connected && r.peer.current())
		switch {
		case r.primary:
		case unusable, r.connected && r.peer.primary && !r.allowsTwo:
			return errStateChange
		case !r.connected && !r.peerOutdated:
			boot, connections = c.host.boot, r.connections
			return errFencePeer
		}
		r.primary = true
		if r.current() && !r.connected && !r.suspended {
			r.diverge()
		}
		return nil
	}
	err := c.step(attempt)
	if err == errFencePeer && r.callHandler(boot, connections) {
		return c.step(attempt)
	}
	return err
}

func (c *Process) outdate(ctx context.Context, device string) error {
	if err := c.awaitDisk(ctx); err != nil {
		return err
	}
	return c.step(func() error {
		r := c.at(device)
		if r.primary || r.diskless || r.disk == drbd.Inconsistent {
			return errStateChange
		}
		if !r.connected {
			r.trace("is outdated")
			r.disk = drbd.Outdated
		}
		return nil
	})
}

func (c *Process) unwritten(device string) error {
	return c.do(func() error {
		if c.at(device).guest != NoGuest {
			return errors.New("a guest has the device open")
		}
		return nil
	})
}

func (c *Process) addressID(string) (id int64) {
	c.host.pair.do(func() { id = c.host.address })
	return id
}

func (c *Process) config(context.Context) (all []drbd.Resource, _ error) {
	for minor, r := range c.host.replicas {
		resource := drbd.Resource{Name: r.name, Self: drbd.Host{Volumes: []drbd.Volume{{Number: "0"}}}, Peers: []drbd.Host{{}}}
		resource.Self.Volumes[0].Device.Minor = minor
		c.read(func() {
			if c.host.renamed {
				resource.Self = drbd.Host{}
			}
		})
		all = append(all, resource)
	}
	return all, nil
}

func (c *Process) settings(context.Context) (map[string]drbd.Settings, error) {
	all := map[string]drbd.Settings{}
	c.read(func() {
		for _, r := range c.host.replicas {
			if r.up {
				all[r.name] = drbd.Settings{TwoPrimaries: r.allowsTwo}
			}
		}
	})
	return all, nil
}

func (c *Process) marks() (marks map[string]*drbd.Mark) {
	c.read(func() { marks = maps.Clone(c.host.marks) })
	return marks
}

func (c *Process) setMark(resource string, m *drbd.Mark) error {
	return c.step(func() error {
		delete(c.host.marks, resource)
		if m != nil {
			c.host.marks[resource] = new(*m)
		}
		return nil
	})
}

func (c *Process) trust() (t mirror.Trust) {
	c.read(func() { t = c.host.trust })
	return t
}

func (c *Process) lapsedAt() (at time.Time) {
	c.read(func() { at = c.host.lapsedAt })
	return at
}

// setTrust counts as a step unless it only renews the time, as each reading of DRBD does.
func (c *Process) setTrust(t mirror.Trust) {
	write, old := c.step, c.trust()
	if old.At.IsZero() == t.At.IsZero() && old.Listable == t.Listable {
		write = c.do
	}
	_ = write(func() error { c.host.trust = t; return nil }) // the caller is dead if that fails
}
