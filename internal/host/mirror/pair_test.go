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

	mu          sync.Mutex // of the rest, and of the nodes
	random      *rand.Rand
	nodes       [2]*node
	isolated    *node // it has lost the cluster network and its quorum
	owner       *node // nil while the guest runs nowhere
	busy, moves bool  // an operation is in progress; a migration is wanted
}

type node struct {
	*drbdtest.Host
	pair     *pair
	peer     *node
	cmand    *cmand
	downAt   time.Time // when the cluster counts it as down; zero while it may run guests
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

func (n *node) isDown() bool { return !n.downAt.IsZero() && time.Now().After(n.downAt) }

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
	if v.Present && n.peer.isDown() {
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

func (c *cmand) Fence(context.Context, cluster.NodeID) error {
	if c.ctx.Err() != nil {
		return errNotMember
	}
	c.node.pair.do(func() { c.node.peer.cut(0) })
	return nil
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
	n.cmand, n.downAt, n.replicas = c, time.Time{}, nil
	c.Listen()
	go c.Keeper.Run(c.ctx)
}

func (n *node) kill() {
	if n.cmand != nil {
		n.cmand.Kill()
		n.cmand = nil
	}
}

func (n *node) cut(fencing time.Duration) {
	n.kill()
	n.PowerOff()
	n.handover = ""
	if n.pair.isolated == n {
		n.pair.isolated = nil
	}
	if n.downAt.IsZero() {
		n.downAt = time.Now().Add(fencing)
	}
}

// manage starts the guest where it may, and migrates it on request.
func (p *pair) manage(ctx context.Context) {
	for turn := 0; ctx.Err() == nil; turn++ {
		time.Sleep(2 * time.Second)
		p.mu.Lock()
		if o := p.owner; o != nil && o.Guest(guest) == drbdtest.NoGuest && (o.isDown() || o.cmand != nil) {
			p.owner = nil
		}
		var operation func()
		bothMembers := p.nodes[0].cmand != nil && p.nodes[1].cmand != nil
		switch n := p.nodes[turn%2]; {
		case p.isolated != nil: // its fencing is pending
		case p.owner == nil && n.cmand != nil:
			operation, p.owner = n.cmand.startGuest, n
		case p.moves && p.owner != nil && bothMembers && p.owner.State(guest).InSync():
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
	switch verb {
	case "cable-out", "cable-in":
		p.Cable(verb == "cable-in")
	case "migrate":
		p.moves = true
	case "cut":
		n.cut(5 * time.Second)
	case "isolate":
		p.isolate(n)
	case "rejoin":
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
	time.AfterFunc(time.Duration(5+p.random.IntN(40))*time.Second, func() {
		p.do(func() {
			if p.isolated == n {
				n.cut(0)
			}
		})
	})
}

func (n *node) restart() {
	if n.cmand == nil {
		return
	}
	n.kill()
	time.AfterFunc(3*time.Second, func() {
		n.pair.do(func() {
			if n.On() && n.downAt.IsZero() {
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
	n.downAt = time.Now()
}

// TestPair plays faults on two Keepers (I19, I37). The guest never writes on old data, DRBD reports no split brain,
// and the mirror heals without an administrator.
func TestPair(t *testing.T) {
	doc, err := conf.Parse("c", []byte(`<cluster name="c" config_version="1"><clusternodes><clusternode name="n1" nodeid="1"/>`+
		`<clusternode name="n2" nodeid="2"/></clusternodes><rm drbd="manage"><vm name="a"/></rm></cluster>`))
	if err != nil {
		t.Fatal(err)
	}
	config, _ := doc.Config()
	search{
		seeds: 200,
		verbs: "cable-out cable-out cable-in migrate migrate cut cut up up restart leave isolate rejoin address-off address-on",
		kept: []string{
			"5 leave 2; 5 cable-out 1; 40 cut 1; 10 up 2", // DRBD still calls the replica of node 2 UpToDate
			"5 cable-out 1; 40 cut 1; 1 cut 2; 10 up 2",
			"5 cable-out 1; 40 cut 1",
			"1 leave 1; 1 address-off 1; 20 address-on 1", // no cmand sees the address go
			"5 cut 2; 40 cut 1; 10 up 2",
		},
	}.run(t, func(t *testing.T, seed uint64, schedule string) string {
		ctx, cancel := context.WithCancel(t.Context())
		p := &pair{Pair: drbdtest.New(ctx, seed, guest), config: config, random: rand.New(rand.NewPCG(seed, 2))}
		p.nodes = [2]*node{{Host: p.Host(1), pair: p}, {Host: p.Host(2), pair: p}}
		p.nodes[0].peer, p.nodes[1].peer = p.nodes[1], p.nodes[0]
		go p.manage(ctx)
		play(p.Pair, "0 up 1; 0 up 2; 60 up 1; "+schedule+"; 60 cable-in 1; 0 address-on 1; 0 address-on 2; 0 up 1; 0 up 2; 150 up 1; 0 up 2; 90 up 1", p.apply)
		wantRepaired(p.Pair, guest)
		cancel()
		p.do(func() { p.nodes[0].cut(0); p.nodes[1].cut(0) })
		time.Sleep(time.Minute) // for the goroutines to end
		return p.Failure()
	})
}
