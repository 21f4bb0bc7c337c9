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
func alarmList(f alarm.Facts, opts options, width int) string {
	st := &f.Status
	all := slices.DeleteFunc(alarm.WithConsequences(f), func(a alarm.Alarm) bool { return !opts.selectsAlarm(st, a) })
	total, seen := map[alarm.Code]int{}, map[alarm.Code]int{}
	for _, a := range all {
		total[a.Code]++
	}
	var b strings.Builder
	var advised []alarm.Line
	for _, a := range all {
		seen[a.Code]++
		if more := total[a.Code] - maxAlike; more > 1 && seen[a.Code] > maxAlike {
			if seen[a.Code] == maxAlike+1 {
				fmt.Fprintf(&b, "%d more alarms are of this kind; cmand doctor lists all.\n", more)
			}
			continue
		}
		lines := a.Lines()
		planned := a.Planned() && (st.Reboot.Open() || st.Manager.Stopping) // the line about the plan explains it
		if advice := a.Advice(); !planned && !slices.Equal(advice, advised) {
			lines, advised = slices.Concat(lines, advice), advice
		}
		b.WriteString(alarm.Format(a.Severity.Label(), lines, width))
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
