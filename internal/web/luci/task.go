package luci

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"fangnetz/internal/api/wire"
)

// task is an operation that cmand performs for a user in the background.
type task struct {
	What    string
	Began   time.Time
	Ended   time.Time // zero while the task is in progress
	Failed  bool
	Outcome string   // summary of the result
	Lines   []string // further details
}

const (
	keptTasks = 20 // per session
	maxUnder  = 10 // tasks in progress per session
	// quick is how long a request waits for its task to finish before it redirects.
	quick = 700 * time.Millisecond
)

// outcome is the result of a task.
type outcome struct {
	failed bool
	text   string
	lines  []string
	harmed bool // it has succeeded, but has destroyed a guest
}

// begin starts a task that calls `do` with the user's cmand client. The browser is then redirected to the URL
// `next`.
func (q *request) begin(what, next string, do func(context.Context, *wire.Client) (outcome, error)) error {
	t := &task{What: what, Began: q.site.now()}
	one := q.session
	one.mu.Lock()
	under := 0
	for _, other := range one.tasks {
		if other.Ended.IsZero() {
			under++
		}
	}
	if under >= maxUnder {
		one.mu.Unlock()
		return &wire.Refusal{Code: wire.TooMany, Message: "Too many of your tasks are in progress. Wait for one to finish."}
	}
	if i := slices.IndexFunc(one.tasks, func(t *task) bool { return !t.Ended.IsZero() }); len(one.tasks) >= keptTasks && i >= 0 {
		one.tasks = slices.Delete(one.tasks, i, i+1)
	}
	one.tasks = append(one.tasks, t)
	one.mu.Unlock()

	log := q.site.log.With("user", one.user, "address", one.address, "what", what)
	log.Info("task started")
	ended := make(chan struct{})
	q.site.tasks.Go(func() {
		defer close(ended)
		end, err := do(q.site.ending, one.cmand)
		if err != nil {
			end = outcome{failed: true, text: explain(err)}
		}
		log.Info("task finished", "failed", end.failed, "outcome", end.text)
		one.mu.Lock()
		t.Ended, t.Failed, t.Outcome, t.Lines = q.site.now(), end.failed || end.harmed, end.text, end.lines
		one.mu.Unlock()
		q.site.feed.set(func() {}) // makes the open pages reload
	})
	select {
	case <-ended:
	case <-time.After(quick):
	}
	q.redirect(next)
	return nil
}

// explain returns a message for the user about a failed request to cmand.
func explain(err error) string {
	if refusal, ok := errors.AsType[*wire.Refusal](err); ok {
		return refusal.Message
	}
	return fmt.Sprintf("cmand is not responding: %s", wire.SystemError(err))
}
