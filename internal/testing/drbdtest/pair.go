// Package drbdtest is a model of DRBD 8.4 on two hosts, with protocol C and the policy resource-and-stonith. It follows
// the behaviour that the lab's mirrors have shown, and the source of Linux 6.1 for a lost disk. The model checks I19 and I37:
// a guest never writes on a replica that lacks an acknowledged write, it writes alone only after the other replica is
// excluded, and DRBD never finds a split brain. Run it in a bubble of testing/synctest.
package drbdtest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"fangnetz/internal/host/drbd"
	"fangnetz/internal/model/cluster"
)

const (
	// Tick is the time between two writes of a guest.
	Tick = 500 * time.Millisecond
	// NoticeTime is how long DRBD can need to notice a silent peer.
	NoticeTime = 10 * time.Second
)

// Pair is two hosts and their replication cable. Its methods, and those of its hosts, are safe for concurrent use.
type Pair struct {
	mu          sync.Mutex
	random      *rand.Rand
	began       time.Time
	hosts       [2]*Host
	resources   []string
	cable       bool
	syncTime    time.Duration
	noticesLate bool
	written     map[string]int // the latest acknowledged write, by resource
	generations int
	log         []string
	failure     string
}

// New returns a pair whose hosts are off. The nth resource is /dev/drbdN. The model runs until ctx ends.
func New(ctx context.Context, seed uint64, resources ...string) *Pair {
	p := &Pair{random: rand.New(rand.NewPCG(seed, 1)), began: time.Now(), resources: resources, cable: true, syncTime: 2 * time.Second, written: map[string]int{}}
	for i := range p.hosts {
		p.hosts[i] = &Host{pair: p, ID: cluster.NodeID(i + 1), address: 1}
	}
	a, b := p.hosts[0], p.hosts[1]
	for _, name := range resources {
		here := &replica{name: name, host: a, metadata: metadata{disk: drbd.Consistent}, kernel: kernel{diskless: true}}
		here.peer = &replica{name: name, host: b, peer: here, metadata: here.metadata, kernel: here.kernel}
		a.replicas, b.replicas = append(a.replicas, here), append(b.replicas, here.peer)
	}
	go func() {
		for ; ctx.Err() == nil; time.Sleep(Tick) {
			p.do(p.tick)
		}
	}()
	return p
}

func (p *Pair) do(change func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change()
	for _, r := range p.hosts[0].replicas {
		if r.reaches() {
			r.hear()
			r.peer.hear()
			r.peerDisk = r.peer.state()
		}
		inSync := r.reaches() && r.current() && r.peer.current()
		for _, o := range []*replica{r, r.peer} {
			o.excluded = !inSync && (o.excluded || !o.current())
		}
	}
}

func (p *Pair) tick() {
	for _, r := range p.hosts[0].replicas {
		r.tick()
		r.peer.tick()
		if p.random.IntN(8) == 0 {
			r.shakeHands()
		}
	}
}

// Host returns the host with ID 1 or 2.
func (p *Pair) Host(id cluster.NodeID) *Host { return p.hosts[id-1] }

// Device returns the path of a resource.
func (p *Pair) Device(resource string) string { return p.hosts[0].named(resource).path() }

// Cable plugs the replication cable in, or pulls it.
func (p *Pair) Cable(plugged bool) { p.do(func() { p.cable = plugged }) }

// SetSyncTime sets the duration of later resynchronizations.
func (p *Pair) SetSyncTime(d time.Duration) { p.do(func() { p.syncTime = d }) }

// NoticeLate makes DRBD need all of NoticeTime, in place of a random part.
func (p *Pair) NoticeLate() { p.do(func() { p.noticesLate = true }) }

func (p *Pair) noticeTime() time.Duration {
	const longest = NoticeTime - 2*Tick
	if p.noticesLate {
		return longest
	}
	return time.Duration(p.random.Int64N(int64(longest)))
}

// Written returns the number of acknowledged writes to a resource.
func (p *Pair) Written(resource string) (n int) {
	p.do(func() { n = p.written[resource] })
	return n
}

// Healed reports whether a resource is in sync, and has and allows at most one Primary.
func (p *Pair) Healed(resource string) (healed bool) {
	p.do(func() {
		a, b := p.hosts[0].named(resource), p.hosts[1].named(resource)
		inSync := a.reaches() && a.current() && b.current()
		twoPrimaries := a.allowsTwo || b.allowsTwo || a.primary && b.primary
		healed = inSync && !twoPrimaries
	})
	return healed
}

// Trace adds a line to the log that follows a failure.
func (p *Pair) Trace(format string, args ...any) { p.do(func() { p.trace(format, args...) }) }

func (p *Pair) trace(format string, args ...any) {
	p.log = append(p.log, fmt.Sprintf("%6.1f ", time.Since(p.began).Seconds())+fmt.Sprintf(format, args...))
}

// Fail records a failure, unless there is an earlier one.
func (p *Pair) Fail(format string, args ...any) { p.do(func() { p.fail(format, args...) }) }

func (p *Pair) fail(format string, args ...any) {
	if p.failure == "" {
		p.trace(format, args...)
		p.failure = fmt.Sprintf(format, args...) + "\n" + strings.Join(p.log, "\n")
	}
}

// Failure returns the first failure, followed by the log up to it, or "".
func (p *Pair) Failure() (text string) {
	p.do(func() { text = p.failure })
	return text
}

// Lags reports whether a host's replica lacks an acknowledged write.
func (p *Pair) Lags(id cluster.NodeID, resource string) (lags bool) {
	p.do(func() { lags = p.Host(id).named(resource).last < p.written[resource] })
	return lags
}
