package main

import (
	"cmp"
	"os"
	"slices"
	"strings"

	"fangnetz/internal/sys/getopt"
)

// withoutOperands lists the actions that ignore operands.
var withoutOperands = []string{"getconf", "setconf", "checkconf", "status", "stop", "start", "startall", "stopall", "lsnodes", "lsservices", "listdomains",
	"addnode", "rmnode", "getversion", "setversion", "incversion", "createcluster", "rmfencedev", "lsfencedev", "lsfailoverdomain", "rmfailoverdomain",
	"rmservice", "rmvm", "lsquorum", "lsmisc", "getschema", "sync", "releasevm", "retirenode", "savecluster", "restorecluster", "rmalt", "exprm"}

// noteIgnored names the parts of the command line that have no effect. It refuses them in a typed command that
// changes anything.
func (c *command) noteIgnored() error {
	asked := slices.DeleteFunc(slices.Clone(actions), func(a action) bool { return !c.q.has(a.name) })
	switch {
	case len(asked) == 0 && c.q.has("activate"):
		c.hint("Nothing was done. To activate the edits of this node, run ccs --sync --activate.")
	case len(asked) == 0:
		c.hint("Nothing was done, because no action was given. See ccs --help.")
	default:
		slip := cmp.Or(c.q.overridden, c.q.operandSlip(asked), c.q.optionSlip(asked))
		if slip.Words != "" && c.typed && slices.ContainsFunc(asked, action.changesAnything) {
			return slip
		} else if slip.Words != "" {
			c.hint("Ignored %s.", slip.Words)
		} else if c.q.has("activate") && !slices.ContainsFunc(asked, action.activates) {
			c.hint("Ignored --activate: it applies to edits.")
		}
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
	return nil
}

func (a action) changesAnything() bool {
	reads := []string{"get", "ls", "list", "checkconf", "status"}
	return !slices.ContainsFunc(reads, func(verb string) bool { return strings.HasPrefix(a.name, verb) })
}

// usedOperands has the actions that ignore all operands after the first few.
var usedOperands = map[string]int{"rmfenceinst": 2, "rmunfenceinst": 1, "addfailoverdomainnode": 2}

// uses reports whether an action reads an operand.
func (a action) uses(i int, word string) bool {
	if a.name == "addfailoverdomain" {
		return slices.Contains([]string{"restricted", "ordered", "nofailback"}, word)
	}
	return !slices.Contains(withoutOperands, a.name) && i < cmp.Or(usedOperands[a.name], many)
}

// form returns the command line without operands.
func (q request) form(asked []action) string {
	words := []string{"ccs"}
	for _, option := range []string{"file", "host"} {
		if q.has(option) {
			words = append(words, "-"+option[:1], q.asked[option])
		}
	}
	for _, a := range asked {
		words = append(words, strings.TrimSpace("--"+a.name+" "+q.asked[a.name]))
	}
	return strings.Join(words, " ")
}

// repeats reports whether an operand only names the object of the action again. Such a word is no slip, because a
// script that ends with exec counts as typed.
func (q request) repeats(a action, word string) bool {
	if a.name != "start" && a.name != "stop" {
		return word == q.asked[a.name]
	}
	own, _ := os.Hostname()
	short, _, _ := strings.Cut(own, ".")
	if host := q.asked["host"]; q.has("host") && host != "localhost" {
		return word == host
	}
	return word == own || word == short || word == "localhost"
}

func (q request) operandSlip(asked []action) getopt.Slip {
	var ignored []string
	form := q.form(asked)
	for i, word := range q.operands {
		if slices.ContainsFunc(asked, func(a action) bool { return a.uses(i, word) }) {
			form += " " + word
		} else if !q.repeats(asked[0], word) {
			ignored = append(ignored, word)
		}
	}
	switch name := asked[0].name; {
	case len(ignored) > 0 && (strings.HasPrefix(name, "start") || strings.HasPrefix(name, "stop")):
		form = "ccs -h " + ignored[0] + " --" + strings.TrimSuffix(name, "all")
	case name == "addfailoverdomain":
		form += " [restricted] [ordered] [nofailback]"
	}
	for _, option := range []string{"activate", "noenable", "nodisable", "backup", "nodeid", "votes", "witness"} {
		if q.has(option) {
			form += strings.TrimRight(" --"+option+" "+q.asked[option], " ")
		}
	}
	return getopt.Surplus(ignored, 0, form)
}

// servedActions lists the options that apply only to some actions.
var servedActions = []struct {
	option  string
	actions []string
}{
	{"nodeid", []string{"addnode"}}, {"votes", []string{"addnode"}}, {"nounfence", []string{"addfenceinst"}}, {"bmc-user", []string{"setup", "joinnode", "addbmc"}},
	{"noenable", powerActions}, {"nodisable", powerActions},
}

var powerActions = []string{"start", "stop", "startall", "stopall", "setup", "joinnode"}

// edits reports whether an action writes a configuration that --activate would activate.
func (a action) edits() bool {
	verbs := []string{"add", "rm", "set", "exp", "sync", "incversion", "createcluster"}
	return slices.ContainsFunc(verbs, func(verb string) bool { return strings.HasPrefix(a.name, verb) })
}

// activates reports whether an action activates a configuration, with --activate or by itself.
func (a action) activates() bool {
	return a.edits() || slices.Contains([]string{"releasevm", "retirenode", "setup", "joinnode", "change"}, a.name)
}

func (q request) optionSlip(asked []action) getopt.Slip {
	without := func(option, why string) getopt.Slip {
		return getopt.Slip{Words: option, Form: "the same without " + option + "; " + why}
	}
	for _, s := range servedActions {
		if q.has(s.option) && !slices.ContainsFunc(s.actions, q.has) {
			return without("--"+s.option, "it applies to --"+strings.Join(s.actions, ", --"))
		}
	}
	edits := slices.ContainsFunc(asked, action.edits)
	sends := q.has("host") && (q.has("sync") || q.has("setconf"))
	onlyFile := edits && q.has("file") && !sends
	switch {
	case onlyFile && q.has("host"):
		return without("-h", "with -f, ccs changes only the file")
	case !q.has("activate"):
	case onlyFile || q.has("change") && q.has("file"):
		return without("--activate", "with -f, ccs changes only the file")
	}
	return getopt.Slip{}
}
