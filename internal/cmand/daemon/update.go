package daemon

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"fangnetz/internal/api/server"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/wait"
)

// Update checks a new cluster.conf and distributes it.
func (d *Daemon) Update(ctx context.Context, base, file string, text []byte) (wire.UpdateAnswer, error) {
	var lost []string
	if ownFile := base == "" && filepath.Base(file) == filepath.Base(d.o.Config); ownFile {
		lost = d.takeLostEdit()
	}
	answer, err := d.update(ctx, base, file, text, nil)
	if err == nil && answer.Problem != "" && len(answer.Nodes) == 0 {
		answer = d.afterRace(ctx, answer, text, len(lost) > 0)
	}
	answer.Warnings = append(lost, answer.Warnings...)
	return answer, err
}

// raceTime is how long after an update the push of another host counts as simultaneous.
const raceTime = time.Minute

// afterRace corrects the refusal of an update if another host has just made one. The same file from all hosts counts as
// one update, unless the winner's file has `replaced` an edit on this host.
func (d *Daemon) afterRace(ctx context.Context, refusal wire.UpdateAnswer, text []byte, replaced bool) wire.UpdateAnswer {
	waiting, cancel := context.WithTimeout(ctx, raceTime)
	defer cancel()
	var won activation
	var active, winner string
	for pending := true; pending && waiting.Err() == nil; {
		d.query(waiting, func() {
			m := d.core.Manager()
			pending, won, active, winner = m != nil && m.Update != nil, d.latest, d.core.Text(), d.conf().NodeName(d.latest.from)
		})
		if pending {
			wait.Sleep(waiting, 20*time.Millisecond)
		}
	}
	switch raced := time.Since(won.at) < raceTime && won.from != d.self && refusal.To > won.old; {
	case !raced || refusal.To > won.version:
	case string(conf.Portable(text)) == active && !replaced:
		return wire.UpdateAnswer{From: won.old, To: won.version}
	default:
		refusal.From = won.old
		refusal.Problem = wire.LostRace(won.old, refusal.To, won.version) + "\nAnother file has just been activated from " + winner + "; this one was not applied."
	}
	return refusal
}

// update is Update for a file that may release a VM.
func (d *Daemon) update(ctx context.Context, base, file string, text []byte, release *rgmanager.Release) (wire.UpdateAnswer, error) {
	d.awaitKeyChange(ctx)
	base = cmp.Or(base, conf.ReadMarker(d.o.Config).Base(text))
	text = conf.Portable(text)
	doc, err := conf.Parse(file, text)
	if err != nil {
		return wire.UpdateAnswer{Faults: strings.Split(err.Error(), "\n")}, nil
	}
	v, err := d.validate(ctx, doc, true, release)
	c, _ := doc.Config()
	switch {
	case errors.Is(err, errUnchecked):
		return wire.UpdateAnswer{From: v.active.Version, To: c.Version, Problem: "Nothing was changed: " + errUnchecked.Message + "."}, nil
	case err != nil:
		return wire.UpdateAnswer{}, err
	}
	faults := v.findings
	// Report what the update would do only if the file is a newer version for the same cluster. The manager
	// refuses any other file with the RHCS message.
	follows := c.Name == v.active.Name && c.Version > v.active.Version
	if follows {
		faults = append(faults, v.effects...)
	}
	faults.Sort()
	var errs, warnings []string
	if err := c.Runnable(); err != nil && len(faults.Errors()) == 0 {
		errs = append(errs, file+": "+err.Error())
	}
	for _, f := range faults {
		switch f.Severity {
		case conf.Error, conf.Unpushable:
			errs = append(errs, f.String())
		case conf.Warning:
			warnings = append(warnings, f.String())
		}
	}
	if len(errs) > 0 {
		return wire.UpdateAnswer{To: c.Version, Faults: errs, Warnings: warnings}, nil
	}
	var undone []string
	if follows {
		var problem string
		problem, undone = d.checkBase(ctx, base, doc, v.document)
		if problem != "" {
			return wire.UpdateAnswer{From: v.active.Version, To: c.Version, Problem: problem}, nil
		}
	}
	by := server.Caller(ctx)
	r, err := d.request(ctx, func(id string) rgmanager.Event {
		proposed := rgmanager.Proposed{ID: id, From: d.self, At: now(), By: d.userAtNode(by), Text: string(text), Base: v.active.Version}
		if release != nil {
			return rgmanager.ReleaseProposed{Proposed: proposed, Release: *release}
		}
		return proposed
	})
	answer := wire.UpdateAnswer{From: r.From, To: c.Version, Problem: r.Problem, Warnings: warnings}
	switch {
	case r.Result == cluster.Success || r.Result == cluster.Warning:
		answer.Undone = undone
	case r.Result == cluster.NoQuorum:
		answer.Problem = wire.UpdateNeedsQuorum
	case r.Result == cluster.InvalidOperation:
		answer.Problem = wire.VersionNotGreater(r.From, c.Version)
	case r.Result == cluster.Failure && r.Problem == "":
		answer.Problem = "A member rejected the new configuration, or could not check or store it; nothing was changed."
	}
	names := map[cluster.NodeID]string{}
	for _, n := range c.Nodes {
		names[n.ID] = n.Name
	}
	for _, id := range slices.Sorted(maps.Keys(r.Errors)) {
		answer.Nodes = append(answer.Nodes, wire.NodeProblem{Node: names[id], Problem: r.Errors[id]})
	}
	return answer, err
}

// hostCheckTime is the timeout for those configuration checks that run programs on this host.
const hostCheckTime = 30 * time.Second

// objections returns the reasons why this node refuses to stage a new cluster.conf, that is, to store it for
// activation. A check that times out counts as such a reason.
func (d *Daemon) objections(ctx context.Context, now *conf.Config, text string) []string {
	against, err := d.findObjections(ctx, now, text)
	if err != nil {
		return []string{errUnchecked.Message}
	}
	return against
}

// findObjections returns the reasons why this node cannot apply a configuration while it is running. The
// only error is errUnchecked, which means that the check timed out or was canceled.
func (d *Daemon) findObjections(ctx context.Context, now *conf.Config, text string) (against []string, err error) {
	doc, err := conf.Parse("cluster.conf", []byte(text))
	if err != nil {
		return nil, nil // cannot happen: the text was parsed when the update was proposed
	}
	for _, f := range doc.NeedsFullStop(now) {
		against = append(against, f.Message)
	}
	if len(against) > 0 {
		return against, nil
	}
	ctx, cancel := context.WithTimeout(ctx, hostCheckTime)
	defer cancel()
	against, err = wait.Call(ctx, func(ctx context.Context) ([]string, error) {
		// Discard the result after a timeout, because an interrupted check may mistake a missing answer for a
		// fault.
		return d.o.Objections(ctx, doc), ctx.Err()
	})
	if err != nil {
		return nil, errUnchecked
	}
	return against, nil
}
