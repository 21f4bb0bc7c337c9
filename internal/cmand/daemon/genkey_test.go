package daemon_test

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/daemontest"
)

// keyrings are the key files of all nodes, which outlive cmand.
type keyrings struct {
	t    *testing.T
	mu   sync.Mutex
	node map[cluster.NodeID]*keys
	// meet is called before each Store, and may fail, wait or kill; nil: nothing happens.
	meet func(id cluster.NodeID) error
	// reload is called by Reload. If it is nil, Stage fails, and a key is only stored.
	reload func(id cluster.NodeID) error
}

// keys are one node's: what its ring uses, what it keeps, and what waits.
type keys struct {
	used, kept, waits string
	staged, loaded    string   // corosync's files
	revoked           []string // sums
	err               error    // why they cannot be read
}

// keyring is one node's as the daemon sees it.
type keyring struct {
	r  *keyrings
	id cluster.NodeID
}

func (k keyring) on(f func(n *keys)) {
	k.r.mu.Lock()
	defer k.r.mu.Unlock()
	f(k.r.node[k.id])
}

func (k keyring) File() string { return "/etc/cluster/authkey" }
func (k keyring) Store(key []byte) error {
	if k.r.meet != nil {
		if err := k.r.meet(k.id); err != nil {
			return err
		}
	}
	k.on(func(n *keys) { n.waits = string(key) })
	return nil
}
func (k keyring) Drop() error {
	k.on(func(n *keys) { n.waits = "" })
	return nil
}
func (k keyring) Stage(string) error {
	if k.r.reload == nil {
		return errors.New("/run is full")
	}
	k.on(func(n *keys) { n.staged = n.waits })
	return nil
}
func (k keyring) Load(string) error {
	k.on(func(n *keys) { n.loaded = n.staged })
	return nil
}
func (k keyring) Reload(context.Context) error { return k.r.reload(k.id) }
func (k keyring) Keep() (kept bool, err error) {
	k.on(func(n *keys) {
		if kept = n.waits != "" && n.waits == n.used; kept {
			n.kept, n.waits = n.waits, ""
		}
	})
	return kept, nil
}
func (k keyring) Sums() (kept, waits string, err error) {
	sum := func(s string) string {
		if s == "" {
			return ""
		}
		return fmt.Sprintf("%x", sha256.Sum256([]byte(s)))
	}
	k.on(func(n *keys) {
		if err = n.err; err == nil {
			kept, waits = sum(n.kept), sum(n.waits)
		}
	})
	return kept, waits, err
}

// keyed runs a test on three nodes with keys.
func keyed(t *testing.T, test func(t *testing.T, c *daemontest.Cluster, r *keyrings)) {
	t.Helper()
	r := &keyrings{node: map[cluster.NodeID]*keys{1: {used: "old", kept: "old"}, 2: {used: "old", kept: "old"}, 3: {used: "old", kept: "old"}}}
	bubbleWith(t, 3, 2, func(id cluster.NodeID, o *daemon.Options) { o.Keyring = keyring{r, id} },
		func(t *testing.T, c *daemontest.Cluster) {
			r.t = t
			test(t, c, r)
		})
}

// waiting is the key that waits on these nodes, which must be the same; empty:
// none does.
func (r *keyrings) waiting(ids ...cluster.NodeID) string {
	r.t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, id := range ids {
		if r.node[id].waits != r.node[ids[0]].waits {
			r.t.Errorf("on node %d waits %.6q, on node %d %.6q", id, r.node[id].waits, ids[0], r.node[ids[0]].waits)
		}
	}
	return r.node[ids[0]].waits
}

// each does something to all nodes' keys.
func (r *keyrings) each(f func(id cluster.NodeID, n *keys)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for id, n := range r.node {
		f(id, n)
	}
}

// restart is a stop and a start of all nodes, as far as keys go.
func (r *keyrings) restart() {
	r.each(func(_ cluster.NodeID, n *keys) { n.used = n.waits })
}

func TestGenkey(t *testing.T) {
	keyed(t, func(t *testing.T, c *daemontest.Cluster, r *keyrings) {
		a, err := c.Node(2).Genkey(t.Context(), wire.Genkey{})
		if err != nil || regexp.MustCompile(`node\d:`).ReplaceAllString(fmt.Sprint(a), "node1:") != "{/etc/cluster/authkey [node1 node2 node3] [] false node1: /run is full}" {
			t.Errorf("Genkey = %v, %v", a, err)
		}
		first := r.waiting(1, 2, 3)
		if len(first) != 256 {
			t.Errorf("the key has %d bytes; want 256", len(first))
		}
		if _, err := c.Node(3).Genkey(t.Context(), wire.Genkey{}); err != nil {
			t.Errorf("a second one: %v", err)
		}
		second := r.waiting(1, 2, 3)
		if second == first || second == "" {
			t.Error("the second key is the first, or none")
		}
		c.Pass(time.Hour)
		if r.waiting(1, 2, 3) != second {
			t.Error("it does not wait until the ring uses it")
		}
		r.restart()
		c.Pass(time.Minute)
		r.each(func(id cluster.NodeID, n *keys) {
			if n.kept != second || n.waits != "" {
				t.Errorf("node %d keeps %.6q, and %.6q waits", id, n.kept, n.waits)
			}
		})
	})
}

func TestGenkeyWantsAllNodes(t *testing.T) {
	keyed(t, func(t *testing.T, c *daemontest.Cluster, r *keyrings) {
		c.PowerOff(3)
		c.Pass(time.Minute)
		_, err := c.Node(1).Genkey(t.Context(), wire.Genkey{})
		if !errors.Is(err, &wire.Refusal{Code: wire.Busy}) || !strings.Contains(err.Error(), "node3 is not a member") || r.waiting(1, 2, 3) != "" {
			t.Errorf("without node3: %v", err)
		}
		a, err := c.Node(1).Genkey(t.Context(), wire.Genkey{Force: true})
		if err != nil || fmt.Sprint(a.Nodes, a.Away) != "[node1 node2] [node3]" || r.waiting(1, 2) == "" {
			t.Errorf("by force: %v, %v", a, err)
		}
		r.restart()
		c.Pass(time.Minute)
		if r.waiting(1, 2) == "" {
			t.Error("it is kept before node3 had the time to come")
		}
		c.Pass(6 * time.Minute)
		if r.waiting(1, 2) != "" {
			t.Error("it is not kept though the ring uses it")
		}
	})
}

// Store fails on the leader, or on another node: nobody has the key.
func TestGenkeyFails(t *testing.T) {
	for _, node := range []cluster.NodeID{1, 2} {
		keyed(t, func(t *testing.T, c *daemontest.Cluster, r *keyrings) {
			r.meet = func(id cluster.NodeID) error {
				if id == node {
					return errors.New("no space left on device")
				}
				return nil
			}
			_, err := c.Node(1).Genkey(t.Context(), wire.Genkey{})
			if err == nil || !strings.Contains(err.Error(), fmt.Sprintf("nothing was changed: node%d: no space left on device", node)) {
				t.Errorf("Genkey = %v; want it refused for node%d", err, node)
			}
			c.Pass(time.Second)
			if r.waiting(1, 2, 3) != "" {
				t.Error("a refused key waits")
			}
		})
	}
}

// While a node stores the key, a cmand is killed: that of the leader, or another
// one. Then it comes back, and all have the key or none.
func TestGenkeyMeetsTheEndOfACmand(t *testing.T) {
	for _, node := range []cluster.NodeID{1, 2, 3} {
		for _, victim := range []cluster.NodeID{1, 2} {
			t.Run(fmt.Sprintf("node %d stores, node %d dies", node, victim), func(t *testing.T) {
				keyed(t, func(t *testing.T, c *daemontest.Cluster, r *keyrings) {
					killed := make(chan bool)
					once := sync.Once{}
					r.meet = func(id cluster.NodeID) error {
						if id == node {
							once.Do(func() {
								go func() {
									c.Kill(victim)
									close(killed)
								}()
								time.Sleep(time.Second) // it is gone by then
							})
						}
						return nil
					}
					leader := c.Node(1)
					go leader.Genkey(context.Background(), wire.Genkey{})
					c.Pass(3 * time.Second)
					<-killed
					c.Start(victim)
					c.Pass(3 * time.Minute)
					r.waiting(1, 2, 3)
					if _, err := c.Node(3).Genkey(t.Context(), wire.Genkey{}); err != nil || r.waiting(1, 2, 3) == "" {
						t.Errorf("afterwards: %v", err)
					}
				})
			})
		}
	}
}

// A cmand that was away when the others made another key, or gave one up, finds
// out.
func TestGenkeyLeftBehind(t *testing.T) {
	keyed(t, func(t *testing.T, c *daemontest.Cluster, r *keyrings) {
		if _, err := c.Node(1).Genkey(t.Context(), wire.Genkey{}); err != nil {
			t.Fatal(err)
		}
		c.Kill(3)
		c.Start(3)
		c.Pass(time.Minute)
		if r.waiting(1, 2, 3) == "" {
			t.Error("a restart of cmand costs the key")
		}
		c.Kill(3)
		r.each(func(id cluster.NodeID, n *keys) {
			if id != 3 {
				n.err = errors.New("too many open files")
			}
		})
		c.Start(3)
		c.Pass(time.Minute)
		if r.waiting(1, 2, 3) == "" {
			t.Error("a node gives its key up because the others cannot read theirs")
		}
		c.Kill(3)
		c.Pass(time.Second)
		r.each(func(id cluster.NodeID, n *keys) {
			if n.err = nil; id != 3 {
				n.waits = ""
			}
		})
		c.Start(3)
		c.Pass(time.Minute)
		if r.waiting(1, 2, 3) != "" {
			t.Error("a key waits that the others do not have")
		}
	})
}

func TestGenkeyTwoAtATime(t *testing.T) {
	keyed(t, func(t *testing.T, c *daemontest.Cluster, r *keyrings) {
		r.meet = func(cluster.NodeID) error {
			time.Sleep(time.Second) // so that they meet
			return nil
		}
		var wg sync.WaitGroup
		var mu sync.Mutex
		done := 0
		for _, id := range []cluster.NodeID{1, 1, 2, 3} {
			wg.Go(func() {
				if _, err := c.Node(id).Genkey(t.Context(), wire.Genkey{}); err == nil {
					mu.Lock()
					defer mu.Unlock()
					done++
				}
			})
		}
		wg.Wait()
		c.Pass(time.Minute)
		if r.waiting(1, 2, 3) == "" || done != 1 {
			t.Errorf("%d of 4 made a key; want 1", done)
		}
	})
}

// A member whose disk hangs keeps nobody waiting for long, and its key goes
// when the disk is back.
func TestGenkeyOfAMemberThatHangs(t *testing.T) {
	keyed(t, func(t *testing.T, c *daemontest.Cluster, r *keyrings) {
		r.meet = func(id cluster.NodeID) error {
			if id == 3 {
				time.Sleep(10 * time.Minute)
			}
			return nil
		}
		began := time.Now()
		_, err := c.Node(1).Genkey(t.Context(), wire.Genkey{})
		if err == nil || !strings.Contains(err.Error(), "node3: the node did not answer in time") || time.Since(began) > time.Minute {
			t.Errorf("Genkey = %v after %v", err, time.Since(began))
		}
		c.Pass(15 * time.Minute)
		if r.waiting(1, 2, 3) != "" {
			t.Error("a refused key waits")
		}
	})
}
