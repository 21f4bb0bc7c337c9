package corosync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/proc"
)

// Options say where corosync lives.
type Options struct {
	RunDir   string // for corosync.conf and the key: /run/cluster
	StateDir string // where addresses outlive a boot; empty: they do not
	LogFile  string // corosync's: /var/log/cluster/corosync.log
	Corosync string // program: corosync
	Ring     RingConfig
	// NewKey says that no ring has had the key of Ring yet: one node that is heard with
	// another key is a *KeyError, also for a majority.
	NewKey bool
	// ResolveInterval is after how long names that did not resolve are asked for
	// again: 10 s.
	ResolveInterval time.Duration
	// Idle tells that nothing runs on this host that the end of corosync would cost: only
	// then one that an earlier cmand left and that does not answer is ended. Nil: never.
	Idle func() bool `json:"-"`
	// Note gets what is wrong and will be tried again, and that it is so no
	// more; nil: it is not reported. It must not block.
	Note func(text string) `json:"-"`
}

const (
	// noticeTime is after how long a start is noted that still waits.
	noticeTime = 10 * time.Second
	// stopTime is for a corosync to end by itself; then it is killed.
	stopTime = 5 * time.Second
)

func (o Options) conf() string { return filepath.Join(o.RunDir, "corosync.conf") }
func (o Options) key() string  { return filepath.Join(o.RunDir, "authkey") }

// LostError says that corosync ended or stopped answering: the node
// is no longer a member, whatever the other nodes know.
type LostError struct{ Reason string }

func (e *LostError) Error() string { return e.Reason }

// AlreadyRunningError says that this host runs a corosync that cmand has not
// started. There can be one only.
type AlreadyRunningError struct{ PID int }

func (e *AlreadyRunningError) Error() string {
	return fmt.Sprintf("corosync is already running as process %d, and cmand did not start it: stop and disable corosync.service", e.PID)
}

// Corosync is the channel over corosync's closed process groups, with the
// verdict of votequorum. Its methods may be called from several goroutines.
type Corosync struct {
	opts  Options     // Ring is the configuration that corosync was started with
	child *proc.Child // nil when corosync was running already
	lib   *library
	seq   *sequencer // owned by dispatch

	queue        *queue[cluster.Delivery]
	quorumStates *queue[localVerdict] // to be multicast
	left         chan struct{}        // closed when this node's own clean departure was delivered
	ended        chan struct{}        // closed when dispatch has ended; err is set
	err          error
	stop         func() // ends the goroutines and waits for them
	once         sync.Once
	wg           sync.WaitGroup

	silences silences

	resolve    resolver
	reloadLock chan struct{} // held while corosync reads a configuration
	changed    chan struct{} // for retryReloads: something has changed
	newView    chan struct{} // for saveRingIDs

	sendLock  chan struct{} // held while a message is being sent
	queryLock chan struct{} // held while corosync is being asked
	mu        sync.Mutex
	wanted    RingConfig       // of the latest Reload
	applied   RingConfig       // the configuration that corosync was given
	at        Addresses        // and the addresses
	known     Addresses        // of all names, also of those that are left out
	failed    map[string]error // names that did not resolve
	outdated  bool             // corosync was not given the configuration that is wanted
	reported  string           // as Note got it last
	number    uint64           // of the last message of several parts
	outcome   chan outcome     // of that message; nil when none is on its way
}

// Start starts corosync with Options.Ring, or takes over the one that
// an earlier cmand left behind, and joins the channel. The first delivery is
// the View that this node is a member of.
//
// corosync keeps running when this process ends; Stop ends it. One that runs on
// this host with another configuration file is an error, and so are nodes of the
// list that are heard with another key, unless a majority has this one: a *KeyError.
func Start(ctx context.Context, o Options) (*Corosync, error) { return startCorosync(ctx, o, false) }

// startCorosync implements Start. With alone, corosync gets no other node until all names resolve.
func startCorosync(ctx context.Context, o Options, alone bool) (*Corosync, error) {
	o.RunDir = cmp.Or(o.RunDir, "/run/cluster")
	o.LogFile = cmp.Or(o.LogFile, "/var/log/cluster/corosync.log")
	o.Corosync = cmp.Or(o.Corosync, "corosync")
	o.ResolveInterval = cmp.Or(o.ResolveInterval, resolveInterval)

	// corosync reads its file again on a reload, from another folder.
	var err error
	if o.RunDir, err = filepath.Abs(o.RunDir); err != nil {
		return nil, err
	}

	pid, err := o.ownPID()
	if err != nil {
		return nil, err
	}
	o.LogFile = o.logFile(pid != 0)
	c := &Corosync{
		opts:         o,
		queue:        newQueue[cluster.Delivery](),
		quorumStates: newQueue[localVerdict](),
		left:         make(chan struct{}),
		ended:        make(chan struct{}),
		sendLock:     make(chan struct{}, 1),
		queryLock:    make(chan struct{}, 1),
		reloadLock:   make(chan struct{}, 1),
		changed:      make(chan struct{}, 1),
		newView:      make(chan struct{}, 1),
		resolve:      lookup,
		wanted:       o.Ring,
		applied:      o.Ring,
		known:        KnownAddresses(o.RunDir, o.StateDir),
	}
	c.at = c.known
	if err := os.MkdirAll(o.memoryStateDir(), 0o755); err != nil { // testConfig needs it too
		return nil, fmt.Errorf("cannot create a directory for corosync: %v", err)
	}
	if pid == 0 {
		if err := c.prepare(ctx, alone); err != nil {
			return nil, err
		}
		if c.child, err = spawn(o); err != nil {
			return nil, err
		}
	}
	if err := c.enter(ctx); err != nil {
		stopErr := c.stopChild(ctx)
		// A partial node list disrupts the other nodes, and keeps corosync too busy to reload.
		listDisrupts := errors.As(err, new(*SplitRingError)) && c.incomplete() && !alone
		if listDisrupts && !Running(o.RunDir) { // it may have had to be killed
			return startCorosync(ctx, o, true)
		}
		return nil, errors.Join(err, stopErr)
	}
	return c, nil
}

// enter gives begin a bound: libcorosync waits for answers without end, from a corosync
// that hangs and from one that forms no ring.
func (c *Corosync) enter(ctx context.Context) error {
	limit := c.quorumTimeout() + 15*time.Second
	starting, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("timed out after %v", limit))
	defer cancel()
	slow := time.AfterFunc(noticeTime, func() {
		c.opts.note(fmt.Sprintf("waiting for corosync to respond and to form a membership with the reachable nodes (timeout %v)", limit))
	})
	defer slow.Stop()
	starting, abort := context.WithCancelCause(starting)
	defer abort(nil)
	begun := make(chan error, 1)
	go func() { begun <- c.begin(starting, abort) }()
	select {
	case err := <-begun:
		return err
	case <-starting.Done():
	}
	if split, ok := errors.AsType[*SplitRingError](context.Cause(starting)); ok {
		return split
	}
	err := fmt.Errorf("corosync is not responding: %w", context.Cause(starting))
	if c.child == nil && ctx.Err() == nil && c.opts.Idle != nil && c.opts.Idle() {
		ctx, cancel := context.WithTimeout(ctx, stopTime)
		defer cancel()
		err = errors.Join(err, c.Stop(ctx))
	}
	return err
}

// begin connects, joins and serves.
func (c *Corosync) begin(ctx context.Context, abort context.CancelCauseFunc) (err error) {
	if err := c.connect(ctx); err != nil {
		return err
	}
	if c.child == nil {
		c.takeOver(ctx)
	} else {
		err = c.awaitPeers(ctx, abort)
	}
	if err == nil {
		err = c.join(ctx)
	}
	if err == nil {
		err = context.Cause(ctx) // the caller has given up
	}
	if err == nil {
		err = c.serve()
	}
	if err != nil {
		c.lib.close()
	}
	return err
}

// takeOver has a corosync that runs already know what an earlier cmand may
// have died over. An error is only reported: the ring is there, and retryReloads
// tries again.
func (c *Corosync) takeOver(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, takeOverTime)
	defer cancel()
	if err := c.apply(ctx, false); err != nil {
		c.report(err.Error())
	}
}

// connect waits until corosync answers, and makes sure that it is what
// the RingConfig names.
func (c *Corosync) connect(ctx context.Context) error {
	err := retry(ctx, func() (err error) {
		if c.child != nil {
			select {
			case <-c.child.Done():
				return fmt.Errorf("corosync did not start: %s", c.exitReason())
			default:
			}
		}
		c.lib, err = open(c)
		return err
	}, func(err error) bool { return errors.As(err, new(csError)) })
	if _, foreign := c.opts.ownPID(); foreign != nil { // another corosync took the lock before the child did
		if err == nil {
			c.lib.close()
		}
		return foreign
	}
	if err != nil {
		return fmt.Errorf("cannot connect to corosync: %w", err)
	}
	var name string
	err = retry(ctx, func() (err error) { name, err = clusterName(); return err }, retryable)
	switch want := c.opts.Ring; {
	case err != nil:
		err = fmt.Errorf("cannot read the cluster name from corosync: %v", err)
	case name != want.Name:
		err = fmt.Errorf("corosync is in cluster %q, not in %q: stop corosync before you rename the cluster", name, want.Name)
	case c.lib.local != want.Local:
		err = fmt.Errorf("corosync identified this host as node %d instead of %d: check the node names in cluster.conf and their addresses", c.lib.local, want.Local)
	}
	if err != nil {
		c.lib.close()
	}
	return err
}

// awaitPeers waits until a corosync that has just started has found the nodes
// that are there. One that answers, and stays outside this node's ring, is in a
// ring with nodes that this node's list does not have, or does not list this
// node: its cluster.conf is not the cluster's, or large packets are lost on the
// way. Alone with such a file this node might be quorate, and fence a member of
// the true cluster. Where names do not resolve it may be this node's list that is
// short: then this node waits for them, alone and without quorum.
//
// Calls to corosync block while it synchronizes, so a timer enforces the deadline through abort.
func (c *Corosync) awaitPeers(ctx context.Context, abort context.CancelCauseFunc) error {
	set := c.opts.Ring
	if set.transport() != "knet" {
		return nil // the transport does not report reachable nodes
	}
	// knet takes a node for reached after two answers. The rest is for the
	// first packets, which wait for addresses to be found, and for busy hosts.
	t := set.timeouts()
	listen := t.Probe + 2*time.Second
	var split atomic.Pointer[SplitRingError] // by the latest answer of corosync
	deadline := time.AfterFunc(t.Join, func() {
		if err := split.Load(); err != nil && err.Node != "" {
			abort(err)
		}
	})
	defer deadline.Stop()
	for began := time.Now(); ; {
		nodes, err := peerStatuses(set.Nodes)
		missing, outside := 0, ""
		for i, status := range nodes {
			if !status.joined {
				missing++
			}
			if n := set.Nodes[i]; status.reached && !status.joined && n.ID != set.Local {
				outside = n.Name
			}
		}
		if err == nil {
			split.Store(&SplitRingError{outside})
		}
		switch waited := time.Since(began); {
		case retryable(err) && waited <= t.Join: // its ring is being formed
		case err != nil:
			return fmt.Errorf("cannot read the node states from corosync: %w", err)
		case missing == 0:
			return nil
		case outside == "" && waited > listen:
			other := c.otherKey(nodes)
			if other == nil {
				return nil
			}
			if other.Outvoted || c.opts.NewKey || waited > c.quorumTimeout() { // else a majority may still come
				return other
			}
		case waited > t.Join/2 && outside != "" && c.incomplete(): // before the others take steps
			return split.Load()
		case waited > t.Join:
			abort(split.Load())
			return split.Load()
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-c.child.Done():
			return fmt.Errorf("corosync exited: %s", c.exitReason())
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// incomplete tells whether corosync was given fewer nodes than there are.
func (c *Corosync) incomplete() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.applied.locate(c.at).nodes) < len(c.applied.Nodes)
}

// retry calls f until it succeeds or fails for good, at growing intervals.
func retry(ctx context.Context, f func() error, passing func(error) bool) error {
	for wait := time.Millisecond; ; wait = min(2*wait, 50*time.Millisecond) {
		err := f()
		if err == nil || !passing(err) {
			return err
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", context.Cause(ctx), err)
		case <-time.After(wait):
		}
	}
}

// Local is this node.
func (c *Corosync) Local() cluster.NodeID { return c.opts.Ring.Local }

// Deliveries gives what the channel delivers. Its queue is unbounded: a slow
// reader blocks nothing. It is closed when the channel has ended.
func (c *Corosync) Deliveries() <-chan cluster.Delivery { return c.queue.out }

// Err says why Deliveries was closed: nil after Close, else a *LostError.
func (c *Corosync) Err() error {
	select {
	case <-c.ended:
		return c.err
	default:
		return nil
	}
}

// closed is the error of a send after the end.
func (c *Corosync) closed() error {
	if c.err != nil {
		return c.err
	}
	return errClosed
}

// ringConfig is the configuration that corosync was given.
func (c *Corosync) ringConfig() RingConfig {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.applied
}

// Close leaves the channel, so that the others see this node go cleanly, and
// lets corosync run on. It waits for the departure until ctx ends, and for
// the end of all that Start began.
func (c *Corosync) Close(ctx context.Context) error {
	var err error
	c.once.Do(func() {
		err = c.leave(ctx)
		c.stop()
	})
	return err
}

func (c *Corosync) leave(ctx context.Context) error {
	asked := make(chan error, 1)
	go func() { asked <- retry(ctx, c.lib.leave, retryable) }() // corosync answers, or ends
	for {
		select {
		case err := <-asked:
			if err != nil {
				return fmt.Errorf("cannot leave the corosync process group: %w", err)
			}
			asked = nil
		case <-c.left:
			return nil
		case <-c.ended:
			return nil // lost: there is nothing to leave
		case <-ctx.Done():
			return fmt.Errorf("cannot leave the corosync process group: %w", context.Cause(ctx))
		}
	}
}

// Stop ends corosync, after Close. It is killed, and an error says so, when
// it has not ended before ctx does.
func (c *Corosync) Stop(ctx context.Context) error {
	pid, err := c.opts.process().PID()
	if err != nil || pid == 0 {
		return err
	}
	if !proc.HasArgument(pid, c.opts.conf()) {
		return fmt.Errorf("cannot stop corosync: process %d was not started by cmand", pid)
	}
	return c.opts.process().Stop(ctx)
}
