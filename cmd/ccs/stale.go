package main

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"

	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/ssh"
)

// Each edit raises config_version, so an old text can overtake a newer one. This file keeps that from undoing anything.

// past is what a host knows about its earlier configurations. A user who cannot read it gets the zero value.
type past struct {
	Cluster string // these two are from cmand's claim.json
	Version int    // that was active last
	kept    map[string]int
	marker  conf.Marker
}

// pastScript prints claim.json and the marker on one line each, and then the sum of each kept configuration.
const pastScript = `for f in "$s/claim.json" "$e"; do printf '%s\n' "$(cat "$f" 2>/dev/null)"; done; sha256sum "$s"/config/*.conf 2>/dev/null || true`

func (m *shellHost) past(ctx context.Context) (past, error) {
	out, err := m.script(ctx, "s="+ssh.Quote(m.stateDir)+"; e="+ssh.Quote(conf.PendingEditFile(m.conf))+"; "+pastScript, "")
	claim, out, _ := strings.Cut(out, "\n")
	marker, out, _ := strings.Cut(out, "\n")
	p := past{kept: map[string]int{}, marker: strings.Fields(marker)}
	_ = json.Unmarshal([]byte(claim), &p) // cmand has never run on a host without it
	for line := range strings.Lines(out) {
		sum, file, _ := strings.Cut(line, " ")
		p.kept[sum] = conf.Atoi(filepath.Base(file))
	}
	return p, err
}

// olderThanActive returns the version of a text if that is lower than the host's last active one, and otherwise 0.
func (p past) olderThanActive(text string) int {
	root, err := parse(text)
	if err != nil || root == nil || get(root, "name") != p.Cluster {
		return 0
	}
	if version := conf.Atoi(get(root, "config_version")); version < p.Version {
		return version
	}
	return 0
}

// beginEdit precedes an edit of the host's own cluster.conf, and notes its base. It fails if that file is outdated, and
// fails once if an update has replaced an earlier edit.
func (c *command) beginEdit(ctx context.Context) error {
	m, ok := c.hosts[c.hostName()].host.(*shellHost)
	if !ok || c.q.has("file") {
		return nil
	}
	if lost := m.takeLostEdit(ctx); lost != "" {
		return fmt.Errorf("an update has replaced an edit on %s that was never activated:\n%sThat edit is saved as %s. Nothing was changed now; repeat the edit if you need it, and then this command",
			m.name, lost, conf.ReplacedEditFile(m.conf))
	}
	text, unread := m.read(ctx)
	p, err := m.past(ctx)
	if unread != nil || err != nil { // the edit reports an unreadable file
		return err
	}
	c.base = p.marker.Base([]byte(text))
	if version := p.olderThanActive(text); version != 0 && !p.marker.Describes([]byte(text)) {
		return fmt.Errorf("%s on %s has version %d, but version %d was active there; copy %s/config/%[4]d.conf over it, or go back on purpose with ccs_tool rollback or ccs_sync -f",
			m.conf, m.name, version, p.Version, m.stateDir)
	}
	return nil
}

// takeLostEdit returns and removes the description of an edit that an update has replaced.
func (m *shellHost) takeLostEdit(ctx context.Context) string {
	lost, _ := m.script(ctx, "f="+ssh.Quote(conf.LostEditFile(m.conf))+`; [ ! -w "$f" ] || { cat "$f"; rm "$f"; }`, "") // the next step reports a lost host
	return lost
}

// checkPasts returns the first error of `check` for the past of a reachable node.
func (c *command) checkPasts(ctx context.Context, nodes []string, check func(node string, p past) error) error {
	for _, name := range nodes {
		h, _ := c.reach(ctx, name) // the write reports an unreachable node
		m, ok := h.(*shellHost)
		if !ok {
			continue
		}
		p, err := m.past(ctx)
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		if err := check(name, p); err != nil {
			return err
		}
	}
	return nil
}

// refuseStale returns an error if writing a text to the nodes would undo a version that one of them has had. cmand makes
// that check for an activation.
func (c *command) refuseStale(ctx context.Context, nodes []string, text string) error {
	return c.checkPasts(ctx, nodes, func(node string, p past) error {
		staleBase := p.kept[c.base] != 0 && p.kept[c.base] < p.Version
		if staleBase || c.q.has("activate") && p.olderThanActive(text) != 0 {
			return fmt.Errorf("this text would undo version %d, which has been active on %s; repeat the edit there, or go back on purpose with ccs_sync -f", p.Version, node)
		}
		return nil
	})
}

// refuseOlder returns an error if a later version than that of a text has been active on one of the nodes.
func (c *command) refuseOlder(ctx context.Context, nodes []string, text string) error {
	return c.checkPasts(ctx, nodes, func(node string, p past) error {
		if version := p.olderThanActive(text); version != 0 {
			return fmt.Errorf("the file has version %d, but version %d was active on %s; run ccs_sync there, or go back on purpose with ccs_sync -f FILE", version, p.Version, node)
		}
		return nil
	})
}

// namePendingEdit explains a failure that an edit of the host's cluster.conf may have caused, if that is not active.
func (c *command) namePendingEdit(ctx context.Context) {
	if c.q.has("file") {
		return
	}
	l, err := c.openLive(ctx)
	if err != nil {
		return
	}
	for _, change := range l.pendingChanges(ctx) {
		fmt.Fprintf(c.stderr, "note: %s has an edit that is not active yet: %s; run ccs --sync --activate\n", l.conf, change)
	}
}
