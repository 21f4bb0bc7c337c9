// Package health keeps the cluster informed of what this node lacks for running VMs. It checks
// definitions after changes, probes each need that VMs use, and submits the merged problems.
// It makes no decisions.
package health

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"fangnetz/internal/host/readiness"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// Cluster is what a Monitor needs of the daemon.
type Cluster interface {
	// ActiveConfig returns the active configuration. It fails only if ctx ends or the daemon stops.
	ActiveConfig(ctx context.Context) (*conf.Config, error)
	// SubmitHealth hands over a report, which the daemon multicasts whenever the replicated state differs.
	SubmitHealth(ctx context.Context, report cluster.NodeHealth)
}

// Options are the dependencies of a Monitor.
type Options struct {
	Node        cluster.NodeID
	Cluster     Cluster
	Prober      Prober             // nil: no VM is checked
	HostTargets []readiness.Target // needs of the whole node
	Fencing     Fencing            // nil: fence devices are not queried
	Log         *slog.Logger
}

// firstRoundWait is how long a node that joins waits for its first results. A node without them
// counts as fit, and could attract a VM whose data is on another node's disk.
const firstRoundWait = 10 * time.Second

// Monitor keeps this node's health report current. Its methods are safe for concurrent use.
type Monitor struct {
	o           Options
	wake        chan struct{} // holds one when a check is due
	submitting  chan struct{} // holds one, so that an older report cannot overtake a newer one
	configuring chan struct{} // likewise for configurations
	firstRound  chan struct{} // closed when all VMs and their needs have a first result
	lifetime    context.Context
	stop        func()

	mu       sync.Mutex
	conf     *conf.Config
	pinned   []string       // as in readiness.Request
	vms      map[string]*vm // by service
	needs    map[cluster.Need]*need
	hooks    bool
	checks   uint64          // checks begun so far
	checkAll bool            // all VMs are due
	due      map[string]bool // by service
	report   cluster.NodeHealth

	stopFenceQuery func()
}

// New returns a Monitor that probes nothing before Run or a call that asks for a result.
func New(o Options) *Monitor {
	m := &Monitor{o: o, wake: make(chan struct{}, 1), submitting: make(chan struct{}, 1), firstRound: make(chan struct{}),
		configuring: make(chan struct{}, 1), stopFenceQuery: func() {},
		conf: &conf.Config{}, vms: map[string]*vm{}, needs: map[cluster.Need]*need{}, due: map[string]bool{}}
	m.lifetime, m.stop = context.WithCancel(context.Background())
	return m
}

// Run monitors the node until ctx ends.
func (m *Monitor) Run(ctx context.Context) {
	defer m.stop()
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { m.runChecks(ctx) })
	if m.o.Fencing != nil {
		wg.Go(func() { m.watchFencing(ctx) })
	}
	for sleep(ctx, probeInterval, nil) {
		m.recheckWhere(m.failsAlone)
	}
}

// AwaitFirst returns when the first results have been submitted, or after firstRoundWait.
func (m *Monitor) AwaitFirst(ctx context.Context) { sleep(ctx, firstRoundWait, m.firstRound) }

// update applies a change to the results, and submits the report if it has changed.
func (m *Monitor) update(ctx context.Context, change func()) {
	m.mu.Lock()
	change()
	before, after := m.report, m.merge()
	m.report = after
	m.logChanges(before, after)
	m.mu.Unlock()
	if !before.Equal(after) {
		m.submit(ctx)
	}
}

func (m *Monitor) submit(ctx context.Context) {
	m.submitting <- struct{}{}
	defer func() { <-m.submitting }()
	m.mu.Lock()
	report := m.report
	m.mu.Unlock()
	m.o.Cluster.SubmitHealth(ctx, report)
}

// sleep waits for a duration or until wake is ready. It returns false if ctx has ended.
func sleep(ctx context.Context, d time.Duration, wake <-chan struct{}) bool {
	select {
	case <-ctx.Done():
	case <-wake:
	case <-time.After(d):
	}
	return ctx.Err() == nil
}
