package luci

import (
	"context"
	"sync"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/wait"
)

const (
	// statusTimeout is how long a page waits for cmand before it is rendered without the answer.
	statusTimeout = time.Second
	// pulse is how often luci checks that cmand still responds.
	pulse = 5 * time.Second
)

// feed holds the latest cluster status for all pages. A single event stream from cmand updates it.
type feed struct {
	cmand *wire.Client // connects as luci's own user, which has read-only access

	mu       sync.Mutex
	latest   wire.Event
	received time.Time     // time of cmand's last response; zero if there was none
	err      error         // why cmand is currently unreachable, or nil
	changed  chan struct{} // closed at the next change
	changes  uint64        // number of changes so far
	// protection lists the services that would not survive a node failure. It is nil if cmand gave no report.
	protection *cluster.Protection
	noReport   string // why
	failovers  []failover
	usage      measurement
	noDisplay  map[string]bool // by service; replaced, never modified
	arrivals   arrivals        // replaced, never modified
	stopBegan  time.Time       // time of the last status before the planned stop
	stopping   bool            // a planned stop of the cluster has begun; see feed.followStop
	exited     bool            // the event stream has ended, and cmand has not answered since

	usageWanted    chan struct{} // signaled when a page wants new CPU and memory figures
	displaysWanted chan struct{} // signaled when a page links to the consoles of all VMs
	moved          chan struct{} // signaled when a service may have changed its node
	candidates     suits
	drawn          list
}

func newFeed(c *wire.Client) *feed {
	return &feed{cmand: c, changed: make(chan struct{}), usageWanted: make(chan struct{}, 1), displaysWanted: make(chan struct{}, 1), moved: make(chan struct{}, 1)}
}

// run keeps the feed up to date until ctx is done.
func (f *feed) run(ctx context.Context) {
	var wg sync.WaitGroup
	wg.Go(func() {
		for ctx.Err() == nil {
			err := f.cmand.Watch(ctx, func(ev wire.Event) error {
				f.set(func() { f.store(ev) })
				return nil
			})
			f.set(func() { f.err, f.exited = err, true })
			wait.Sleep(ctx, 2*time.Second)
		}
	})
	wg.Go(func() {
		for wait.Sleep(ctx, pulse); ctx.Err() == nil; wait.Sleep(ctx, pulse) {
			f.check(ctx)
		}
	})
	wg.Go(func() { f.followProtection(ctx) })
	wg.Go(func() { f.followUsage(ctx) })
	wg.Go(func() { f.followDisplays(ctx) })
	wg.Go(func() { f.followArrivals(ctx) })
	wg.Go(func() { f.followFailovers(ctx) })
	wg.Wait()
}

// store stores the latest event. The caller must hold f.mu.
func (f *feed) store(ev wire.Event) {
	if mayHaveMoved(f.latest, ev) {
		wait.Wake(f.moved)
	}
	f.followStop(ev.Status)
	f.latest, f.received, f.err = ev, time.Now(), nil
}

// check polls the status to detect a hung cmand, whose event stream would stay open. The response also updates
// Status.Age.
func (f *feed) check(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, 2*statusTimeout)
	defer cancel()
	st, err := f.cmand.Status(ctx)
	f.mu.Lock()
	defer f.mu.Unlock()
	if (err == nil) != (f.err == nil) {
		f.notify()
	}
	// An answer that arrives after the last event of a cmand is older than that event.
	if outdated := f.latest.Left; err == nil && !outdated {
		f.store(wire.Event{Status: st, Migrations: f.latest.Migrations})
	}
	f.err = err
}

func (f *feed) set(change func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change()
	f.notify()
}

// notify wakes all goroutines that wait for a change. The caller must hold f.mu.
func (f *feed) notify() {
	f.changes++
	close(f.changed)
	f.changed = make(chan struct{})
}

// picture is a snapshot of the cluster state, from which a page is rendered.
type picture struct {
	wire.Event
	received time.Time
	err      error
	Seen     uint64 // value of feed.changes at the time of the snapshot

	Blind            bool // cmand is gone or does not answer, so the status is not the present one
	stopping, exited bool // see the fields of feed
	stopBegan        time.Time
	arrivals         arrivals
	failovers        []failover
	noReport         string
	noDisplay        map[string]bool

	Protection *cluster.Protection
	usage      measurement // CPU and memory use of the nodes; set only by feed.withUsage
}

// now returns the latest status snapshot, and a channel that is closed when there is a newer one. If there is
// no snapshot yet, it waits briefly for one.
func (f *feed) now(ctx context.Context) (picture, <-chan struct{}) {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	for {
		f.mu.Lock()
		p, changed := picture{Event: f.latest, received: f.received, err: f.err, Seen: f.changes, Protection: f.protection,
			stopBegan: f.stopBegan, stopping: f.stopping, exited: f.exited, arrivals: f.arrivals, failovers: f.failovers, noReport: f.noReport, noDisplay: f.noDisplay}, f.changed
		f.mu.Unlock()
		p.Blind = p.Left || !p.responding(time.Now())
		if !p.received.IsZero() || p.err != nil || ctx.Err() != nil {
			return p, changed
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}
