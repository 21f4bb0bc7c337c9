package luci

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"

	"fangnetz/internal/admin/confcheck"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/host/resource"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// draft holds the configuration changes that an administrator has not yet pushed, that is, activated on the
// cluster. Each session has its own draft.
type draft struct {
	base    int      // the active version that the draft is based on
	before  []byte   // text of the base version
	text    []byte   // text with the changes
	notices []string // notices for the user, such as merge conflicts with a newer version
	// failures are the tests that the last push has failed. They apply while the review has the ID failedAs.
	failures []string
	failedAs string
}

// changed reports whether there is something to push.
func (d draft) changed() bool { return !bytes.Equal(d.before, d.text) }

// id identifies the draft's content.
func (d draft) id() string { return fmt.Sprintf("%d-%s", d.base, digest(string(d.text))) }

// configVersion returns a version of the configuration; 0 means the active one. The user must have permission to
// read it.
func (q *request) configVersion(version int) (wire.ConfigText, error) {
	ctx, cancel := context.WithTimeout(q.Context(), 2*statusTimeout)
	defer cancel()
	text, err := q.session.cmand.Config(ctx, version)
	if errors.Is(err, &wire.Refusal{Code: wire.Denied}) {
		return text, problem{http.StatusForbidden, "Only administrators can view the configuration because it contains passwords."}
	}
	if err != nil {
		return text, problem{http.StatusBadGateway, explain(err)}
	}
	return text, nil
}

// draft returns the session's draft, or the active configuration if there are no changes. If another version
// has become active, it merges the changes into that version.
func (q *request) draft() (draft, error) {
	now, err := q.configVersion(0)
	if err != nil {
		return draft{}, err
	}
	q.session.mu.Lock()
	defer q.session.mu.Unlock()
	d := q.session.draft
	switch {
	case !d.changed():
		return draft{base: now.Version, before: now.Text, text: now.Text}, nil
	case d.base == now.Version:
		return d, nil
	case d.activeAs(now):
		q.session.draft = draft{}
		return draft{base: now.Version, before: now.Text, text: now.Text}, nil
	}
	if err := d.merge(d.before, d.text, now.Text); err != nil {
		return draft{}, err
	}
	d.base, d.before = now.Version, now.Text
	d.noteMerge()
	q.session.draft = d
	return d, nil
}

// activeAs reports whether a version is the draft itself. That version is active before its push has returned.
func (d draft) activeAs(now wire.ConfigText) bool {
	doc, err := conf.Parse("cluster.conf", d.text)
	return err == nil && bytes.Equal(doc.WithVersion(now.Version), now.Text)
}

// noteMerge tells the user that the draft has a newer base than the edited text.
func (d *draft) noteMerge() {
	notice := fmt.Sprintf("Version %d was activated while you were editing. Your changes have been merged into it.", d.base)
	if !slices.Contains(d.notices, notice) {
		d.notices = append(d.notices, notice)
	}
}

// merge performs a three-way merge: it applies the differences between `base` and `mine` to `theirs`. The result
// becomes the draft's text, and the conflicts become notices.
func (d *draft) merge(base, mine, theirs []byte) (err error) {
	var three [3]*conf.Editor
	for i, text := range [][]byte{base, mine, theirs} {
		if three[i], err = conf.Edit("cluster.conf", text); err != nil {
			return err
		}
	}
	if bytes.Equal(base, theirs) { // keeps the formatting
		d.text = mine
		return nil
	}
	redact := redactorOf(base, mine, theirs)
	for _, c := range conf.Merge(three[0], three[1], three[2]) {
		d.notices = append(d.notices, "Review this conflict: "+redact(c))
	}
	d.text = three[2].Bytes()
	return nil
}

// keep makes d the session's draft.
func (q *request) keep(d draft) {
	q.session.mu.Lock()
	defer q.session.mu.Unlock()
	q.session.draft = d
}

// review is the summary of a draft that is shown before it is pushed.
type review struct {
	Base, Next int
	Changes    []conf.Change
	Effects    []conf.Consequence // of the changes and of the push itself; only request.reviewed fills it
	Errors     conf.Faults        // faults that block the push
	Warnings   conf.Faults
	Failures   []string // the tests that an earlier push of this draft has failed
	Notices    []string
	Seen       string // identifies the reviewed draft, so that request.push can detect a later change
	text       []byte // the text to push, with its new version number
}

// Changed reports whether there is something to push.
func (r review) Changed() bool { return len(r.Changes) > 0 }

// Pushable reports whether the draft has changes and no errors.
func (r review) Pushable() bool { return len(r.Errors) == 0 && r.Changed() }

// review lists a draft's changes and the errors that are cheap to find, for the draft summary on the
// configuration pages. The method request.reviewed adds the full validation.
func (d draft) review(types resource.Agents) (review, error) {
	r := review{Base: d.base, Next: d.base + 1, Notices: d.notices, Seen: d.id()}
	if !d.changed() {
		return r, nil
	}
	if d.failedAs == r.Seen {
		r.Failures = d.failures
	}
	before, err := conf.Parse("active cluster.conf", d.before)
	if err != nil {
		return r, err
	}
	next, err := conf.Parse("cluster.conf", d.text)
	if err == nil {
		next, err = conf.Parse("cluster.conf", next.WithVersion(r.Next))
	}
	if faults, ok := errors.AsType[conf.Faults](err); ok {
		r.Errors = faults
		return r, nil
	}
	if err != nil {
		return r, err
	}
	r.text = next.Bytes()
	config, faults := next.Config()
	active, old := before.Config()
	for _, c := range resource.Diff(types, before, next) {
		c.Text = active.Secrets.Redact(config.Secrets.Redact(c.Text))
		r.Changes = append(r.Changes, c)
	}
	if len(r.Changes) == 0 {
		text := "formatting changed only"
		if len(faults) != len(old) {
			text = "only entries that the cluster ignores have changed"
		}
		r.Changes = []conf.Change{{Subject: "text", Text: text}}
	}
	r.Errors = append(faults.Since(old), next.Beside(before, nil)...).Blocking()
	for i, f := range r.Errors {
		r.Errors[i].Message = active.Secrets.Redact(config.Secrets.Redact(f.Message))
	}
	return r, nil
}

// reviewed returns the draft and its fully validated review.
func (q *request) reviewed() (d draft, r review, err error) {
	if d, err = q.draft(); err == nil {
		r, err = d.review(q.site.agents.resources(q.Context()))
	}
	if err != nil || r.text == nil {
		return d, r, err
	}
	forecast, _ := q.session.cmand.Forecast(q.Context(), r.text) // the effects say if there is none
	r.Effects = conf.Consequences(r.Changes, forecast)
	faults := confcheck.Remote.Ask(q.Context(), q.session.cmand, "cluster.conf", r.text, false)
	r.Errors = faults.Blocking()
	for _, f := range faults {
		if f.Severity == conf.Warning {
			r.Warnings = append(r.Warnings, f)
		}
	}
	return d, r, nil
}

// push activates the reviewed draft, either on all nodes or on none.
func (q *request) push() error {
	d, r, err := q.reviewed()
	if err != nil {
		return err
	}
	if !r.Pushable() || q.PostFormValue("seen") != r.Seen {
		if r.Changed() && len(r.Errors) == 0 {
			r.Notices = append(r.Notices, "Nothing was pushed because the configuration changed after your review. Review it again.")
		}
		return q.showReview(r)
	}
	if q.outdated(r.EffectsID()) {
		r.Notices = append(r.Notices, effectsChanged)
		return q.showReview(r)
	}
	one, accepted := q.session, len(r.Failures) > 0 && q.PostFormValue("accept") != ""
	return q.begin(fmt.Sprintf("push configuration %d", r.Next), "/configuration", func(ctx context.Context, c *wire.Client) (outcome, error) {
		tried, err := c.TryConfig(ctx, r.text)
		if err != nil {
			return outcome{}, err
		}
		if len(tried.Problems) > 0 && !accepted {
			one.mu.Lock()
			defer one.mu.Unlock()
			one.draft.failures, one.draft.failedAs = tried.Problems, r.Seen
			return outcome{failed: true, text: "refused, because the result would not work. Correct your draft, or review it again to accept that.", lines: tried.Problems}, nil
		}
		answer, err := c.UpdateFrom(ctx, strconv.Itoa(r.Base), "cluster.conf", r.text)
		if err != nil {
			return outcome{}, err
		}
		end := outcome{text: "active on all nodes", lines: slices.Concat(answer.Faults, tried.Problems, tried.Unproven)}
		for _, n := range answer.Nodes {
			end.lines = append(end.lines, n.Node+" rejected the configuration: "+n.Problem)
		}
		if answer.Problem != "" || len(answer.Faults) > 0 {
			end.failed, end.text = true, "refused. The active configuration is unchanged and your draft is kept. "+answer.Problem
			return end, nil
		}
		end.lines = append(end.lines, fmt.Sprintf("To undo this change, roll back to version %d on the Configuration page.", r.Base))
		one.mu.Lock()
		defer one.mu.Unlock()
		if bytes.Equal(one.draft.text, d.text) {
			one.draft = draft{}
		}
		return end, nil
	})
}

// discard throws the draft away.
func (q *request) discard() error {
	q.keep(draft{})
	q.redirect("/configuration")
	return nil
}

// author returns the user who activated a version, or "" if the history does not record it.
func author(past []cluster.Entry, version int) string {
	for _, e := range slices.Backward(past) {
		activated := e.What == cluster.EntryUpdate && (e.Result == cluster.Success || e.Result == cluster.Warning)
		if activated && e.NewVersion() == version {
			return e.By
		}
	}
	return ""
}
