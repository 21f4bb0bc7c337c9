package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
)

// severity is the exit status of a Nagios plugin.
type severity int

const (
	checkOK severity = iota
	checkWarning
	checkCritical
	checkUnknown
)

func (s severity) String() string { return [...]string{"OK", "WARNING", "CRITICAL", "UNKNOWN"}[s] }

// maxCheckProblems limits the problems that the line names.
const maxCheckProblems = 3

// check implements --check.
func (c *command) check(ctx context.Context) int {
	st, err := c.ask()
	if err != nil {
		return c.checkResult(severityOf(err), "cannot contact cmand: "+wire.SystemError(err), "")
	}
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	report, err := wire.New("").Protection(ctx)
	found := checkProblems(st, report)
	if err != nil {
		s := checkUnknown // a report can be slow, or fail, while cmand works
		if _, again := c.ask(); again != nil {
			s = severityOf(again)
		}
		found[s] = append(found[s], "no protection report: "+wire.SystemError(err))
	}
	summary, data := checkCounts(st, report, err == nil)
	for _, s := range []severity{checkCritical, checkWarning, checkUnknown} {
		if problems := found[s]; len(problems) > 0 {
			text := strings.Join(problems[:min(len(problems), maxCheckProblems)], "; ")
			if more := len(problems) - maxCheckProblems; more > 0 {
				text += fmt.Sprintf("; and %d more", more)
			}
			return c.checkResult(s, text, data)
		}
	}
	return c.checkResult(checkOK, summary, data)
}

// severityOf rates a failed request for the status. A cmand that is stopped, hangs or exits is critical.
func severityOf(err error) severity {
	refusal, refused := errors.AsType[*wire.Refusal](err)
	if errors.Is(err, os.ErrPermission) || refused && (refusal.Code == wire.Denied || refusal.Code == wire.TooMany) {
		return checkUnknown
	}
	return checkCritical
}

// checkResult prints the plugin's line. A vertical bar in the text would begin the performance data.
func (c *command) checkResult(s severity, text, data string) int {
	text = strings.Join(strings.Fields(strings.ReplaceAll(text, "|", "/")), " ")
	fmt.Fprintln(c.stdout, strings.TrimSuffix(fmt.Sprintf("CLUSTER %s - %s | %s", s, text, data), " | "))
	return int(s)
}

// checkProblems lists the problems of a cluster by severity.
func checkProblems(st cluster.Status, report cluster.Protection) map[severity][]string {
	found := map[severity][]string{}
	add := func(s severity, applies bool, text string) {
		if applies {
			found[s] = append(found[s], strings.TrimSuffix(text, "."))
		}
	}
	add(checkCritical, !st.Quorate, strings.TrimSuffix("this node has no quorum: "+st.Waiting, ": "))
	add(checkCritical, st.Manager.ServiceRefusal == cluster.TryAgain, "this node receives no cluster messages")
	critical := slices.ContainsFunc(st.Services, func(s cluster.Service) bool { return s.Incident != nil && s.Incident.Kind != cluster.IncidentDegraded })
	for _, f := range st.Fencing {
		name := st.NodeName(f.Node, "node "+f.Node.String())
		add(checkCritical, f.Attempts > 0, name+" cannot be fenced: "+f.Cause())
		add(checkCritical, critical && f.Waiting != "", name+" awaits fencing: "+f.Waiting)
		add(checkWarning, f.Attempts == 0, strings.TrimSuffix(name+" awaits fencing: "+f.Waiting, ": "))
	}
	for _, s := range st.Services {
		add(checkCritical, len(s.DuplicateOn) > 1, s.Name+" is active on multiple nodes")
		if i := s.Incident; i != nil {
			add(checkWarning, i.Kind == cluster.IncidentDegraded, i.Describe(s.Name))
			add(checkCritical, i.Kind != cluster.IncidentDegraded, i.Describe(s.Name))
		}
	}
	add(checkWarning, st.Reboot.Open() && st.Reboot.Incident != nil, st.Reboot.Notice())
	add(checkWarning, st.Manager.Maintenance != "", "maintenance mode suspends recovery")
	add(checkWarning, st.Manager.Locked, "the cluster is locked")
	if d := st.Device; d != nil {
		device := "the " + d.Title() + " " + d.Name
		add(checkWarning, !d.Voting, strings.TrimSuffix(device+" does not vote: "+d.Problem, ": "))
		add(checkWarning, d.Voting && d.Problem != "", device+" has a fault: "+d.Problem)
		for _, name := range st.InactiveOnDisk() {
			add(checkWarning, true, name+" is not active on "+device)
		}
	}
	for _, m := range st.Members {
		add(checkWarning, !m.Online && m.Configured, m.Name+" is offline")
		add(checkWarning, m.Online && m.Problem != "", m.Name+" cannot run services: "+m.Problem)
		add(checkWarning, m.Online && !m.Manager && m.Problem == "", "the cmand of "+m.Name+" is not a member")
	}
	for _, r := range report.Risks {
		add(checkWarning, true, r.String())
	}
	for _, d := range report.Defects {
		add(checkCritical, d.Kind == cluster.DefectWiring, d.Text)
		add(checkWarning, d.Kind != cluster.DefectWiring, d.Text)
	}
	unmanaged := st.RunningUnmanaged()
	add(checkWarning, len(unmanaged) > 0, "running, but not in cluster.conf: "+cluster.Abbreviate(unmanaged))
	add(checkWarning, len(report.RunningDisabled) > 0, "disabled, but last seen running; enable or disable: "+cluster.Abbreviate(report.RunningDisabled))
	return found
}

// checkCounts returns the text for a cluster without problems, and the performance data.
func checkCounts(st cluster.Status, report cluster.Protection, reported bool) (summary, data string) {
	var nodes, online, started, incidents int
	for _, m := range st.Members {
		if !m.QuorumDevice {
			if nodes++; m.Online {
				online++
			}
		}
	}
	for _, s := range st.Services {
		if s.State == cluster.Started {
			started++
		}
		if s.Incident != nil {
			incidents++
		}
	}
	all, unmanaged := len(st.Services), len(st.RunningUnmanaged())
	unprotected := "U" // unknown
	if reported {
		unprotected = fmt.Sprint(len(report.Unprotected()) + len(report.RunningDisabled) + unmanaged)
	}
	summary = fmt.Sprintf("%d of %d nodes online, %d of %d services started", online, nodes, started, all)
	note := func(text string, names []string) {
		if len(names) > 0 {
			summary += "; " + text + ": " + cluster.Abbreviate(names)
		}
	}
	note("allowed on one node only", report.Pinned)
	note("failover unproven", report.Unproven)
	note("fence devices not queried yet", report.FenceUnchecked)
	note("unproven that fencing hits the right machine", report.FenceUnproven)
	note("fencing needs a BMC with power", report.FencedOnlyByBMC)
	return summary, fmt.Sprintf("nodes_online=%d;;;0;%d services_started=%d;;;0;%d incidents=%d;;;0;%[4]d unprotected=%[6]s;;;0;%[7]d",
		online, nodes, started, all, incidents, unprotected, all+unmanaged)
}
