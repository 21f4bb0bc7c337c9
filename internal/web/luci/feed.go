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
	// patience is how long a page waits for cmand; it is shown all the same.
	patience = time.Second
	// pulse is how often cmand is asked whether it still answers.
	pulse = 5 * time.Second
)

// feed keeps the latest status, by one stream of events for all pages.
type feed struct {
	cmand *wire.Client // as luci's own user, who may look

	mu      sync.Mutex
	latest  wire.Event
	heard   time.Time     // when cmand answered last; zero: never
	err     error         // why it does not answer now
	changed chan struct{} // closed at the next change
	changes uint64        // how many there were
	// protection is nil while cmand gives no report.
	protection *cluster.Protection
	usage      measurement

	usageWanted chan struct{} // holds one while a page waits for new figures
	candidates  suits
	drawn       list
}

func newFeed(c *wire.Client) *feed {
	return &feed{cmand: c, changed: make(chan struct{}), usageWanted: make(chan struct{}, 1)}
}

// run follows cmand until ctx ends.
func (f *feed) run(ctx context.Context) {
	var wg sync.WaitGroup
	wg.Go(func() {
		for ctx.Err() == nil {
			err := f.cmand.Watch(ctx, func(ev wire.Event) error {
				f.set(func() { f.latest, f.heard, f.err = ev, time.Now(), nil })
				return nil
			})
			f.set(func() { f.err = err })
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
	wg.Wait()
}

// check asks for the status, because a cmand that hangs keeps its streams open. The
// age of what it knows comes with it.
func (f *feed) check(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, 2*patience)
	defer cancel()
	st, err := f.cmand.Status(ctx)
	f.mu.Lock()
	defer f.mu.Unlock()
	if err == nil {
		f.latest.Status, f.heard = st, time.Now()
	}
	if (err == nil) != (f.err == nil) {
		f.tell()
	}
	f.err = err
}

func (f *feed) set(change func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change()
	f.tell()
}

// tell wakes all that wait for a change; f.mu is held.
func (f *feed) tell() {
	f.changes++
	close(f.changed)
	f.changed = make(chan struct{})
}

// picture is what a page shows.
type picture struct {
	wire.Event
	heard time.Time
	err   error
	Seen  uint64 // how many changes it has

	Protection *cluster.Protection
	usage      measurement // see withUsage
}

// now is the latest picture, for which it waits a moment when there is none, and
// what is closed when there is a newer one.
func (f *feed) now(ctx context.Context) (picture, <-chan struct{}) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for {
		f.mu.Lock()
		p, changed := picture{Event: f.latest, heard: f.heard, err: f.err, Seen: f.changes, Protection: f.protection}, f.changed
		f.mu.Unlock()
		if !p.heard.IsZero() || p.err != nil || ctx.Err() != nil {
			return p, changed
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}
