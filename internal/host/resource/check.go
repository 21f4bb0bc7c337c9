package resource

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"
)

// Verdict is a set of flags that summarizes a round of status checks. Its value is the exit status of
// rg_test (docs/dev/rhcs/services.md, "Status checks").
type Verdict int

const (
	Broken     Verdict = 1 // the group has failed
	Repairable Verdict = 2 // an independent subtree has failed
	Expendable Verdict = 4 // set with Repairable: a non-critical subtree is to stay stopped
)

// Report is the result of a round of status checks.
type Report struct {
	Restart []*TreeNode // subtrees that Repair stops and starts
	GiveUp  []*TreeNode // non-critical subtrees that Repair stops and leaves stopped
	Causes  []error     // why the subtrees failed; omits start failures that Repair has already returned
	Err     error       // why the whole group has failed, or nil

	final bool // Err fails the whole group; no enclosing independent subtree may absorb it
}

// Verdict returns the flags for the report, or 0 if nothing has failed.
func (p Report) Verdict() Verdict {
	switch {
	case p.Err != nil:
		return Broken
	case len(p.GiveUp) > 0:
		return Repairable | Expendable
	case len(p.Restart) > 0:
		return Repairable
	}
	return 0
}

// Check runs the status checks that are due for the resource at p and its descendants. The descendants of a
// failed resource are not checked. The siblings of a failed independent subtree are still checked.
func (r *Runner) Check(ctx context.Context, p *TreeNode) Report {
	w := r.watch(p)
	switch state := r.Journal.State(p); {
	case state == GivenUp:
		return Report{}
	case w.unrepaired:
		// Repair could not start this subtree. Report that error without running the agent, because the
		// children may never have been started.
		return r.judge(p, w.last)
	case state == Stopped && r.Journal.State(p.Group()) != Stopped, // an ancestor failed to start
		state == Failed && !p.checked():
		return r.judge(p, cmp.Or(w.last, errors.New(p.Resource.FullName()+" was never started")))
	}
	err := r.check(ctx, p)
	switch {
	case ctx.Err() != nil: // the agent was killed, so its result is meaningless
		return Report{Err: context.Cause(ctx), final: true}
	case err != nil:
		return r.judge(p, err)
	}
	var found Report
	for _, c := range p.Ordered(Up) {
		below := r.Check(ctx, c)
		switch {
		case below.final:
			return below
		case below.Err != nil:
			return r.judge(p, below.Err)
		}
		found.Restart = append(found.Restart, below.Restart...)
		found.GiveUp = append(found.GiveUp, below.GiveUp...)
		found.Causes = append(found.Causes, below.Causes...)
	}
	return found
}

// judge decides how to handle a failure of p or of one of its descendants: restart the subtree, leave it
// stopped, or pass the failure to the parent (docs/dev/rhcs/services.md, "Independent and non-critical subtrees").
func (r *Runner) judge(p *TreeNode, err error) Report {
	if !p.Independent {
		return Report{Err: err}
	}
	w, limited := r.watch(p), p.Restarts.given()
	var causes []error
	if !w.unrepaired {
		causes = []error{err}
	}
	switch {
	case !limited && !p.NonCritical, limited && w.restarts.within(p.Restarts, r.now()):
		return Report{Restart: []*TreeNode{p}, Causes: causes}
	case p.NonCritical:
		return Report{GiveUp: []*TreeNode{p}, Causes: causes}
	}
	w.restarts = nil
	return Report{Err: err, final: true}
}

// checked reports whether the TreeNode has a periodic status check.
func (p *TreeNode) checked() bool {
	return slices.ContainsFunc(p.Resource.Actions, func(a Action) bool { return a.Name == "status" && a.Interval > 0 })
}

// check runs the status action of one TreeNode if it is due. Otherwise it returns the previous result.
func (r *Runner) check(ctx context.Context, p *TreeNode) error {
	w := r.watch(p)
	a, due := w.due(p.Resource.Actions, r.now())
	if !due {
		return w.last
	}
	err := r.run(ctx, p.call(a), Call{})
	if ctx.Err() != nil {
		return err
	}
	w.ran[a.Depth] = r.now()
	if err != nil && p.Failures.given() && w.failures.within(p.Failures, r.now()) {
		err = nil
	}
	if err != nil && p.Resource.can("recover") && r.do(ctx, p, "recover") == nil {
		err = nil
	}
	if w.last = err; err == nil {
		return r.Journal.seen(p)
	}
	return err
}

// watch holds the status check history of one resource in a tree. It needs no lock, because only the caller
// that is operating on the resource's group accesses it.
type watch struct {
	ran        map[int]time.Time // time of the last check, by depth; a depth without an entry is due
	last       error             // result of the last check, or of a later start
	unrepaired bool              // Repair could not start the subtree; last holds the error
	failures   past              // failed checks that were tolerated under __max_failures
	restarts   past              // restarts of the subtree
}

func (r *Runner) watch(p *TreeNode) *watch {
	r.mu.Lock()
	defer r.mu.Unlock()
	w := r.watches[p.Path()]
	if w == nil {
		w = &watch{ran: map[int]time.Time{}}
		r.watches[p.Path()] = w
	}
	return w
}

// forget deletes the check history of all TreeNodes in a group.
func (r *Runner) forget(group *TreeNode) {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.watches, func(path string, _ *watch) bool {
		return path == group.Path() || strings.HasPrefix(path, group.Path()+"/")
	})
}

// begin resets the errors and check timers of a TreeNode that has just started.
func (w *watch) begin(actions []Action, now time.Time) {
	w.last, w.unrepaired, w.failures = nil, false, nil
	for _, a := range actions {
		if a.Name == "status" {
			w.ran[a.Depth] = now
		}
	}
}

// due returns the deepest status check whose interval has elapsed, and reports whether there is one.
func (w *watch) due(actions []Action, now time.Time) (Action, bool) {
	best, found := Action{}, false
	for _, a := range actions {
		last, ran := w.ran[a.Depth]
		if a.Name == "status" && a.Interval > 0 && (!found || a.Depth > best.Depth) &&
			(!ran || now.Sub(last) >= time.Duration(a.Interval)*time.Second) {
			best, found = a, true
		}
	}
	return best, found
}

// past holds the times of the failures or restarts that count toward a Limit.
type past []time.Time

// within records an event and returns true, unless the limit has already been reached.
func (p *past) within(l Limit, now time.Time) bool {
	*p = slices.DeleteFunc(*p, func(t time.Time) bool { return now.Sub(t) >= l.Within })
	if len(*p) >= l.Times {
		return false
	}
	*p = append(*p, now)
	return true
}
