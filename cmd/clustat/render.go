package main

import (
	"fmt"
	"io"
	"strings"
	"time"

	"fangnetz/internal/model/cluster"
)

// options are the command line's, but for those that end in a single line.
type options struct {
	member  *string // nil: all
	service *string // full name; nil: all
	long    bool
	fast    bool
	xml     bool
	json    bool // goes before xml
	watch   bool // what the original did not show may be shown
	user    bool // not root: members are shown as the ring lists them
	columns int
	form    form
}

// notFound is the exit status when what was named does not exist.
const notFound = 255

// render prints st and returns the exit status (clustat, "Order of events and
// exit codes"). Dates are in now's zone.
func render(w io.Writer, st cluster.Status, opts options, now time.Time) int {
	st.Members = withDevice(st)
	if opts.json {
		return renderJSON(w, st, opts)
	}
	v := newView(st, opts)
	if opts.xml { // refusals would stand before the document, and are said on stderr
		return renderXML(w, st, v, opts, now.Location())
	}
	refusals(w, st, opts)
	return renderText(w, st, v, opts, now)
}

// refusals says what the resource manager would not tell. It is not asked
// when a member alone is wanted.
func refusals(w io.Writer, st cluster.Status, opts options) {
	switch m := st.Manager; {
	case opts.member != nil || !m.Running:
	case m.ServiceRefusal != cluster.Success:
		fmt.Fprintf(w, "Service states unavailable: %s\n", opts.form.release.Words(m.ServiceRefusal))
	case m.MemberRefusal != cluster.Success && len(st.Services) > 0:
		fmt.Fprintf(w, "Member states unavailable: %s\n", opts.form.release.Words(m.MemberRefusal))
	}
}

// alarms lists what the original had no words for and an administrator must
// know, of what is asked for: a picture that is too old, services that run on
// several nodes at once, and nodes that are given nothing.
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

// memberStatus is the exit status for -m.
func memberStatus(e *entry) int {
	switch {
	case e == nil:
		return notFound
	case e.Online:
		return 0
	}
	return 1
}

// serviceStatus is the exit status for -s: the state's number unless it runs
// or is about to.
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

// managerWord returns the word for e's resource manager, or "".
func (v view) managerWord(e entry) string {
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

// date is ctime(3)'s form without the newline.
func date(t time.Time) string { return t.Format("Mon Jan _2 15:04:05 2006") }
