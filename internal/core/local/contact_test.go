package local

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/core/replica"
	"fangnetz/internal/model/cluster"
)

// Node 1 of a pair is interrupted, and then finds that node 2 is gone.
func TestResumingNodeNeedsProof(t *testing.T) {
	const long = time.Minute
	type pair struct {
		*rig
		suspended time.Duration
	}
	hang := func(d time.Duration) func(*pair) { return func(p *pair) { p.now = p.now.Add(d) } }
	tick := func(p *pair) { p.step(1, "tick", func(c *Core) []Effect { return c.Tick(p.now) }) }
	for _, tt := range []struct {
		name      string
		interrupt func(*pair)
		waits     bool
	}{
		{"the peer has just failed", hang(3600 * time.Millisecond), false},
		{"cmand pauses for 10 s, and the peer then fails", hang(13600 * time.Millisecond), false},
		{"a long pause has ended before the peer fails", func(p *pair) { hang(long)(p); p.pass(7 * time.Second) }, false},
		{"the host hangs", hang(long), true},
		{"the host is suspended", func(p *pair) { p.suspended = long }, true},
		{"the backlog holds a heartbeat, and an old token delivers another", func(p *pair) {
			hang(replica.HeartbeatInterval)(p)
			tick(p)
			delete(p.cores, 2)
			hang(long)(p)
			p.settle()
			hang(time.Millisecond)(p)
			tick(p)
			p.settle()
		}, true},
		{"corosync hangs, and an old token delivers all heartbeats", func(p *pair) {
			for range long / time.Second {
				hang(time.Second)(p)
				tick(p)
			}
			p.settle()
		}, true},
	} {
		for _, policy := range []string{"wait", "warn"} {
			t.Run(tt.name+"/"+policy, func(t *testing.T) {
				p := &pair{rig: newRig(t, 2, 0)}
				text := strings.Replace(bigConfig(2, 0, 1), "<clusternodes>",
					fmt.Sprintf(`<cman two_node="1" expected_votes="1" stale_state=%q/><totem token="3000"/><clusternodes>`, policy), 1)
				for id := range p.cores {
					self := Self{Node: id, RunID: id.String(), BootID: id.String(), Clock: func(now time.Time) time.Time { return now.Add(p.suspended) }}
					p.cores[id] = NewCore(self, text, replica.NewCodec(), p.now)
				}
				p.view(nil, 1, 2)
				p.pass(time.Minute)
				tt.interrupt(p)
				delete(p.cores, 2)
				p.view(map[cluster.NodeID]cluster.Reason{2: cluster.NodeDown})
				if got, want := !p.cores[1].Manager().Quorate, tt.waits && policy == "wait"; got != want {
					t.Errorf("waits = %v; want %v", got, want)
				}
			})
		}
	}
}
