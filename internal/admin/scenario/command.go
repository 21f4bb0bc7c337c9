package scenario

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/getopt"
)

// verb is one command of the scenario language.
type verb struct {
	name, syntax, help string
	text               string // the kind of inline text that may follow the command; empty if it takes none
	run                func(w *World, v string, a *args) error
	answer             func(w *World, a *args) string // set instead of run for a query, which changes nothing
	silent             bool                           // true for a setup command, which prints nothing in manual mode
}

// verbs lists all commands except otherVerbs, in the order of the manual.
var verbs = slices.Concat(
	[]verb{
		{name: "cluster", text: "cluster.conf", help: "load the cluster.conf that follows, with all nodes down, in manual mode", run: (*World).reset},
	}, nodeVerbs, quorumVerbs, serviceVerbs, operationVerbs, requestVerbs, rebootVerbs, capacityVerbs, loadVerbs, healthVerbs, toolVerbs, guestVerbs, questionVerbs)

// Do executes one command and returns its output: one action per line, or the answer to a query. Log lines,
// history entries and probes are omitted unless the command is prefixed with `verbose`. `text` is the inline
// text below the command, for the few commands that take one.
func (w *World) Do(c Command, text string) (string, error) {
	w.actions, w.steps = nil, 0
	all := c.Verb == "verbose" && len(c.Args) > 0
	if all {
		c.Verb, c.Args = c.Args[0], c.Args[1:]
	}
	switch c.Verb {
	case "":
		return "", nil
	case "help":
		return help(c.Args...)
	case "clusvcadm":
		var err error
		if c, err = typed(c.Args); err != nil {
			return "", fmt.Errorf("clusvcadm: %v", err)
		}
	}
	i := slices.IndexFunc(verbs, func(v verb) bool { return v.hasName(c.Verb) })
	if i < 0 {
		return "", fmt.Errorf("unknown command %q; type help for a list", c.Verb)
	}
	v := verbs[i]
	if w.m == nil && v.name != "cluster" {
		return "", fmt.Errorf("%s: no configuration is loaded; use --config or the cluster command", c.Verb)
	}
	a, err := w.parseArgs(v.syntax, c.Args)
	if _, ok := err.(misfit); ok {
		return "", fmt.Errorf("%s: %v; usage: %s", c.Verb, err, v.usage())
	}
	if err != nil {
		return "", fmt.Errorf("%s: %v", c.Verb, err)
	}
	if text != "" && v.text == "" {
		return "", fmt.Errorf("%s: this command takes no inline configuration", c.Verb)
	}
	a.text = text
	if v.answer != nil {
		return v.answer(w, a), nil
	}
	if err = v.run(w, v.name, a); err == nil {
		w.reportRequests()
	}
	if err == nil && w.Auto && w.broken == nil {
		w.settle()
	}
	if broken := w.broken; broken != nil {
		w.broken = nil
		return "", fmt.Errorf("%s: %v", c.Verb, broken)
	}
	if err != nil {
		return "", fmt.Errorf("%s: %v", c.Verb, err)
	}
	w.know()
	if v.silent && !w.Auto {
		return "", nil
	}
	return w.shown(all), nil
}

// TakesText reports whether inline text follows the command. A line of dashes ends that text.
func TakesText(c Command) bool {
	return slices.ContainsFunc(verbs, func(v verb) bool {
		return v.text != "" && v.name == c.Verb && len(c.Args) == 0
	})
}

// shown formats the actions that the manager returned during the latest command. If `all` is true, the output
// includes log lines, history entries and probes.
func (w *World) shown(all bool) string {
	var b strings.Builder
	for _, a := range w.actions {
		switch a := a.(type) {
		case rgmanager.Wait:
			if a.Backoff != rgmanager.NoBackoff && !w.backoff {
				continue
			}
		case rgmanager.Probe, rgmanager.Find, rgmanager.Inquire, rgmanager.Note, rgmanager.History:
			if note, _ := a.(rgmanager.Note); !all || note.ForMonitors {
				continue
			}
		}
		b.WriteString(w.Line(a) + "\n")
	}
	return b.String()
}

// Line formats an action with node names instead of IDs. Log messages and history reasons are left unchanged.
func (w *World) Line(a rgmanager.Action) string {
	switch a := a.(type) {
	case rgmanager.Note:
		text := a.Text
		a.Text = ""
		return w.m.Named(a.String()) + text
	case rgmanager.History:
		reason := a.Entry.Reason
		if a.Entry.Reason = ""; reason != "" {
			reason = ": " + reason
		}
		return w.m.Named(a.String()) + reason
	}
	return w.m.Named(a.String())
}

// help describes the named commands, or all commands if there are no names.
func help(names ...string) (string, error) {
	var b strings.Builder
	for _, v := range slices.Concat(verbs, otherVerbs) {
		if len(names) == 0 || slices.ContainsFunc(names, v.hasName) {
			if aliases[v.name] != "" {
				v.help += " (alias: " + v.name + ")"
			}
			fmt.Fprintf(&b, "%s\n    %s\n", v.usage(), v.help)
		}
	}
	if b.Len() == 0 {
		return "", fmt.Errorf("help: unknown command %q; type help for a list", names[0])
	}
	return b.String(), nil
}

// otherVerbs lists the meta commands, for help. cmand simulate implements exit itself.
var otherVerbs = []verb{
	{name: "clusvcadm", syntax: "OPTION...", help: "run a clusvcadm command line, such as -M vm:web -m node2"},
	{name: "verbose", syntax: "COMMAND", help: "also show log lines, history and probes"},
	{name: "help", syntax: "[COMMAND]", help: "describe one command, or list all"},
	{name: "exit", help: "exit the simulator (alias: quit)"},
}

// typed translates a clusvcadm command line into a scenario command.
func typed(words []string) (Command, error) {
	const syntax = "-e|-d|-s|-r|-M|-R|-Z|-U|-c SERVICE [-m NODE], -e SERVICE -F, --reset|--force-off|--pause|--resume SERVICE, -l, -u, -S, --maintenance on|off, --rebalance, --drain NODE, --undrain NODE, --reboot NODE|all or --cancel-reboot"
	var c Command
	var more []string
	var overriding string // the first cluster-wide option, which overrides all other valid options
	for opt, err := range getopt.Parse(words, "lSue:M:d:r:n:c:m:FR:s:Z:U:q", "drain:", "undrain:", "maintenance:", "rebalance", "reboot:", "stop-vms", "cancel-reboot",
		"reset:", "force-off:", "pause:", "resume:") {
		if err != nil {
			return c, fmt.Errorf("%v; expected %s", err, syntax)
		}
		name := "--" + opt.Long
		if opt.Letter != 0 {
			name = "-" + string(opt.Letter)
		}
		if opt.Long == "maintenance" {
			name += " " + opt.Arg
		}
		switch verb := cluster.VerbOfOption(name); {
		case name == "-F":
			more = append(more, "by", "domain")
		case name == "-m" || name == "-n":
			more = append(more, "-m", opt.Arg)
		case name == "--stop-vms":
			more = append(more, opt.Long)
		case name == "--reboot":
			c.Verb, c.Args = opt.Long, []string{opt.Arg}
		case name == "--cancel-reboot":
			overriding = cmp.Or(overriding, opt.Long)
		case name == "-S":
			overriding = cmp.Or(overriding, "locked")
		case verb.Info().Scope == cluster.ClusterScope:
			overriding = cmp.Or(overriding, string(verb))
		case verb != "":
			c.Verb, c.Args = string(verb), []string{opt.Arg}
		}
	}
	if overriding != "" {
		return Command{Verb: overriding}, nil
	}
	if c.Verb == "" {
		return c, fmt.Errorf("no action given; expected %s", syntax)
	}
	c.Args = append(c.Args, more...)
	return c, nil
}

// usage returns the syntax of the command.
func (v verb) usage() string { return strings.TrimSpace(v.preferredName() + " " + v.syntax) }

func (w *World) reset(_ string, a *args) error {
	next, err := New(a.text)
	if err != nil {
		return err
	}
	next.Check, next.Read = w.Check, w.Read
	*w = *next
	return nil
}

// nodeVerbs are the commands that simulate node events.
var nodeVerbs = []verb{
	{name: "up", syntax: "NODE...", help: "start or restart cmand on the nodes", run: func(w *World, _ string, a *args) error {
		w.quorate = true
		w.join(a.nodes...)
		return nil
	}},
	{name: "wary", syntax: "NODE...", help: "form a cluster after an unclean shutdown", run: func(w *World, _ string, a *args) error {
		w.quorate, w.unclean = true, true
		w.join(a.nodes...)
		return nil
	}},
	{name: "down", syntax: "NODE...", help: "power the nodes off", run: func(w *World, _ string, a *args) error {
		for _, id := range a.nodes {
			w.powerOff(id)
			w.memberLeft(id, cluster.NodeDown)
		}
		w.view()
		return nil
	}},
	{name: "cut", syntax: "NODE...", help: "disconnect the nodes; their services keep running", run: func(w *World, _ string, a *args) error {
		for _, id := range a.nodes {
			if w.verifiesFencing(id) {
				w.surviveUnseen(id)
			}
			w.reached = w.reached.Without(id)
			w.memberLeft(id, cluster.NodeDown)
		}
		w.view()
		return nil
	}},
	{name: "killed", syntax: "NODE", help: "kill cmand; corosync and services keep running", run: (*World).cmandEnds},
	{name: "left", syntax: "NODE", help: "complete a graceful exit of cmand", run: (*World).cmandEnds},
	{name: "ready", syntax: "NODE", help: "evaluate all services for this node only, as rgmanager did on joining", run: func(w *World, _ string, a *args) error {
		if !w.up.Has(a.nodes[0]) || !w.quorate {
			return fmt.Errorf("%s is down or has no quorum", w.name(a.nodes[0]))
		}
		w.begun = true
		w.act(w.m.Consider(a.nodes[0]))
		return nil
	}},
	{name: "leave", syntax: "NODE", help: "ask cmand to leave gracefully", run: (*World).leave},
	{name: "shutdown", syntax: "NODE", help: "shut the host down, applying shutdown_policy", run: (*World).leave},
	{name: "quorate", help: "give the cluster quorum", run: (*World).verdict},
	{name: "inquorate", help: "make the cluster lose quorum", run: (*World).verdict},
	{name: "fenced", syntax: "NODE", help: "let the pending fence attempt succeed", run: func(w *World, _ string, a *args) error {
		return w.fenced(a.nodes[0], "")
	}},
	{name: "unfenced", syntax: "NODE", help: "let the pending fence attempt fail", run: func(w *World, _ string, a *args) error {
		return w.fenced(a.nodes[0], "exit status 1")
	}},
	{name: "fence_node", syntax: "NODE", help: "fence the node manually", run: (*World).fenceNode},
	{name: "acknowledge", syntax: "NODE", help: "power the node off and confirm that manually", run: (*World).acknowledge},
	{name: "elapse", help: "expire the oldest pending timer", run: func(w *World, _ string, _ *args) error { return w.elapse() }},
	{name: "settle", help: "complete all pending fencing and timers", run: func(w *World, _ string, _ *args) error {
		w.settle()
		return nil
	}},
	{name: "clock", syntax: "NODE SECONDS [behind]", help: "set the node's clock offset", run: func(w *World, _ string, a *args) error {
		if w.clockAhead[a.nodes[0]] = int64(a.number["SECONDS"]) * 1000; a.given["behind"] {
			w.clockAhead[a.nodes[0]] *= -1
		}
		w.now++
		w.tick()
		return nil
	}},
	{name: "pass", syntax: "SECONDS", help: "advance the time used for restart limits", silent: true, run: func(w *World, _ string, a *args) error {
		w.now += int64(a.number["SECONDS"]) * 1000
		w.tick()
		return nil
	}},
	{name: "manual", help: "control fencing, timers and quorum with commands", silent: true, run: (*World).automatic},
	{name: "automatic", help: "handle fencing, timers and quorum automatically", silent: true, run: (*World).automatic},
	{name: "node", syntax: "NODE [online] [offline]", help: "set the node's initial state", silent: true, run: (*World).assumeNode},
}

func (w *World) cmandEnds(v string, a *args) error {
	why := cluster.ProcessDied
	if v == "left" {
		why = cluster.LeftCleanly
	}
	w.memberLeft(a.nodes[0], why)
	w.view()
	return nil
}

func (w *World) leave(v string, a *args) error {
	w.step(rgmanager.Leaving{Node: a.nodes[0], At: w.now, HostShutdown: v == "shutdown"})
	return nil
}

func (w *World) verdict(v string, _ *args) error {
	auto := w.Auto
	w.quorate, w.Auto = v == "quorate", false
	w.view()
	w.Auto = auto
	return nil
}

func (w *World) automatic(v string, _ *args) error {
	w.Auto = v == "automatic"
	return nil
}

func (w *World) acknowledge(_ string, a *args) error {
	from, err := w.asked(0)
	if err != nil {
		return err
	}
	id := a.nodes[0]
	w.requests++
	ev := rgmanager.Acknowledged{ID: fmt.Sprint(w.requests), From: from, At: w.now, By: "root@" + w.name(from), Node: id, Incarnation: w.m.Incarnation(id)}
	twin := w.twin()
	if w.broken != nil {
		return w.broken
	}
	for _, a := range twin.Step(ev) {
		if r, ok := a.(rgmanager.Reply); ok && r.Result == cluster.Success {
			w.powerOff(id) // assume that the administrator really powered the node off
		}
	}
	w.step(ev)
	return nil
}

func (w *World) fenceNode(_ string, a *args) error {
	id := a.nodes[0]
	others := w.up.Without(id)
	if len(others) == 0 {
		return fmt.Errorf("no other node is up")
	}
	w.requests++
	// A node that is already outside the corosync membership is powered off without a view change.
	switch {
	case w.reached.Has(id):
	case w.lies(id):
		w.surviveUnseen(id)
	default:
		w.powerOff(id)
	}
	w.step(rgmanager.Fenced{Victim: id, At: w.now,
		FenceNode: &rgmanager.ManualFence{ID: fmt.Sprint(w.requests), From: others[0], By: "root@" + w.name(others[0]), Incarnation: w.m.Incarnation(id)}})
	if w.reached.Has(id) && !w.lies(id) {
		w.powerOff(id)
		w.memberLeft(id, cluster.NodeDown)
		w.view()
	}
	return nil
}

// asked returns the node whose cmand receives a request: id, or the first running node if id is 0.
func (w *World) asked(id cluster.NodeID) (cluster.NodeID, error) {
	switch {
	case len(w.up) == 0:
		return 0, fmt.Errorf("no node is up")
	case id == 0:
		return w.up[0], nil
	case !w.up.Has(id):
		return 0, fmt.Errorf("%s is not up", w.name(id))
	}
	return id, nil
}
