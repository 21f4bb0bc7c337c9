package daemon

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// A higher config_version does not show that a text has the earlier updates. An update therefore names its base:
//
//	An update whose base is not the active version is refused.
//
// A text without a known base may be a stale copy, or may restore a value on purpose. It is refused only if the kept
// version that it resembles most is an earlier one, and it would stop a running service. The path
// proves nothing, because all administrators use /etc/cluster/cluster.conf.

// checkBase returns why an update is refused, or else the changes that it undoes. `base` is as in wire.Client.UpdateFrom.
func (d *Daemon) checkBase(ctx context.Context, base string, next, active *conf.Document) (problem string, undone []string) {
	now, _ := active.Config()
	version := d.versionOf(ctx, base)
	if version == now.Version {
		return "", nil
	}
	onPurpose := "Repeat the edit on the active configuration, which is in " + configFile(d.o.StateDir, fileOf(now.Version)) +
		".\nTo undo those changes on purpose, run ccs_tool update --force FILE."
	if version != 0 {
		var later []conf.Change
		if earlier := d.keptDocument(ctx, version); earlier != nil {
			later = conf.Diff(earlier, active)
		}
		return fmt.Sprintf("This text is based on version %d, but version %d is active. It would undo the later changes:\n%s%s", version, now.Version, listed(describe(later, now)), onPurpose), nil
	}
	nearest := d.nearestVersion(ctx, next, active)
	changes := conf.Missing(nearest, active, next)
	st, _ := d.Status(ctx)                       // the proposal fails if cmand is stopping
	forecast, _ := d.Forecast(ctx, next.Bytes()) // it fails only for an update that is refused
	var stopped []string
	for _, c := range changes {
		foreseen := slices.ContainsFunc(forecast, func(i cluster.Impact) bool { return i.Service == c.Service && i.Stops })
		interrupts := cluster.IsTree(c.Service) && (c.Effect == conf.Added || c.Effect == conf.Parts) && st.Service(c.Service).Owner != 0
		if (foreseen || interrupts) && !slices.Contains(stopped, c.Service) {
			stopped = append(stopped, c.Service)
		}
	}
	if len(stopped) > 0 {
		earlier, _ := nearest.Config()
		c, _ := next.Config()
		own := slices.DeleteFunc(conf.Diff(active, next), func(c conf.Change) bool { return !slices.Contains(stopped, c.Service) })
		return fmt.Sprintf("This text may be a copy of version %d, but version %d is active. It would stop %s, by these changes:\n%s%s",
			earlier.Version, now.Version, strings.Join(stopped, ", "), listed(describe(own, now, c)), onPurpose), nil
	}
	return "", describe(changes, now)
}

// takeLostEdit names once the changes of an edit of this node's cluster.conf that an update has replaced. Its author may
// be about to activate the file, which no longer has them.
func (d *Daemon) takeLostEdit() (warnings []string) {
	lost, _ := os.ReadFile(conf.LostEditFile(d.o.Config)) // it exists only after such a loss
	os.Remove(conf.LostEditFile(d.o.Config))              // a notice that stays is only repeated
	for change := range strings.Lines(string(lost)) {
		warnings = append(warnings, fmt.Sprintf("warning: an update has replaced an edit that was never activated: %s; it is saved as %s",
			strings.TrimSpace(change), conf.ReplacedEditFile(d.o.Config)))
	}
	return warnings
}

// versionOf returns the version that a base names, or 0 if it is the sum of no kept text.
func (d *Daemon) versionOf(ctx context.Context, base string) int {
	if version, err := strconv.Atoi(base); err == nil {
		return version
	}
	for _, e := range append([]wire.ConfigEntry{{}}, d.keptEntries()...) { // version 0 is the active one
		if kept, err := d.Config(ctx, e.Version); err == nil && conf.Sum(kept.Text) == base {
			return kept.Version
		}
	}
	return 0
}

// nearestVersion returns the newest of the configurations from which `next` differs least. While this node was offline,
// a version can have had any part of the changes between two kept ones. The earlier one then stands for it.
func (d *Daemon) nearestVersion(ctx context.Context, next, active *conf.Document) *conf.Document {
	nearest, least := active, len(conf.Diff(active, next))
	var afterGap *conf.Document
	for _, e := range d.keptEntries() {
		earlier := d.keptDocument(ctx, e.Version)
		if earlier == nil {
			continue
		}
		n := len(conf.Diff(earlier, next))
		if afterGap != nil {
			n = min(n, len(conf.Diff(afterGap, next))-len(conf.Missing(earlier, afterGap, next)))
		}
		if n < least {
			nearest, least = earlier, n
		}
		afterGap = nil
		if e.Node == "" { // this node has not seen that update
			afterGap = earlier
		}
	}
	return nearest
}

// keptEntries returns the history, the latest version first.
func (d *Daemon) keptEntries() []wire.ConfigEntry {
	entries, _ := configEntries(d.o.StateDir) // the update logs a damaged history
	slices.Reverse(entries)
	return entries
}

// keptDocument returns nil if the history lacks a version.
func (d *Daemon) keptDocument(ctx context.Context, version int) *conf.Document {
	kept, _ := d.Config(ctx, version)
	doc, _ := conf.Parse(fileOf(version), kept.Text)
	return doc
}

// describe words changes without the secrets of some configurations.
func describe(changes []conf.Change, configs ...*conf.Config) (lines []string) {
	for _, change := range changes {
		line := change.String()
		for _, c := range configs {
			line = c.Secrets.Redact(line)
		}
		lines = append(lines, line)
	}
	return lines
}

func listed(lines []string) string {
	var b strings.Builder
	for _, line := range lines {
		b.WriteString("  " + line + "\n")
	}
	return b.String()
}
