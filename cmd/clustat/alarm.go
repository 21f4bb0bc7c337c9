package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/alarm"
	"fangnetz/internal/model/cluster"
)

// reportTime limits the wait for the protection report. The table is on the screen by then.
const reportTime = 2 * time.Second

// maxAlike limits the alarms with one code, so that a fault of all VMs does not scroll the table off the screen.
const maxAlike = 10

// withReport adds the protection report to the status that the table shows.
func (c *command) withReport(f alarm.Facts) alarm.Facts {
	if !f.Status.Quorate {
		return f
	}
	ctx, cancel := context.WithTimeout(context.Background(), min(c.timeout, reportTime))
	defer cancel()
	if report, err := wire.New("").Protection(ctx); err != nil {
		f.NoReport = wire.SystemError(err)
	} else {
		f.Report = &report
	}
	return f
}

// alarmList returns the selected alarms, the worst first. Indented lines say what to do.
func alarmList(f alarm.Facts, opts options) string {
	st := &f.Status
	all := slices.DeleteFunc(alarm.WithConsequences(f), func(a alarm.Alarm) bool { return !opts.selectsAlarm(st, a) })
	total, seen := map[alarm.Code]int{}, map[alarm.Code]int{}
	for _, a := range all {
		total[a.Code]++
	}
	var b strings.Builder
	advised := ""
	for _, a := range all {
		seen[a.Code]++
		if more := total[a.Code] - maxAlike; more > 1 && seen[a.Code] > maxAlike {
			if seen[a.Code] == maxAlike+1 {
				fmt.Fprintf(&b, "%d more alarms are of this kind; cmand doctor lists all.\n", more)
			}
			continue
		}
		level := a.Severity.String()
		fmt.Fprintf(&b, "%s%s: %s.\n", strings.ToUpper(level[:1]), level[1:], a.Text)
		for _, detail := range details(st, a) {
			if detail = strings.TrimSuffix(detail, "."); !strings.Contains(b.String(), detail) {
				fmt.Fprintf(&b, "  %s.\n", detail)
			}
		}
		if text := advice(st, a); text != advised {
			b.WriteString(text)
			advised = text
		}
	}
	return b.String()
}

// selectsAlarm applies -s and -m. A selected service also has the alarms that others explain.
func (opts options) selectsAlarm(st *cluster.Status, a alarm.Alarm) bool {
	switch {
	case opts.service == nil && opts.member == nil:
		return !a.Explained
	case opts.member != nil && a.Node == *opts.member:
		return !a.Explained
	case a.Service != "":
		return opts.selects(a.Service)
	case a.Node != "":
		return !a.Explained && fencingOf(st, a) != nil // every service may wait for that
	}
	return !a.Explained
}

// fencingOf returns the pending fencing that an alarm is about, or nil.
func fencingOf(st *cluster.Status, a alarm.Alarm) *cluster.Fencing {
	i := slices.IndexFunc(st.Fencing, func(f cluster.Fencing) bool { return st.NodeName(f.Node, "node "+f.Node.String()) == a.Node })
	if i < 0 || a.Code != alarm.NodeOffline && a.Code != alarm.FencingFailed {
		return nil
	}
	return &st.Fencing[i]
}

// details returns the causes of a wait that the text of its alarm may lack. Some may be empty.
func details(st *cluster.Status, a alarm.Alarm) []string {
	if f := fencingOf(st, a); f != nil {
		return []string{f.Cause()}
	}
	if a.Code == alarm.NoQuorum || a.Code == alarm.NoMessages {
		return []string{st.Waiting, st.Member(st.Local).Problem}
	}
	return nil
}

// advice returns the lines that say what to do about an alarm.
func advice(st *cluster.Status, a alarm.Alarm) string {
	if a.Planned() && (st.Reboot.Open() || st.Manager.Stopping) {
		return "" // the line about the plan explains it
	}
	if f := fencingOf(st, a); f != nil && f.Running {
		a.Action = "" // the node must stay on, and fence_ack_manual is refused
	}
	return a.Advice()
}
