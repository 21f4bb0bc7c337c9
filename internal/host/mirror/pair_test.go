package mirror_test

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"fangnetz/internal/host/mirror"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/testing/drbdtest"
)

// pair is two real Keepers around the model of DRBD, without a witness. Its manager starts the guest on any member that
// agrees, and so relies on nothing but the Keepers.
type pair struct {
	*drbdtest.Pair
	config *conf.Config
	ctx    context.Context

	mu          sync.Mutex // of the rest, and of the nodes
	random      *rand.Rand
	nodes       [2]*node
	isolated    *node // it has lost the cluster network and its quorum
	owner       *node // nil while the guest runs nowhere
	crashes     int
	fencing     string // "" while it works, or else the verb of its fault
	busy, moves bool   // an operation is in progress; a migration is wanted
}

type node struct {
	*drbdtest.Host
	pair     *pair
	peer     *node
	cmand    *cmand
	down     bool // the cluster knows that it runs no guest
	losses   int  // a fencing ends if the node returns, or is lost again
	handover cluster.Handover
	replicas []cluster.Replica
}

// cmand is one process. It implements mirror.Cluster.
type cmand struct {
	*drbdtest.Process
	node *node
	ctx  context.Context
}

const guest = "a" // also the name of its resource

var (
	images       = []string{"/dev/drbd0"}
	errNotMember = errors.New("the node is no member")
)

func (p *pair) do(change func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change()
}

func (c *cmand) Inventory(context.Context) (mirror.Inventory, error) {
	return mirror.Inventory{Config: c.node.pair.config, Disks: map[string][]string{guest: images}}, nil
}

func (c *cmand) View(context.Context, cluster.NodeID, []string) mirror.View {
	n, p := c.node, c.node.pair
	p.mu.Lock()
	defer p.mu.Unlock()
	if c.ctx.Err() != nil {
		return mirror.View{Busy: true}
	}
	v := mirror.View{Present: p.isolated != n, Owner: p.owner == n, Busy: p.busy}
	if v.Present && n.peer.down {
		v.Peer = mirror.Down
	} else if n.peer.cmand != nil && p.isolated == nil {
		v.Peer, v.PeerReplicas = mirror.Member, n.peer.replicas
	}
	return v
}

func (c *cmand) Ask(ctx context.Context, _ cluster.NodeID, r mirror.Request) (mirror.Reply, error) {
	const latency = 50 * time.Millisecond
	time.Sleep(latency)
	p := c.node.pair
	p.mu.Lock()
	peer, apart := c.node.peer.cmand, p.isolated != nil
	p.mu.Unlock()
	if peer == nil || apart || c.ctx.Err() != nil {
		return mirror.Reply{}, errNotMember
	}
	limited, cancel := context.WithTimeout(peer.ctx, 15*time.Second)
	defer cancel()
	reply := peer.Keeper.Answer(limited, r)
	time.Sleep(latency)
	p.Trace("node %d answers %s: %+v", peer.node.ID, r.Op, reply)
	return reply, errors.Join(ctx.Err(), peer.ctx.Err())
}

func (c *cmand) ListStale(context.Context, cluster.NodeID, string) error {
	return errors.ErrUnsupported
}

func (c *cmand) Unlist(context.Context, string, cluster.StaleReplica) {}

func (c *cmand) AwaitDown(ctx context.Context, _ cluster.NodeID) error {
	for ctx.Err() == nil && c.View(ctx, 0, nil).Peer != mirror.Down {
		time.Sleep(drbdtest.Tick)
	}
	return ctx.Err()
}

func (c *cmand) Fence(ctx context.Context, _ cluster.NodeID) error {
	p := c.node.pair
	err := errors.Join(p.awaitBMC(ctx), c.ctx.Err())
	p.Trace("node %d fences its peer: %v", c.node.ID, err)
	if err == nil {
		p.do(c.node.peer.fence)
	}
	return err
}

// awaitBMC returns when a fence device has answered, or has failed to.
func (p *pair) awaitBMC(ctx context.Context) error {
	for began := time.Now(); ctx.Err() == nil; time.Sleep(drbdtest.Tick) {
		var fault string
		p.do(func() { fault = p.fencing })
		switch {
		case fault == "fence-fails":
			return errors.New("the fence device has failed")
		case fault == "", fault == "fence-late" && time.Since(began) >= time.Minute:
			return nil
		}
	}
	return ctx.Err()
}

func (c *cmand) Report(_ context.Context, replicas []cluster.Replica) {
	c.node.pair.do(func() { c.node.replicas = replicas })
}

// start boots the host if it is off, and starts its cmand.
func (n *node) start() {
	if n.cmand != nil {
		return
	}
	c := &cmand{node: n}
	c.Process, c.ctx = n.Start(&mirror.Keeper{Cluster: c, Log: slog.New(slog.DiscardHandler), Guest: func(string) (runs bool, h cluster.Handover) {
		n.pair.do(func() { h = n.handover })
		return n.Guest(guest) != drbdtest.NoGuest, h
	}})
	n.cmand, n.down, n.replicas = c, false, nil
	if n.pair.isolated != n {
		n.losses++
	}
	c.Listen()
	go c.Keeper.Run(c.ctx)
}

func (n *node) kill() {
	if n.cmand != nil {
		n.cmand.Kill()
		n.cmand = nil
	}
}

func (n *node) cut() {
	n.kill()
	n.PowerOff()
	n.handover = ""
	if n.pair.isolated == n {
		n.pair.isolated = nil
	}
}

func (n *node) fence() {
	n.cut()
	n.down = true
}

// fenceAfter is the cluster's own fencing of a lost node, which it repeats until that succeeds.
func (n *node) fenceAfter(delay time.Duration) {
	n.losses++
	p, loss := n.pair, n.losses
	go func() {
		time.Sleep(delay)
		for p.awaitBMC(p.ctx) != nil && p.ctx.Err() == nil {
			time.Sleep(5 * time.Second)
		}
		p.do(func() {
			if n.losses == loss {
				n.fence()
			}
		})
	}()
}

// manage starts the guest where it may, and migrates it on request.
func (p *pair) manage() {
	for turn := 0; p.ctx.Err() == nil; turn++ {
		time.Sleep(2 * time.Second)
		p.mu.Lock()
		if o := p.owner; o != nil && o.Guest(guest) == drbdtest.NoGuest && (o.down || o.cmand != nil) {
			p.owner = nil
		}
		var operation func()
		bothMembers := p.nodes[0].cmand != nil && p.nodes[1].cmand != nil
		switch n := p.nodes[turn%2]; {
		case p.isolated != nil: // its fencing is pending
		case p.owner == nil && n.cmand != nil:
			operation, p.owner = n.cmand.startGuest, n
		case p.moves && p.owner != nil && bothMembers && p.owner.MayMigrate(guest):
			operation = p.owner.cmand.migrate
		}
		p.busy, p.moves = operation != nil, false
		p.mu.Unlock()
		if operation != nil {
			operation()
			p.do(func() { p.busy = false })
		}
	}
}

func (c *cmand) startGuest() {
	opened, err := c.Keeper.Promote(c.ctx, guest, images)
	time.Sleep(time.Second)
	if err == nil && c.ctx.Err() == nil {
		err = c.node.SetGuest(guest, drbdtest.Writing)
	}
	opened()
	if err != nil {
		c.node.pair.Trace("node %d cannot start the guest: %v", c.node.ID, err)
		_ = c.Keeper.Demote(c.ctx, guest) // Run tries again
	}
}

// migrate ends the copy that does not continue, as libvirt does.
func (c *cmand) migrate() {
	p, source, target := c.node.pair, c.node, c.node.peer
	err := c.Keeper.Share(c.ctx, guest, images)
	step := func(pause time.Duration, handover cluster.Handover, here, there drbdtest.Guest) {
		if err != nil {
			return
		}
		time.Sleep(pause)
		if c.ctx.Err() != nil || !source.Reaches(guest) || !target.State(guest).Primary {
			err = errors.New("the migration is aborted")
			return
		}
		p.do(func() { source.handover = handover })
		err = errors.Join(source.SetGuest(guest, here), target.SetGuest(guest, there))
	}
	step(time.Second, cluster.HandoverPending, drbdtest.Writing, drbdtest.Paused)
	step(4*time.Second, cluster.HandoverSent, drbdtest.Paused, drbdtest.Writing)
	time.Sleep(time.Second)
	p.do(func() {
		p.Trace("the migration from node %d ends: %v", source.ID, err)
		source.handover = ""
		ended := target
		if err == nil {
			ended, p.owner = source, target
		}
		_ = ended.SetGuest(guest, drbdtest.NoGuest) // a paused guest can always exit
	})
	_ = c.Keeper.Demote(c.ctx, guest) // Run tries again
}

func (p *pair) apply(verb string, id cluster.NodeID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	n := p.nodes[id-1]
	if point, isCrash := crashPoint(verb); isCrash {
		n.Crash(point, func() { p.do(func() { p.crashes++; n.restart() }) })
		return
	}
	switch verb {
	case "fence-fails", "fence-hangs", "fence-late":
		p.fencing = verb
	case "fence-works":
		p.fencing = ""
	case "stop":
		if p.owner != nil && !p.busy {
			_ = p.owner.SetGuest(guest, drbdtest.NoGuest) // a suspended guest stays
		}
	case "cable-out", "cable-in":
		p.Cable(verb == "cable-in")
	case "migrate":
		p.moves = true
	case "cut":
		n.cut()
		n.fenceAfter(5 * time.Second)
	case "isolate":
		p.isolate(n)
	case "rejoin":
		if p.isolated != nil {
			p.isolated.losses++
		}
		p.isolated = nil
	case "up":
		n.start()
	case "restart":
		n.restart()
	case "leave":
		n.leave()
	default:
		p.Fail("unknown event %q", verb)
	}
}

// isolate has a node fenced unless it rejoins first.
func (p *pair) isolate(n *node) {
	if p.isolated != nil || n.cmand == nil || n.peer.cmand == nil {
		return
	}
	p.isolated = n
	n.fenceAfter(time.Duration(5+p.random.IntN(40)) * time.Second)
}

func (n *node) restart() {
	if n.cmand == nil {
		return
	}
	n.kill()
	time.AfterFunc(3*time.Second, func() {
		n.pair.do(func() {
			if n.On() && !n.down {
				n.start()
			}
		})
	})
}

// leave releases pair.mu while the Keeper works.
func (n *node) leave() {
	c := n.cmand
	if c == nil || n.pair.busy || n.State(guest).Suspended || n.SetGuest(guest, drbdtest.NoGuest) != nil {
		return
	}
	n.pair.mu.Unlock()
	_ = c.Keeper.Demote(c.ctx, guest) // a failed demotion does not prevent the departure
	c.Keeper.Leave(c.ctx, false)
	n.pair.mu.Lock()
	n.kill()
	n.down = true
}

// withPair plays a schedule on a healthy pair, and then ends all faults.
func withPair(t *testing.T, seed uint64, schedule string) *pair {
	doc, err := conf.Parse("c", []byte(`<cluster name="c" config_version="1"><clusternodes><clusternode name="n1" nodeid="1"/>`+
		`<clusternode name="n2" nodeid="2"/></clusternodes><rm drbd="manage"><vm name="a"/></rm></cluster>`))
	if err != nil {
		t.Fatal(err)
	}
	config, _ := doc.Config()
	ctx, cancel := context.WithCancel(t.Context())
	p := &pair{Pair: drbdtest.New(ctx, seed, guest), config: config, ctx: ctx, random: rand.New(rand.NewPCG(seed, 2))}
	p.nodes = [2]*node{{Host: p.Host(1), pair: p}, {Host: p.Host(2), pair: p}}
	p.nodes[0].peer, p.nodes[1].peer = p.nodes[1], p.nodes[0]
	go p.manage()
	const repair = "; 60 cable-in 1; 0 fence-works 1; " + mendHosts + "; 0 up 1; 0 up 2; 150 up 1; 0 up 2; 90 up 1"
	play(p.Pair, "0 up 1; 0 up 2; 60 up 1; "+schedule+repair, p.apply)
	wantRepaired(p.Pair, guest)
	cancel()
	p.do(func() { p.nodes[0].fence(); p.nodes[1].fence() })
	time.Sleep(time.Minute) // for the goroutines to end
	return p
}

// TestPair plays faults on two Keepers (I19, I37). The guest never writes on old data, DRBD reports no split brain,
// and the mirror heals when the faults have ended.
func TestPair(t *testing.T) {
	search{
		seeds: 200,
		themes: append(sharedThemes("stop stop leave"),
			theme{verbs: "cable-out cable-out cable-in migrate migrate cut cut up up restart crash leave isolate rejoin address-off address-on"}),
		kept: []string{
			"5 leave 2; 5 cable-out 1; 40 cut 1; 10 up 2", // DRBD still calls the replica of node 2 UpToDate
			"5 cable-out 1; 40 cut 1; 1 cut 2; 10 up 2",
			"5 cable-out 1; 40 cut 1",
			"1 leave 1; 1 address-off 1; 20 address-on 1", // no cmand sees the address go
			"5 cut 2; 40 cut 1; 10 up 2",
			"0 cable-out 1; 30 cut 1; " + bootsWithoutDisk + "; 20 restart 2",
			"0 disk-fails 1; 20 disk-fails 2; 0 stop 1; 10 disk-works 1",                    // the older disk returns first
			"0 cable-out 1; 20 disk-fails 1; 0 disk-fails 2; 0 cable-in 1; 20 disk-works 2", // likewise, beside the running guest
			"0 disk-hangs 1; 0 leave 1; 0 cable-out 1; 40 cable-in 1; 20 disk-works 1",      // node 1 leaves as a Primary, so the handshake fails
			"0 fence-fails 2; 0 disk-hangs 2; 0 cable-out 2; 100 up 1",
			"0 fence-hangs 2; 0 disk-hangs 2; 0 cable-out 2; 100 up 1",
		},
	}.run(t, func(t *testing.T, seed uint64, schedule string) string { return withPair(t, seed, schedule).Failure() })
}
