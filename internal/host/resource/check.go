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

// Verdict is what a pass of checks found; the sum is rg_test's exit status
// (services, "Status checks").
type Verdict int

const (
	Broken     Verdict = 1 // the group has failed
	Repairable Verdict = 2 // a subtree of its own has
	Expendable Verdict = 4 // with Repairable: one that is to be given up
)

// Report is the result of a pass of checks.
type Report struct {
	Restart []*Place // subtrees that Repair stops and starts
	GiveUp  []*Place // subtrees that Repair stops for good
	Causes  []error  // why; a failed start that Repair has returned is not repeated
	Err     error    // the group has failed: why

	final bool // whatever it lies in
}

// Verdict is 0 when all is well.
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

// Check checks a place and all below it, as far as that is due. Below a failure
// nothing is looked at; what lies beside a subtree that is repaired by itself is.
func (r *Runner) Check(ctx context.Context, p *Place) Report {
	w := r.watch(p)
	switch state := r.Journal.State(p); {
	case state == GivenUp:
		return Report{}
	case w.unrepaired: // whatever its agent says: what is in it may never have been started
		return r.judge(p, w.last)
	case state == Stopped && r.Journal.State(p.Group()) != Stopped, // what it lies in did not start
		state == Failed && !p.checked():
		return r.judge(p, cmp.Or(w.last, errors.New(p.Resource.FullName()+" was never started")))
	}
	err := r.check(ctx, p)
	switch {
	case ctx.Err() != nil: // its agent was killed: that says nothing of the place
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

// judge says what a failure of a place, or of one below it, comes to (services,
// "Independent and non-critical subtrees").
func (r *Runner) judge(p *Place, err error) Report {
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
		return Report{Restart: []*Place{p}, Causes: causes}
	case p.NonCritical:
		return Report{GiveUp: []*Place{p}, Causes: causes}
	}
	w.restarts = nil
	return Report{Err: err, final: true}
}

// checked reports whether the agent of a place ever looks.
func (p *Place) checked() bool {
	return slices.ContainsFunc(p.Resource.Actions, func(a Action) bool { return a.Name == "status" && a.Interval > 0 })
}

// check has the agent of one place look, if that is due; otherwise what it found
// last still holds.
func (r *Runner) check(ctx context.Context, p *Place) error {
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

// watch is what is remembered of a place's checks; only the caller that operates
// its group touches it.
type watch struct {
	ran        map[int]time.Time // by depth; never: it is due
	last       error             // of the last check, or of a start after it
	unrepaired bool              // Repair could not start the subtree: last says why
	failures   past              // that counted as passed
	restarts   past              // of the subtree
}

func (r *Runner) watch(p *Place) *watch {
	r.mu.Lock()
	defer r.mu.Unlock()
	w := r.watches[p.Path()]
	if w == nil {
		w = &watch{ran: map[int]time.Time{}}
		r.watches[p.Path()] = w
	}
	return w
}

// forget drops what is remembered of all places of a group.
func (r *Runner) forget(group *Place) {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.watches, func(place string, _ *watch) bool {
		return place == group.Path() || strings.HasPrefix(place, group.Path()+"/")
	})
}

// begin sets all clocks of a place that has just started.
func (w *watch) begin(actions []Action, now time.Time) {
	w.last, w.unrepaired, w.failures = nil, false, nil
	for _, a := range actions {
		if a.Name == "status" {
			w.ran[a.Depth] = now
		}
	}
}

// due is the deepest check whose interval has passed.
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

// past are the times of something that is counted.
type past []time.Time

// within counts one more, unless there were as many as the limit allows.
func (p *past) within(l Limit, now time.Time) bool {
	*p = slices.DeleteFunc(*p, func(t time.Time) bool { return now.Sub(t) >= l.Within })
	if len(*p) >= l.Times {
		return false
	}
	*p = append(*p, now)
	return true
}
