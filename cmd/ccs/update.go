package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"fangnetz/internal/admin/backup"
	"fangnetz/internal/admin/setup"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/host/resource"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/atomicfile"
	"fangnetz/internal/sys/wait"
)

// sameMeaning describes a change of the text alone, such as an attribute that is set to its default.
const sameMeaning = "The new value means the same as the old one, so only the text of cluster.conf changes."

// changeObject implements --change.
func (c *command) changeObject(ctx context.Context, object string) error {
	values, err := c.newValues(object)
	if file, given := c.q.asked["file"]; err == nil && given {
		err = c.changeFile(ctx, file, object, values)
	} else if err == nil {
		var l *live
		if l, err = c.openLive(ctx); err == nil {
			err = c.changeLive(ctx, l, object, values)
		}
	}
	if err != nil {
		return fmt.Errorf("cannot change %s: %w", object, err)
	}
	return nil
}

func (c *command) changeLive(ctx context.Context, old *live, object string, values []conf.Attr) error {
	l, changed, err := c.update(ctx, old, func(l *live) ([]byte, error) { return setup.Change(l.text, object, values) }, c.judgeChange)
	if err != nil {
		return err
	}
	c.printIf(!changed, "No change.")
	if trade := l.config.OutageTrade(); trade != "" && trade != old.config.OutageTrade() {
		c.printTrade(trade)
		lease := old.state.Device.ShortLease()
		if object == "quorumd" { // the nodes need some seconds to judge their new witness
			lease = cluster.ShortLease{}
		}
		c.printIf(lease.InForce, "The short lease is active.")
		if lease.Problem != "" && l.config.HasSecondLink() {
			c.println("The short lease is not active: %s.", lease.Problem)
		}
	}
	return nil
}

func (c *command) newValues(object string) (values []conf.Attr, err error) {
	for i, word := range c.q.operands {
		key, value, ok := strings.Cut(word, "=")
		if !ok { // the word may be a password
			return nil, fmt.Errorf("operand %d is not of the form NAME=VALUE", i+1)
		}
		if value != "" && (key == "password" || key == "passwd") { // release 0.5 accepted it
			c.warn("other users can read the %s on this command line; use --password-file", key)
		}
		values = append(values, conf.Attr{Key: key, Value: value})
	}
	if c.q.has("password-file") {
		passwords, err := c.passwords([]string{object})
		if err != nil {
			return nil, err
		}
		values = append(values, conf.Attr{Key: "password", Value: passwords[0]})
	}
	if len(values) == 0 {
		return nil, errors.New("name at least one NAME=VALUE")
	}
	return values, nil
}

func (c *command) changeFile(ctx context.Context, file, object string, values []conf.Attr) error {
	unlock, err := atomicfile.Lock(ctx, file)
	if err != nil {
		return err
	}
	defer unlock()
	text, err := conf.ReadFile(file)
	if err != nil {
		return err
	}
	next, err := setup.Change(text, object, values)
	if err != nil || next == nil {
		c.printIf(err == nil, "No change.")
		return err
	}
	before, err1 := conf.Parse(file, text)
	after, err2 := conf.Parse(file, next)
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	if faults := after.Check().Since(before.Check()).Blocking(); len(faults) > 0 {
		return faults
	}
	if err := c.refuseWarnings(lasting(except(warningsOf(after), warningsOf(before)), next)); err != nil {
		return err
	}
	changes := conf.Diff(before, after)
	for _, change := range changes {
		c.println("%s", change)
	}
	c.printIf(len(changes) == 0, sameMeaning)
	if c.q.has("dry-run") {
		c.println("Nothing was changed.")
		return nil
	}
	return save(file, string(next))
}

// refuseWarnings returns an error for the warnings that a change would add, unless -i accepts them. cmand replaces
// most invalid values with their defaults, so a typing error would otherwise succeed.
func (c *command) refuseWarnings(warnings []string) error {
	if len(warnings) == 0 || c.q.has("ignore") {
		return nil
	}
	return fmt.Errorf("%s; correct that, or add -i to accept it", strings.Join(warnings, "; "))
}

// judge gets an update and the warnings that it adds. It returns the warnings to print, or why the update is refused.
type judge func(ctx context.Context, l *live, next []byte, warnings []string) ([]string, error)

// judgeChange has the members test the fence devices and migration paths that change.
func (c *command) judgeChange(ctx context.Context, l *live, next []byte, warnings []string) ([]string, error) {
	if err := c.refuseWarnings(lasting(warnings, next)); err != nil {
		return nil, err
	}
	tried, err := l.client.TryConfig(ctx, next)
	if err != nil {
		tried.Problems = []string{"cannot test the change: " + wire.SystemError(err)}
	}
	if len(tried.Problems) > 0 && !c.q.has("ignore") {
		return nil, fmt.Errorf("the result would not work; correct that, or add -i to accept it:\n  %s", strings.Join(tried.Problems, "\n  "))
	}
	return slices.Concat(warnings, tried.Problems, tried.Unproven), nil
}

func warningsOf(doc *conf.Document) (list []string) {
	for _, f := range doc.Check() {
		if f.Severity == conf.Warning {
			list = append(list, f.Message)
		}
	}
	return list
}

// lasting returns the warnings about a cluster.conf that are not conf.Fault.Interim.
func lasting(warnings []string, text []byte) []string {
	doc, err := conf.Parse("", text)
	if err != nil {
		return warnings
	}
	faults := doc.Check()
	return slices.DeleteFunc(slices.Clone(warnings), func(message string) bool {
		return slices.ContainsFunc(faults, func(f conf.Fault) bool { return f.Interim && f.Message == message })
	})
}

func except(list, known []string) []string {
	return slices.DeleteFunc(list, func(text string) bool { return slices.Contains(known, text) })
}

// newWarnings is precheck without the warnings that the active configuration has too.
func (l *live) newWarnings(ctx context.Context, next []byte) ([]string, error) {
	warnings, err := l.precheck(ctx, next)
	if err != nil || len(warnings) == 0 {
		return nil, err
	}
	active, err := l.client.Check(ctx, l.text)
	if err != nil {
		return nil, l.unanswered(err)
	}
	var known []string
	for _, f := range active.Findings {
		known = append(known, f.Message)
	}
	return except(warnings, known), nil
}

func (c *command) printIf(condition bool, text string) {
	if condition {
		c.println("%s", text)
	}
}

// maxAttempts limits the attempts of an update that other updates overtake.
const maxAttempts = 20

// update activates an edit of the active configuration, prints its effects, and returns the cluster with the new
// configuration. `edit` returns nil if there is nothing to change. It runs again if another update comes first.
// `judge`, if not nil, can refuse the edit.
func (c *command) update(ctx context.Context, l *live, edit func(*live) ([]byte, error), judge judge) (_ *live, changed bool, err error) {
	for attempt := 1; ; attempt++ {
		next, err := edit(l)
		if err != nil {
			c.namePendingEdit(ctx)
		}
		if err != nil || next == nil {
			return l, false, err
		}
		warnings, err := l.dryRun(ctx, next)
		if err == nil && judge != nil {
			warnings, err = judge(ctx, l, next, warnings)
		}
		for _, change := range l.pendingChanges(ctx) {
			warnings = append(warnings, fmt.Sprintf("the update replaces an edit of %s that was never activated: %s", l.conf, change))
		}
		effects := c.effects(ctx, l.client, l.text, next)
		if err == nil && !c.q.has("dry-run") {
			err = l.activate(ctx, l.config.Version, next)
			if err != nil { // another update may still be in progress
				wait.Sleep(ctx, 500*time.Millisecond+rand.N(time.Second))
			}
		}
		if err == nil {
			l, err = c.updated(l, next, effects, warnings)
			return l, true, err
		}
		newer, again := c.openLive(ctx)
		if again != nil || newer.config.Version == l.config.Version || attempt == maxAttempts {
			return l, false, err
		}
		l = newer
	}
}

// dryRun is newWarnings for an update that is made at once. It also fails if the cluster's state forbids the update.
func (l *live) dryRun(ctx context.Context, next []byte) (warnings []string, err error) {
	if warnings, err = l.newWarnings(ctx, next); err != nil {
		return nil, err
	}
	against, err := l.client.Objections(ctx, next)
	if err != nil {
		return nil, l.unanswered(err)
	}
	if len(against) > 0 {
		return nil, fmt.Errorf("the cluster would refuse the update: %s", strings.Join(against, "; "))
	}
	return warnings, nil
}

// pendingChanges returns the changes in the host's cluster.conf that are not active.
func (l *live) pendingChanges(ctx context.Context) []conf.Change {
	text, err := l.read(ctx)
	edited, err1 := conf.Parse(l.conf, []byte(text))
	active, err2 := conf.Parse("active", l.text)
	if errors.Join(err, err1, err2) != nil {
		return nil
	}
	return conf.Diff(active, edited)
}

func (c *command) updated(l *live, next []byte, effects, warnings []string) (*live, error) {
	for _, line := range effects {
		c.println("%s", line)
	}
	c.printIf(len(effects) == 0, sameMeaning)
	for _, text := range warnings {
		c.warn("%s", text)
	}
	for _, text := range l.advice {
		fmt.Fprintf(c.stderr, "%s: %s\n", conf.Advice, text)
	}
	config, err := backup.Load(next)
	switch {
	case err != nil:
		return l, err
	case c.q.has("dry-run") && c.q.has("ignore") && c.warned:
		c.println("Nothing was changed.")
	case c.q.has("dry-run"):
		c.println("All checks have passed. Nothing was changed.")
	default:
		c.println("Activated version %d.", config.Version)
	}
	return &live{l.shellHost, next, config, l.state, l.votes, nil}, nil
}

// effects describes an update as ccs_tool diff does.
func (c *command) effects(ctx context.Context, cmand *wire.Client, active, next []byte) (lines []string) {
	before, err1 := conf.Parse("active", active)
	after, err2 := conf.Parse(defaultFile, next)
	if err1 != nil || err2 != nil {
		return nil
	}
	agents, _, _ := resource.Known(ctx, c.agents) // without them, a changed service is described in less detail
	forecast, _ := cmand.Forecast(ctx, next)      // the lines say if there is none
	for _, one := range conf.Consequences(resource.Diff(agents, before, after), forecast) {
		lines = append(lines, one.String())
	}
	return lines
}
