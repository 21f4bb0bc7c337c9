package main

import (
	"fmt"
	"slices"
	"strings"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/getopt"
)

// resolveNames lets a user on a terminal name a VM without its type, and a node by its short form. It says what
// does not exist, and what is ignored. Scripts get the behaviour of RHCS.
func (c *command) resolveNames(st cluster.Status, in *invocation) {
	if !getopt.IsTerminal(c.stdout) || c.compat.release != cluster.Release318 {
		return
	}
	if in.operand != "" {
		getopt.Hint(c.stderr, "Ignored %s; select a service with -s, or a node with -m.", in.operand)
	}
	if in.service != nil {
		if in.service = new(st.FindService(in.typed)); st.Quorate && st.Service(*in.service).Name == "" {
			getopt.Hint(c.stderr, "There is no service or VM %q.", in.typed)
		}
	}
	if in.member != nil && !slices.ContainsFunc(st.Members, func(m cluster.Member) bool { return m.Name == *in.member }) {
		if m, err := st.FindHost(*in.member); err == nil {
			in.member = &m.Name
		} else {
			getopt.Hint(c.stderr, "clustat: %v", err)
		}
	}
}

// rebootHint returns a line about a rolling reboot that has not ended, or "".
func rebootHint(st cluster.Status) string {
	if notice := st.Reboot.Notice(); notice != "" {
		return notice + ".\n"
	}
	return ""
}

// deviceHint says why this node has no quorum, or why the quorum device does not vote on it, or returns "".
func deviceHint(st cluster.Status) string {
	if shown := st.Waiting == st.Member(st.Local).Problem; st.Waiting != "" && !shown {
		return "Waiting for quorum: " + st.Waiting + ".\n"
	}
	if d := st.Device; d != nil && !d.Voting && d.Problem != "" {
		return "The " + d.Title() + " does not vote: " + strings.TrimSuffix(d.Problem, ".") + ".\n"
	}
	return ""
}

// fencingHint explains why the services of a quorate cluster wait for fencing, or returns "".
func fencingHint(st cluster.Status) string {
	override := ""
	if slices.ContainsFunc(st.Fencing, func(f cluster.Fencing) bool { return !f.Running && f.Waiting == "" }) {
		override = "If you have verified that a node is powered off, run fence_ack_manual NODE.\n"
	}
	var nodes []string
	failures := ""
	for _, f := range st.Fencing {
		name := st.NodeName(f.Node, "node "+f.Node.String())
		nodes = append(nodes, name)
		if cause := f.Cause(); cause != "" {
			failures += fmt.Sprintf("%s is not fenced, so its services cannot fail over: %s.\n", name, strings.TrimSuffix(cause, "."))
		}
		if f.Waiting != "" {
			failures += fmt.Sprintf("Waiting for %s: %s.\n", name, f.Waiting)
		}
	}
	waiting := ""
	if len(nodes) > 0 && slices.ContainsFunc(st.Services, func(s cluster.Service) bool { return s.State == cluster.Uninitialized }) {
		waiting = "Services stay uninitialized until these nodes join or are fenced: " + strings.Join(nodes, ", ") + ".\n"
	}
	switch {
	case !st.Quorate:
	case failures != "":
		return waiting + failures + override
	case waiting != "":
		return waiting + "Fencing starts after post_join_delay. " + override
	}
	return ""
}

// maxIncidentHints limits the number of lines about incidents, so that a fault that affects all VMs does not
// scroll the table off the screen.
const maxIncidentHints = 10

// incidentHint returns one line for each selected service that has an incident, which means that the service
// should run but is not known to be running completely. The services that wait in the start order follow.
func incidentHint(st cluster.Status, opts options) string {
	var lines, waits []string
	for _, s := range st.Services {
		selected := opts.member == nil && (opts.service == nil || *opts.service == s.Name)
		if s.Incident != nil && selected {
			lines = append(lines, strings.TrimSuffix(s.Incident.Describe(s.Name), ".")+".\n")
		} else if len(s.WaitsFor) > 0 && selected {
			waits = append(waits, s.Name+" "+cluster.WaitText(s.WaitsFor)+".\n")
		}
	}
	if more := len(lines) - maxIncidentHints; more > 1 {
		lines = append(lines[:maxIncidentHints], fmt.Sprintf("%d more services have incidents; see clustat --json.\n", more))
	}
	if more := len(waits) - maxIncidentHints; more > 1 {
		waits = append(waits[:maxIncidentHints], fmt.Sprintf("%d more services wait; see clustat --json.\n", more))
	}
	return strings.Join(append(lines, waits...), "")
}
