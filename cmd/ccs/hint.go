package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"fangnetz/internal/admin/setup"
	"fangnetz/internal/model/conf"
)

// The RHCS actions are silent about much of what they do. On a terminal, ccs says it on standard error.

func (c *command) hint(format string, args ...any) {
	if c.terminal {
		fmt.Fprintf(c.stderr, format+"\n", args...)
	}
}

// notePower returns a function that says what --start or --stop has done to a host, once it has succeeded.
func (c *command) notePower(ctx context.Context, h host, start bool) func() {
	labels := map[bool]string{true: "running", false: "stopped"}
	if c.terminal && mayRun(ctx, h) == start {
		return func() { c.hint("cmand was already %s on %s.", labels[start], c.hostName()) }
	}
	return func() { c.hint("cmand is now %s on %s.", labels[start], c.hostName()) }
}

// noteEdit says what an edit has changed, unless the effects of its activation say that.
func (c *command) noteEdit(before, after string) {
	if !c.terminal {
		return
	}
	old, err1 := conf.Parse("old", []byte(before))
	next, err2 := conf.Parse("new", []byte(after))
	activates := c.q.has("activate") && !c.q.has("file")
	described := c.activated || activates && c.q.has("sync")
	if err1 != nil || err2 != nil || described {
		return
	}
	changes := conf.Diff(old, next)
	for _, change := range changes {
		c.hint("%s", change)
	}
	if len(changes) == 0 {
		c.hint("No setting has changed, apart from config_version.")
	}
	if !c.q.has("file") && !activates && !c.q.has("sync") {
		c.hint("The edit is not active yet. Run ccs --sync --activate.")
	}
}

// noteDropped names the attributes that an action such as --setrm has removed, because they were not repeated. A
// script is warned too if it has removed a safety setting, which no file from RHCS has.
func (c *command) noteDropped(element string, before, after []string) {
	dropped := slices.DeleteFunc(before, func(key string) bool { return slices.Contains(after, key) })
	lessSafe := element == "rm" && slices.ContainsFunc(setup.SafetySettings(), func(a conf.Attr) bool { return slices.Contains(dropped, a.Key) })
	text := fmt.Sprintf("This action replaces all attributes of <%s>, and has removed %s. ccs --change keeps the others.", element, strings.Join(dropped, ", "))
	if lessSafe {
		fmt.Fprintln(c.stderr, "Warning: a safety setting is gone. "+text)
	} else if len(dropped) > 0 {
		c.hint("%s", text)
	}
}

// effectsOn returns what activating a text would do in the cluster of a host. It returns nil unless they are shown.
func (c *command) effectsOn(ctx context.Context, h host, text string) []string {
	m, ok := h.(*shellHost)
	if !ok || !c.terminal {
		return nil
	}
	active, err := m.client.Config(ctx, 0)
	if err != nil {
		return nil
	}
	if lines := c.effects(ctx, m.client, active.Text, []byte(text)); len(lines) > 0 {
		return lines
	}
	return []string{"No setting has changed, apart from config_version."}
}
