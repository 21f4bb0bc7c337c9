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

// withoutOperands lists the actions that ignore operands.
var withoutOperands = []string{"getconf", "setconf", "checkconf", "status", "stop", "start", "startall", "stopall", "lsnodes", "lsservices", "listdomains",
	"addnode", "rmnode", "getversion", "setversion", "incversion", "createcluster", "rmfencedev", "lsfencedev", "lsfailoverdomain", "rmfailoverdomain",
	"rmservice", "rmvm", "lsquorum", "lsmisc", "getschema", "sync", "releasevm", "retirenode", "savecluster", "restorecluster"}

// noteIgnored names the parts of the command line that have no effect.
func (c *command) noteIgnored() {
	asked := slices.DeleteFunc(slices.Clone(actions), func(a action) bool { return !c.q.has(a.name) })
	usesOperands := slices.ContainsFunc(asked, func(a action) bool { return !slices.Contains(withoutOperands, a.name) })
	switch {
	case len(asked) == 0 && c.q.has("activate"):
		c.hint("Nothing was done. To activate the edits of this node, run ccs --sync --activate.")
	case len(asked) == 0:
		c.hint("Nothing was done, because no action was given. See ccs --help.")
	case len(c.q.operands) > 0 && !usesOperands:
		c.hint("Ignored %s: --%s takes no further operand.", strings.Join(c.q.operands, " "), asked[0].name)
	}
	if c.q.has("password") {
		c.hint("Ignored -p: ccs logs in with SSH keys.")
	}
	for _, kind := range []string{"vm", "service"} {
		given := c.q.asked["add"+kind]
		if name, prefixed := strings.CutPrefix(given, kind+":"); prefixed {
			c.hint("--add%s takes a name without %[1]s:, so this adds %[1]s:%[2]s. To correct that, run ccs --rm%[1]s %[2]s, and then ccs --add%[1]s %[3]s.", kind, given, name)
		}
	}
	if len(asked) > 0 {
		c.noteIgnoredOptions(asked)
	}
}

// servedActions lists the options that apply only to some actions.
var servedActions = []struct {
	option  string
	actions []string
}{
	{"nodeid", []string{"addnode"}}, {"votes", []string{"addnode"}}, {"nounfence", []string{"addfenceinst"}}, {"bmc-user", []string{"setup", "joinnode"}},
	{"noenable", powerActions}, {"nodisable", powerActions},
}

var powerActions = []string{"start", "stop", "startall", "stopall", "setup", "joinnode"}

// edits reports whether an action writes a configuration that --activate would activate.
func (a action) edits() bool {
	verbs := []string{"add", "rm", "set", "exp", "sync", "incversion", "createcluster"}
	return slices.ContainsFunc(verbs, func(verb string) bool { return strings.HasPrefix(a.name, verb) })
}

func (c *command) noteIgnoredOptions(asked []action) {
	for _, s := range servedActions {
		if c.q.has(s.option) && !slices.ContainsFunc(s.actions, c.q.has) {
			c.hint("Ignored --%s, which does not apply to --%s.", s.option, asked[0].name)
		}
	}
	edits := slices.ContainsFunc(asked, action.edits)
	sends := c.q.has("host") && (c.q.has("sync") || c.q.has("setconf"))
	onlyFile := edits && c.q.has("file") && !sends
	if onlyFile && c.q.has("host") {
		c.hint("Ignored -h: with -f, ccs changes only the file.")
	}
	activatesAnyway := slices.ContainsFunc([]string{"releasevm", "retirenode", "setup", "joinnode", "change"}, c.q.has)
	switch {
	case !c.q.has("activate"):
	case onlyFile || c.q.has("change") && c.q.has("file"):
		c.hint("Ignored --activate: with -f, ccs changes only the file.")
	case !edits && !activatesAnyway:
		c.hint("Ignored --activate, which does not apply to --%s.", asked[0].name)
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
	active, err1 := m.client.Config(ctx, 0)
	st, err2 := m.client.Status(ctx)
	if err1 != nil || err2 != nil {
		return nil
	}
	if lines := c.effects(ctx, active.Text, []byte(text), st); len(lines) > 0 {
		return lines
	}
	return []string{"No setting has changed, apart from config_version."}
}
