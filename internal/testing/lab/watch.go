package lab

import (
	"cmp"
	"context"
	"errors"
	"os"
	"slices"
	"sync"
	"time"
)

// Seen is a tick with the host and the time at which it was observed.
type Seen struct {
	Tick
	Host string
	At   time.Time
}

// Watch polls a guest's consoles on all hosts.
type Watch struct {
	cancel context.CancelFunc
	done   chan struct{}

	mu   sync.Mutex
	seen []Seen
	err  error
}

// Watch starts recording the guest's ticks on all hosts. Each tick is recorded within 20 ms.
func (l *Lab) Watch(guest string) *Watch {
	ctx, cancel := context.WithCancel(l.ctx)
	w := &Watch{cancel: cancel, done: make(chan struct{})}
	var tails []*tail
	for _, h := range l.Hosts {
		t := &tail{host: h.Name, path: h.consolePath(guest)}
		if info, err := os.Stat(t.path); err == nil {
			t.offset = info.Size()
		}
		tails = append(tails, t)
	}
	go w.run(ctx, tails)
	return w
}

func (w *Watch) run(ctx context.Context, tails []*tail) {
	defer close(w.done)
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for {
		var batch []Seen
		for _, t := range tails {
			ticks, err := t.read()
			if err != nil {
				w.add(nil, err)
				return
			}
			now := time.Now()
			for _, k := range ticks {
				batch = append(batch, Seen{Tick: k, Host: t.host, At: now})
			}
		}
		w.add(batch, nil)
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// add records the ticks from one poll of all consoles, regardless of the order in which they
// were read. Ticks of the last observed boot come before those of a new boot. Ticks of a boot
// that migrated between two polls are sorted by sequence number.
func (w *Watch) add(batch []Seen, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.seen) > 0 {
		begun := func(s Seen) int {
			if s.Boot == w.seen[len(w.seen)-1].Boot {
				return 0
			}
			return 1
		}
		slices.SortStableFunc(batch, func(a, b Seen) int { return cmp.Compare(begun(a), begun(b)) })
	}
	for i, j := 0, 0; i < len(batch); i = j {
		for j = i; j < len(batch) && batch[j].Boot == batch[i].Boot; j++ {
		}
		slices.SortStableFunc(batch[i:j], func(a, b Seen) int { return cmp.Compare(a.Seq, b.Seq) })
	}
	w.seen = append(w.seen, batch...)
	w.err = errors.Join(w.err, err)
}

// Seen returns the ticks recorded so far, in order of arrival.
func (w *Watch) Seen() ([]Seen, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.seen), w.err
}

// Last returns the latest recorded tick, or the zero value if there is none.
func (w *Watch) Last() Seen {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.seen) == 0 {
		return Seen{}
	}
	return w.seen[len(w.seen)-1]
}

// Stop stops the watch and returns all recorded ticks.
func (w *Watch) Stop() ([]Seen, error) {
	w.cancel()
	<-w.done
	return w.Seen()
}

// tail follows a file, which need not exist yet.
type tail struct {
	host, path string
	offset     int64
	rest       string
}

func (t *tail) read() ([]Tick, error) {
	f, err := os.Open(t.path)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil || info.Size() <= t.offset {
		return nil, err
	}
	b := make([]byte, info.Size()-t.offset)
	n, err := f.ReadAt(b, t.offset)
	t.offset += int64(n)
	var ticks []Tick
	ticks, t.rest = parseTicks(t.rest + string(b[:n]))
	return ticks, err
}
