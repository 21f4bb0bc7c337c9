package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/alarm"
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

// checkTime limits --check. NRPE and Nagios plugins time out after 10 s by default.
const checkTime = 5 * time.Second

var checkSeverities = map[alarm.Severity]severity{alarm.Critical: checkCritical, alarm.Warning: checkWarning, alarm.Unknown: checkUnknown}

// check implements --check.
func (c *command) check(ctx context.Context) int {
	ctx, cancel := context.WithTimeout(ctx, min(c.timeout, checkTime))
	defer cancel()
	facts, err := wire.New("").Facts(ctx)
	all := alarm.List(facts)
	if err != nil {
		return c.checkResult(severityOf(err), all[0].Text, "")
	}
	summary, data := checkCounts(facts.Status, *cmp.Or(facts.Report, &cluster.Protection{}), facts.Report != nil)
	result, texts := checkOK, []string{}
	for _, a := range all {
		if a.Severity == all[0].Severity {
			result, texts = checkSeverities[a.Severity], append(texts, a.Text)
		}
	}
	if more := len(texts) - maxCheckProblems; more > 0 {
		texts = append(texts[:maxCheckProblems], fmt.Sprintf("and %d more", more))
	}
	if result == checkOK {
		texts = slices.Insert(texts, 0, summary)
	}
	return c.checkResult(result, strings.Join(texts, "; "), data)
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
	_, err := fmt.Fprintln(c.stdout, strings.TrimSuffix(fmt.Sprintf("CLUSTER %s - %s | %s", s, text, data), " | "))
	if err != nil && s == checkOK {
		return int(checkUnknown)
	}
	return int(s)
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
