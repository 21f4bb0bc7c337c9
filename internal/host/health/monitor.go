// Package health reports to the cluster what this node lacks for running VMs. It checks VM definitions after
// changes, and periodically probes each need. A need is something that VMs depend on, such as a mount, a
// bridge or libvirtd. The package merges the problems that it finds into one report for the daemon, and makes
// no decisions.
package health

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"fangnetz/internal/host/readiness"
	"fangnetz/internal/host/storage"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/netlink"
)

// Cluster is the Monitor's interface to the daemon.
type Cluster interface {
	// ActiveConfig returns the active configuration. It fails only if ctx is canceled or the daemon
	// stops.
	ActiveConfig(ctx context.Context) (*conf.Config, error)
	// SubmitHealth passes a report to the daemon, which multicasts it whenever it differs from the
	// replicated state.
	SubmitHealth(ctx context.Context, report cluster.NodeHealth)
}

// Options are the dependencies of a Monitor.
type Options struct {
	Node        cluster.NodeID
	Cluster     Cluster
	Text        func(context.Context) string                       // returns the active cluster.conf, for the check of <service>s
	Prober      Prober                                             // if nil, no VM is checked
	HostTargets []readiness.Target                                 // needs of the whole node
	Fencing     Fencing                                            // if nil, fence devices are not queried
	Multipaths  func(context.Context) ([]storage.Multipath, error) // may be nil
	Links       func() (netlink.Links, error)                      // may be nil
	Resized     func(ctx context.Context, service string)          // called when a device of a service has a new size; may be nil
	Log         *slog.Logger
}

// firstRoundWait is how long a joining node waits for its first results. A node without results counts as
// healthy, so it could be chosen for a VM whose data is on another node's disk.
const firstRoundWait = 10 * time.Second

// Monitor keeps this node's health report current. Its methods are safe for concurrent use.
type Monitor struct {
	o             Options
	wake          chan struct{}   // signaled when a check is due
	submitting    chan struct{}   // a lock that keeps an older report from overtaking a newer one
	configuring   chan struct{}   // a lock that keeps an older configuration from overtaking a newer one
	firstRound    chan struct{}   // closed when all VMs and their needs have a first result
	firstReplicas context.Context // ends with the first call of SetReplicas
	replicasSet   func()
	lifetime      context.Context
	stop          func()

	mu       sync.Mutex
	conf     *conf.Config
	pinned   []string       // services that only one node may run, so their disks need not be shared
	vms      map[string]*vm // keyed by service name
	needs    map[cluster.Need]*need
	hooks    bool
	cpu      string          // the host's CPU model
	features []string        // its features, from the latest check that had them
	checks   uint64          // number of checks begun so far
	checkAll bool            // all VMs are due for a check
	due      map[string]bool // names of the services that are due for a check
	rivals   map[string][]string
	mounts   map[string]cluster.ServiceFacts
	degraded []string
	replicas []cluster.Replica
	wiring   wiring
	report   cluster.NodeHealth

	stopFenceQuery func()
}

// New returns a Monitor. It starts probing only when Run or a method that needs a result is called.
func New(o Options) *Monitor {
	m := &Monitor{o: o, wake: make(chan struct{}, 1), submitting: make(chan struct{}, 1), firstRound: make(chan struct{}),
		configuring: make(chan struct{}, 1), stopFenceQuery: func() {},
		conf: &conf.Config{}, vms: map[string]*vm{}, needs: map[cluster.Need]*need{}, due: map[string]bool{}}
	m.lifetime, m.stop = context.WithCancel(context.Background())
	m.firstReplicas, m.replicasSet = context.WithCancel(context.Background())
	return m
}

// Run monitors the node until ctx is canceled.
func (m *Monitor) Run(ctx context.Context) {
	defer m.stop()
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { m.runChecks(ctx) })
	if m.o.Fencing != nil {
		wg.Go(func() { m.watchFencing(ctx) })
	}
	if m.o.Multipaths != nil {
		wg.Go(func() { m.watchPaths(ctx) })
	}
	if m.o.Links != nil {
		wg.Go(func() { m.watchLinks(ctx) })
	}
	if m.o.Resized != nil {
		wg.Go(func() { m.watchSizes(ctx) })
	}
	for sleep(ctx, probeInterval, nil) {
		m.recheckWhere(m.failsAlone)
	}
}

// SetRivals sets cluster.NodeHealth.Rivals in the report.
func (m *Monitor) SetRivals(ctx context.Context, rivals map[string][]string) {
	m.update(ctx, func() { m.rivals = rivals })
}

// SetMounts sets the entries of VMs in cluster.NodeHealth.Services.
func (m *Monitor) SetMounts(ctx context.Context, mounts map[string]cluster.ServiceFacts) {
	m.update(ctx, func() { m.mounts = mounts })
}

// AwaitFirst returns when the first results and replicas have been submitted, or after firstRoundWait.
func (m *Monitor) AwaitFirst(ctx context.Context) {
	deadline := time.Now().Add(firstRoundWait)
	if sleep(ctx, firstRoundWait, m.firstRound) {
		sleep(ctx, time.Until(deadline), m.firstReplicas.Done())
	}
}

// update runs a function that modifies the results of probes and checks, and then submits the node's health
// report if it has changed.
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

// sleep waits for a duration or until `wake` is ready. It returns false if ctx is canceled.
func sleep(ctx context.Context, d time.Duration, wake <-chan struct{}) bool {
	select {
	case <-ctx.Done():
	case <-wake:
	case <-time.After(d):
	}
	return ctx.Err() == nil
}
