package daemon

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/atomicfile"
	"fangnetz/internal/sys/wait"
)

// historyMode is the mode of the history file. Users who cannot read it get the history through cmand's API.
const historyMode = 0o640

// historySize is how many entries are kept.
const historySize = 2000

// history holds the cluster operations that this node has seen. It keeps them in memory and in a file, with
// one line of JSON per entry. The file is written outside the event loop. Appends are not synced: if a power
// failure loses entries, the other nodes still have them.
type history struct {
	path string
	log  *slog.Logger
	now  func() rgmanager.Time
	more chan struct{} // signaled when there are entries to write

	mu      sync.Mutex
	entries []cluster.Entry                  // entries in chronological order
	unsaved int                              // number of entries at the end that are not in the file yet
	waiting rgmanager.Time                   // when the oldest unsaved entry was added; 0 if there is none
	counted map[cluster.Count]*cluster.Count // totals since cmand started; Number and Seconds are zero in the keys

	saving sync.Mutex // held by history.save
	lines  int        // number of lines in the file
}

// openHistory reads the history file, and skips truncated or unreadable lines. If a line contains a secret,
// as those of an earlier release may, the file is rewritten with the next entry.
func openHistory(path string, secrets *conf.Secrets, log *slog.Logger) *history {
	h := &history{path: path, log: log, now: now, more: make(chan struct{}, 1), counted: map[cluster.Count]*cluster.Count{}}
	text, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		log.Warn("cannot read the history", "err", err)
	}
	bare := false
	for line := range bytes.Lines(text) {
		var e cluster.Entry
		if json.Unmarshal(line, &e) == nil && e.What != "" {
			safe := e.Redacted(secrets.Redact)
			bare = bare || safe.Reason != e.Reason // the reason contains the other texts
			h.entries = append(h.entries, safe)
		}
		h.lines++
	}
	if bare || len(text) > 0 && text[len(text)-1] != '\n' {
		h.lines = 2 * historySize // force a rewrite; appending would keep the secret or extend a truncated line
	}
	h.entries = h.entries[max(0, len(h.entries)-historySize):]
	return h
}

// stale is the age in milliseconds above which history.add corrects the time of an entry.
const stale = 5000

// add records a finished operation, without waiting for the disk. An outdated timestamp is replaced
// with the current time. The manager takes its time from the latest message, and a membership change
// carries no timestamp, so the entry for such a change could otherwise look hours old.
func (h *history) add(e cluster.Entry) {
	if now := h.now(); e.Ended < now-stale {
		if e.Began == e.Ended {
			e.Began = now
		}
		e.Ended = now
	}
	h.mu.Lock()
	h.count(e)
	if h.waiting == 0 {
		h.waiting = h.now()
	}
	h.entries = append(h.entries, e)
	if len(h.entries) >= 2*historySize { // trim rarely, to keep the cost low
		h.entries = slices.Clone(h.entries[len(h.entries)-historySize:])
	}
	h.unsaved++
	h.mu.Unlock()
	wait.Wake(h.more)
}

// count adds an entry to the totals. The caller holds h.mu.
func (h *history) count(e cluster.Entry) {
	of := cluster.Count{What: e.What, Service: e.Service, Result: e.Result}
	if e.What == cluster.EntryFence {
		of.Node = e.To
	}
	c := h.counted[of]
	if c == nil {
		c = new(of)
		h.counted[of] = c
	}
	c.Number++
	c.Seconds += float64(e.Ended-e.Began) / 1000
}

// counts returns the totals, and the age of the oldest unsaved entry in milliseconds.
func (h *history) counts() (all []cluster.Count, behind int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.waiting != 0 {
		behind = max(0, h.now()-h.waiting)
	}
	for _, c := range h.counted {
		all = append(all, *c)
	}
	slices.SortFunc(all, func(a, b cluster.Count) int {
		return cmp.Or(cmp.Compare(a.What, b.What), cmp.Compare(a.Service, b.Service), cmp.Compare(a.Node, b.Node), cmp.Compare(a.Result, b.Result))
	})
	return all, behind
}

// of returns the entries of a service, or all entries if service is empty.
func (h *history) of(service string) []cluster.Entry {
	h.mu.Lock()
	defer h.mu.Unlock()
	entries := h.entries[max(0, len(h.entries)-historySize):]
	if service == "" {
		return slices.Clone(entries)
	}
	var found []cluster.Entry
	for _, e := range entries {
		if e.Service == service {
			found = append(found, e)
		}
	}
	return found
}

// keep writes new entries to the file until ctx is canceled.
func (h *history) keep(ctx context.Context) {
	for ended := false; !ended; {
		select {
		case <-h.more:
		case <-ctx.Done():
			ended = true
		}
		began := h.now()
		if err := h.save(); err != nil {
			h.log.Warn("cannot write the history", "err", err)
			continue
		}
		h.mu.Lock()
		if h.waiting = 0; h.unsaved > 0 {
			h.waiting = began
		}
		h.mu.Unlock()
	}
}

// flush writes the entries that were added after history.keep has ended.
func (h *history) flush() {
	if err := h.save(); err != nil {
		h.log.Warn("cannot write the history", "err", err)
	}
}

// save appends the unsaved entries to the file, or rewrites the file if it has become too long.
func (h *history) save() error {
	h.saving.Lock()
	defer h.saving.Unlock()
	h.mu.Lock()
	all := h.entries[max(0, len(h.entries)-historySize):]
	fresh := slices.Clone(all[max(0, len(all)-h.unsaved):])
	rewrite := h.lines+len(fresh) >= 2*historySize
	if rewrite {
		fresh = slices.Clone(all)
	}
	h.unsaved = 0
	h.mu.Unlock()
	if len(fresh) == 0 {
		return nil
	}
	var b bytes.Buffer
	out := json.NewEncoder(&b)
	out.SetEscapeHTML(false)
	for _, e := range fresh {
		out.Encode(e) // encoding plain values into a buffer cannot fail
	}
	err := h.write(b.Bytes(), rewrite)
	switch {
	case err != nil:
		h.lines = 2 * historySize // the file may have a gap, a truncated line or a secret, so rewrite it next time
	case rewrite:
		h.lines = len(fresh)
	default:
		h.lines += len(fresh)
	}
	return err
}

func (h *history) write(text []byte, rewrite bool) error {
	if err := os.MkdirAll(filepath.Dir(h.path), 0o755); err != nil {
		return err
	}
	if rewrite {
		return atomicfile.WriteFile(h.path, text, historyMode)
	}
	f, err := os.OpenFile(h.path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, historyMode)
	if err != nil {
		return err
	}
	_, err = f.Write(text)
	return errors.Join(err, f.Close())
}

// History returns this node's history of a service, or the whole history if service is empty. No node sees all of a
// failover, so the history of a service also has the cluster's account of its hard stops.
func (d *Daemon) History(_ context.Context, service string) ([]cluster.Entry, error) {
	entries := d.history.of(service)
	for _, stop := range d.hardStops.entries(service) {
		at := slices.IndexFunc(entries, func(e cluster.Entry) bool { return e.Began >= stop.Began })
		if at < 0 {
			at = len(entries)
		}
		entries = slices.Insert(entries, at, stop)
	}
	return entries, nil
}

// Counters returns what this cmand has counted since it started.
func (d *Daemon) Counters(ctx context.Context) (cluster.Counters, error) {
	c := cluster.Counters{Since: d.since.Unix()}
	if !d.query(ctx, func() { c.Decisions, c.DecisionTime = d.decisions, d.deciding.Seconds() }) {
		return c, errStopping
	}
	c.Done, c.HistoryLag = d.history.counts()
	return c, nil
}
