package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/alarm"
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
		return waiting + override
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
		selected := opts.selects(s.Name)
		if s.Incident != nil && selected {
			lines = append(lines, strings.TrimSuffix(s.Incident.Describe(s.Name), ".")+".\n")
		} else if len(s.WaitsFor) > 0 && selected {
			waits = append(waits, s.Name+" "+cluster.WaitText(s.WaitsFor)+".\n")
		}
	}
	for _, a := range alarm.List(alarm.Facts{Status: st}) {
		if (a.Code == alarm.GuestNotReady || a.Code == alarm.GuestAgent) && opts.selects(a.Service) {
			lines = append(lines, "Warning: "+a.Text+".\n")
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

func (opts options) selects(service string) bool {
	return opts.member == nil && (opts.service == nil || *opts.service == service)
}

// offHint says why the selected services without an incident are not running, the latest first.
func (c *command) offHint(st cluster.Status, opts options) (hint string) {
	const shown = 5
	off := slices.DeleteFunc(slices.Clone(st.Services), func(s cluster.Service) bool {
		isOff := s.State == cluster.Disabled || s.State == cluster.Stopped
		return !isOff || s.Incident != nil || len(s.WaitsFor) > 0 || !opts.selects(s.Name)
	})
	if len(off) == 0 || !st.Quorate {
		return ""
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	past, _ := wire.New("").History(ctx, "") // without it, fewer causes are known
	slices.SortStableFunc(off, func(a, b cluster.Service) int { return cmp.Compare(b.LastTransition, a.LastTransition) })
	for _, s := range off[:min(len(off), shown)] {
		if why := whyOff(s, past); why != "" {
			hint += fmt.Sprintf("%s is %s: %s. To start it, run clusvcadm -e %s\n", s.Name, s.State, why, cluster.ShellWord(s.Name))
		}
	}
	if len(off) > shown && hint != "" {
		hint += "clustat -s SERVICE shows why another service is not running.\n"
	}
	return hint
}

// whyOff returns the cause of a service's latest stop, or "" if that is unknown.
func whyOff(s cluster.Service, past []cluster.Entry) string {
	for _, e := range slices.Backward(past) {
		requested := slices.Contains([]cluster.Verb{cluster.Disable, cluster.Stop, cluster.ForceOff}, cluster.Verb(e.What))
		switch at := time.UnixMilli(e.Ended).Format("Jan _2 15:04"); {
		case e.Service != s.Name || e.To != 0:
		case requested && e.By != "" && (e.Result == cluster.Success || e.Result == cluster.Warning):
			return fmt.Sprintf("%s has requested that (%s)", e.By, at)
		case e.By == "" && e.From != 0 && e.Reason != "" && e.What != "lend-disk" && e.What != "announce":
			return fmt.Sprintf("%s (%s)", e.Reason, at)
		}
	}
	if s.Manual {
		return "its autostart is 0"
	}
	return ""
}
