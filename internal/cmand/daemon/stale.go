package daemon

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/conf"
)

// A higher config_version does not show that a text has the earlier updates. An update therefore names its base:
//
//	An update whose base is not the active version is refused.
//
// A text without a known base may be a stale copy, or may restore a value on purpose. It is refused only if the kept
// version that it resembles most is an earlier one, and it would stop a running service or drop a fence device. A file may
// always undo what came from that same file.

const onPurpose = "Repeat the edit on the active configuration. To undo those changes on purpose, run ccs_tool update --force FILE."

// checkBase returns why an update is refused, or else the changes that it undoes. `base` is as in wire.Client.UpdateFrom,
// and `source` as wire.ConfigEntry.File.
func (d *Daemon) checkBase(ctx context.Context, base, source string, next, active *conf.Document) (problem string, undone []string) {
	now, _ := active.Config()
	version := d.versionOf(ctx, base)
	if version == now.Version {
		return "", nil
	}
	if version != 0 {
		var later []conf.Change
		if earlier := d.keptDocument(ctx, version); earlier != nil {
			later = conf.Diff(earlier, active)
		}
		return fmt.Sprintf("This text is based on version %d, but version %d is active. It would undo the later changes:\n%s%s", version, now.Version, listed(describe(later, now)), onPurpose), nil
	}
	nearest := d.nearestVersion(ctx, next, active)
	changes := conf.Missing(nearest, active, next)
	st, _ := d.Status(ctx) // the proposal fails if cmand is stopping
	stops := func(c conf.Change) bool {
		return (c.Effect == conf.Added || c.Effect == conf.Parts) && st.Service(c.Service).Owner != 0
	}
	earlier, _ := nearest.Config()
	c, _ := next.Config()
	harms := slices.ContainsFunc(changes, stops) || c.DropsFencing(earlier, now)
	if harms && !d.cameFrom(source, earlier.Version, now.Version) {
		return fmt.Sprintf("This text may be a copy of version %d, but version %d is active. It would stop a running service or drop a fence device, because it would undo:\n%s%s",
			earlier.Version, now.Version, listed(describe(changes, now)), onPurpose), nil
	}
	return "", describe(changes, now)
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

// cameFrom reports whether all updates after a version were submitted from one file of this node.
func (d *Daemon) cameFrom(file string, after, active int) bool {
	entries, _ := configEntries(d.o.StateDir)
	last := 0
	for _, e := range entries {
		if e.Version > after && e.File != file {
			return false
		}
		last = e.Version
	}
	return file != "" && last == active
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

// describe words changes without the secrets of a configuration.
func describe(changes []conf.Change, c *conf.Config) (lines []string) {
	for _, change := range changes {
		lines = append(lines, c.Secrets.Redact(change.String()))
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
