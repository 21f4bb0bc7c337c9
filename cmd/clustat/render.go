package main

import (
	"fmt"
	"io"
	"strings"
	"time"

	"fangnetz/internal/model/cluster"
)

// options holds the command-line options that control rendering. It excludes -v, -I and -Q.
type options struct {
	member   *string // nil means all members
	service  *string // full name; nil means all services
	long     bool
	fast     bool
	xml      bool
	json     bool // takes precedence over xml
	watch    bool // --watch was given, so warnings appear in the text output instead of on stderr
	user     bool // the user is not root, so members are listed as corosync reports them
	columns  int
	terminal bool // stdout is a terminal
	attended bool // stderr is one too, and the alarm list replaces the warnings of the text output
	compat   compatMode
}

// notFound is the exit status if the named member or service does not exist.
const notFound = 255

// render prints st and returns the exit status (docs/dev/rhcs/clustat.md, "Order of events and exit codes").
// Dates use the time zone of `now`.
func render(w io.Writer, st cluster.Status, opts options, now time.Time) int {
	st.Members = withDevice(st)
	if opts.json {
		return renderJSON(w, st, opts)
	}
	v := newView(st, opts)
	if opts.xml {
		// The caller prints "states unavailable" on stderr, so that no text precedes the XML document.
		return renderXML(w, st, v, opts, now.Location())
	}
	refusals(w, st, opts)
	return renderText(w, st, v, opts, now)
}

// refusals prints why the resource manager did not provide service or member states. It prints nothing
// with -m, which does not need the resource manager.
func refusals(w io.Writer, st cluster.Status, opts options) {
	switch m := st.Manager; {
	case opts.member != nil || !m.Running:
	case m.ServiceRefusal != cluster.Success:
		fmt.Fprintf(w, "Service states unavailable: %s\n", opts.compat.release.Message(m.ServiceRefusal))
	case m.MemberRefusal != cluster.Success && len(st.Services) > 0:
		fmt.Fprintf(w, "Member states unavailable: %s\n", opts.compat.release.Message(m.MemberRefusal))
	}
}

// alarms returns the important warnings that Fangnetz adds to the RHCS output, limited to the member or
// service that opts selects. They cover maintenance mode, a cluster that is stopping, an outdated status,
// nodes that cannot run services, and services that are active on several nodes.
func alarms(st cluster.Status, opts options) []string {
	var alarms []string
	if notice := st.Manager.Maintenance.Notice(); notice != "" {
		alarms = append(alarms, notice)
	}
	if st.Manager.Stopping {
		alarms = append(alarms, cluster.StoppingNotice)
	}
	if st.Manager.ServiceRefusal == cluster.TryAgain && st.Age > 0 {
		alarms = append(alarms, fmt.Sprintf("this node has received no cluster messages for %d s; this status may be out of date; check corosync and the cluster network", st.Age/1000))
	}
	for _, m := range st.Members {
		if m.Problem != "" && opts.service == nil && (opts.member == nil || *opts.member == m.Name) {
			alarms = append(alarms, fmt.Sprintf("%s cannot run services: %s", m.Name, m.Problem))
		}
	}
	for _, s := range sorted(st.Services) {
		if len(s.DuplicateOn) < 2 || opts.member != nil || opts.service != nil && *opts.service != s.Name {
			continue
		}
		alarms = append(alarms, fmt.Sprintf("%s is active on %s (split brain); stop all but one instance; until then it cannot be started or migrated", s.Name, strings.Join(memberNames(st, s.DuplicateOn), " and ")))
	}
	return alarms
}

func memberNames(st cluster.Status, ids cluster.NodeIDs) []string {
	var names []string
	for _, id := range ids {
		names = append(names, st.NodeName(id, "unknown"))
	}
	return names
}

// memberStatus returns the exit status for -m.
func memberStatus(e *entry) int {
	switch {
	case e == nil:
		return notFound
	case e.Online:
		return 0
	}
	return 1
}

// serviceStatus returns the exit status for -s: 0 if the service is starting, started or stopping, and
// otherwise the number of its state.
func serviceStatus(s *cluster.Service) int {
	if s == nil {
		return notFound
	}
	switch s.State {
	case cluster.Starting, cluster.Started, cluster.Stopping:
		return 0
	}
	return int(uint8(s.State))
}

// managerLabel returns the Status column's label for e's resource manager, or "" if none is running.
func (v view) managerLabel(e entry) string {
	switch {
	case !e.Manager:
		return ""
	case e.Master:
		return "RG-Master"
	case v.central():
		return "RG-Worker"
	}
	return "rgmanager"
}

// date formats t as ctime(3) does, without the newline.
func date(t time.Time) string { return t.Format("Mon Jan _2 15:04:05 2006") }
