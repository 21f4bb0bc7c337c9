package daemontest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"fangnetz/internal/admin/simhost"
	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/core/local"
	"fangnetz/internal/model/cluster"
)

// Cluster is a set of real daemons on a fake network and in a fake world.
type Cluster struct {
	t     testing.TB
	dir   string
	boots int
	Net   *Net
	World *World
	mu    sync.Mutex // of nodes: a fence agent powers them off
	nodes map[cluster.NodeID]*Node
	runs  sync.WaitGroup // the daemons, including those that were powered off and are still ending
	// Adjust changes what a daemon works with before it starts; nil: nothing.
	Adjust func(id cluster.NodeID, o *daemon.Options)
	// created is called between daemon.New and Daemon.Run. It may be nil.
	created func(o daemon.Options)
}

// Node is one running daemon.
type Node struct {
	*daemon.Daemon
	cancel context.CancelFunc
	cut    func() // drops all later writes
	ended  chan struct{}
	Err    error // of Run, once it has ended
}

// Ended is closed once Run has returned; Err is its error.
func (n *Node) Ended() <-chan struct{} { return n.ended }

func (n *Node) hasEnded() bool {
	select {
	case <-n.ended:
		return true
	default:
		return false
	}
}

// New returns a cluster where votes nodes make a quorum.
func New(t testing.TB, votes int) *Cluster {
	c := &Cluster{t: t, dir: t.TempDir(), Net: NewNet(votes), nodes: map[cluster.NodeID]*Node{}}
	c.World = NewWorld(t, c.PowerOff)
	t.Cleanup(func() { // runs before the directory is removed, to which an ending daemon still writes
		c.powerOffAll()
		c.runs.Wait()
	})
	return c
}

// ConfigFile is a node's cluster.conf.
func (c *Cluster) ConfigFile(id cluster.NodeID) string {
	return filepath.Join(c.dir, fmt.Sprintf("cluster.conf-%d", id))
}

// Write puts a cluster.conf in place on nodes.
func (c *Cluster) Write(config string, ids ...cluster.NodeID) {
	for _, id := range ids {
		if err := os.WriteFile(c.ConfigFile(id), []byte(config), 0o600); err != nil {
			c.t.Fatal(err)
		}
	}
}

// Start boots daemons.
func (c *Cluster) Start(ids ...cluster.NodeID) {
	for _, id := range ids {
		text, err := os.ReadFile(c.ConfigFile(id))
		if err != nil {
			c.t.Fatal(err)
		}
		state := filepath.Join(c.dir, fmt.Sprint(id))
		if err := os.MkdirAll(state, 0o755); err != nil {
			c.t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(context.Background())
		host, done := c.World.at(id)
		done()
		c.boots++
		n := &Node{cancel: cancel, ended: make(chan struct{})}
		o := inertOptions()
		addEmptyHost(&o, id, filepath.Join(c.dir, fmt.Sprint("root", id)))
		o.Config, o.StateDir = c.ConfigFile(id), state
		o.Self = local.Self{RunID: fmt.Sprint("boot", c.boots), BootID: fmt.Sprint("host", c.World.Boots(id))}
		o.Channel, o.Fencer = c.Net.Join(id), c.World
		o.Hypervisor, o.Services = simhost.Hypervisor{Host: host}, simhost.Agents{Host: host}
		o.Log = slog.New(slog.NewTextHandler(c.logTo(), nil)).With("on", id)
		if c.Adjust != nil {
			c.Adjust(id, &o)
		}
		if n.cut, err = cuttable(&o, filepath.Join(c.dir, fmt.Sprint("boot", c.boots))); err != nil {
			c.t.Fatal(err)
		}
		n.Daemon = daemon.New(o, string(text))
		if c.created != nil {
			c.created(o)
		}
		c.put(id, n)
		c.runs.Go(func() {
			n.Err = n.Run(ctx)
			if errors.Is(n.Err, local.ErrLeft) {
				c.Net.Leave(id, cluster.LeftCleanly)
			}
			close(n.ended) // the next one may join at once
		})
	}
}

// logTo is the test's output when it is verbose.
func (c *Cluster) logTo() io.Writer {
	if testing.Verbose() {
		log := &testLog{out: c.t.Output()}
		c.t.Cleanup(log.discard)
		return log
	}
	return io.Discard
}

// testLog drops the lines that a daemon writes after its test has ended. PowerOff cannot wait
// for the daemon, because the daemon's own fence agent may be the caller.
type testLog struct {
	mu  sync.Mutex
	out io.Writer
}

func (l *testLog) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.out.Write(line)
}

func (l *testLog) discard() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.out = io.Discard
}

// Node returns a running daemon.
func (c *Cluster) Node(id cluster.NodeID) *Node {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.nodes[id]
}

func (c *Cluster) put(id cluster.NodeID, n *Node) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nodes[id] = n
}

// take is Node of one that is running no more.
func (c *Cluster) take(id cluster.NodeID) *Node {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.nodes[id]
	delete(c.nodes, id)
	return n
}

// Kill ends a daemon as SIGKILL does: nothing else on its node is touched.
func (c *Cluster) Kill(id cluster.NodeID) {
	n := c.take(id)
	if n == nil {
		return
	}
	n.cut()
	n.cancel()
	<-n.ended
	c.Net.Leave(id, cluster.ProcessDied)
}

// PowerOff ends a node with all that runs on it. Its daemon writes nothing more.
func (c *Cluster) PowerOff(id cluster.NodeID) {
	n := c.take(id)
	if n != nil {
		n.cut()
	}
	c.World.PowerOff(id)
	if n != nil {
		n.cancel()
	}
	c.Net.Leave(id, cluster.NodeDown)
}

func (c *Cluster) powerOffAll() {
	c.mu.Lock()
	running := slices.Collect(maps.Keys(c.nodes))
	c.mu.Unlock()
	for _, id := range running {
		c.PowerOff(id)
	}
}

// Close ends all daemons, as a bubble of synctest requires.
func (c *Cluster) Close() {
	c.powerOffAll()
	time.Sleep(time.Minute) // whatever is under way ends
	synctest.Wait()
}

// Pass lets time pass and all settle.
func (c *Cluster) Pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// Service returns a service as a node's clustat shows it.
func (c *Cluster) Service(id cluster.NodeID, name string) cluster.Service {
	c.t.Helper()
	st, err := c.Node(id).Status(context.Background())
	if err != nil {
		c.t.Fatal(err)
	}
	for _, s := range st.Services {
		if s.Name == name {
			return s
		}
	}
	c.t.Fatalf("node %d knows no service %s: %+v", id, name, st)
	return cluster.Service{}
}
