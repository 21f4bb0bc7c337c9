package daemon_test

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/daemontest"
)

// fakePipe is a daemon.Pipe inside a bubble.
type fakePipe struct {
	text   chan string
	closed chan struct{}
	limit  time.Time
	shut   func()
}

func (p *fakePipe) Read(b []byte) (int, error) {
	var late <-chan time.Time
	if !p.limit.IsZero() {
		late = time.After(time.Until(p.limit))
	}
	select {
	case text := <-p.text:
		return copy(b, text), nil
	case <-late:
		return 0, os.ErrDeadlineExceeded
	case <-p.closed:
		return 0, io.EOF
	}
}

func (p *fakePipe) Close() error                       { close(p.closed); p.shut(); return nil }
func (p *fakePipe) SetReadDeadline(at time.Time) error { p.limit = at; return nil }
func (p *fakePipe) There() bool                        { return true }

// pipes are those of a cluster.
type pipes struct {
	mu    sync.Mutex
	open  map[cluster.NodeID]*fakePipe
	paths []string
	err   error
}

func (p *pipes) adjust(id cluster.NodeID, o *daemon.Options) {
	o.Override = func(path string) (daemon.Pipe, error) {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.paths = append(p.paths, path)
		if p.err != nil {
			return nil, p.err
		}
		pipe := &fakePipe{text: make(chan string), closed: make(chan struct{}), shut: func() {
			p.mu.Lock()
			defer p.mu.Unlock()
			delete(p.open, id)
		}}
		p.open[id] = pipe
		return pipe, nil
	}
}

func (p *pipes) of() cluster.NodeIDs {
	p.mu.Lock()
	defer p.mu.Unlock()
	var ids cluster.NodeIDs
	for id := range p.open {
		ids = ids.With(id)
	}
	return ids
}

func TestOverrideFollowsTheFencing(t *testing.T) {
	p := &pipes{open: map[cluster.NodeID]*fakePipe{}}
	bubbleWith(t, 3, 2, p.adjust, func(t *testing.T, c *daemontest.Cluster) {
		if ids := p.of(); ids != nil {
			t.Errorf("nobody waits, and %v have a pipe", ids)
		}
		c.World.Break(1, true)
		c.PowerOff(1)
		c.Pass(20 * time.Second)
		if ids := p.of(); !slices.Equal(ids, cluster.NodeIDs{2, 3}) {
			t.Fatalf("node 1 cannot be fenced, and %v have a pipe", ids)
		}
		if p.paths[0] != "/var/run/cluster/fenced_override" {
			t.Errorf("the pipe is %s", p.paths[0])
		}
		p.open[3].text <- "node2\nNODE1\n"
		c.Pass(time.Second)
		if ids := p.of(); ids != nil {
			t.Errorf("nobody waits any more, and %v have a pipe", ids)
		}
		runs(t, c, "a", 2)
		if got := strings.Join(historyOf(t, c, 2, ""), "\n"); !strings.Contains(got, `fence 0-1 Success by "override pipe@node3"`) {
			t.Errorf("the history has\n%s", got)
		}
	})
}

func TestOverrideThatCannotBeMade(t *testing.T) {
	p := &pipes{open: map[cluster.NodeID]*fakePipe{}, err: errors.New("read-only file system")}
	bubbleWith(t, 3, 2, p.adjust, func(t *testing.T, c *daemontest.Cluster) {
		c.World.Break(1, true)
		c.PowerOff(1)
		c.Pass(time.Minute)
		if n := len(p.paths); n < 10 {
			t.Errorf("it was tried %d times in a minute", n)
		}
		if err := c.Node(2).AckFence(t.Context(), "node1"); err != nil {
			t.Error(err)
		}
		c.Pass(time.Second)
		runs(t, c, "a", 2)
		n := fmt.Sprint(len(p.paths))
		c.Pass(time.Minute)
		if got := fmt.Sprint(len(p.paths)); got != n {
			t.Errorf("nobody waits, and it is tried: %s times, before %s", got, n)
		}
	})
}
