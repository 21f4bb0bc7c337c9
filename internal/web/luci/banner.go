package luci

import (
	"fmt"
	"slices"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/alarm"
	"fangnetz/internal/model/cluster"
)

// banner is a message about a problem, or about a setting that an administrator may forget to undo.
type banner struct {
	Bad           bool // a problem that no administrator has caused
	Severity      alarm.Severity
	Text          string
	Facts, Advice []alarm.Line // of an alarm, after its headline in Text
	Link          string       // URL of the page with details; may be empty
	More          string       // text of the link
	Lines         []string
	Services      []string // all affected services, if they are too many for Text
	Alike         []string // further risks of the same kind
	// Action and Command say what to do.
	Action, Command string

	subject string // the node or service whose page also shows the banner
	offline bool   // it is the alarm of an offline node
	past    *past  // set if it describes something that is over
	general bool   // every page shows it
}

// Critical reports whether the banner is that of a critical alarm.
func (b banner) Critical() bool { return b.Severity == alarm.Critical }

// Label names the severity, so that it does not depend on colour.
func (b banner) Label() string { return capitalized(b.Severity.String()) }

// stale is the age of the cluster status at which a banner says that cmand is not responding.
const stale = 3 * pulse

// attempts returns a sentence that says n attempts have failed.
func attempts(n int) string {
	if n == 1 {
		return "One attempt has failed"
	}
	return fmt.Sprintf("%d attempts have failed", n)
}

// responding reports whether the status is current.
func (p picture) responding(now time.Time) bool { return p.err == nil && now.Sub(p.received) <= stale }

// maxAlike limits the banners with one code, so that a fault that all VMs share does not fill the page.
const maxAlike = 3

// maxNamed is the longest list that cluster.Abbreviate keeps whole.
const maxNamed = 5

func (p picture) facts(now time.Time) alarm.Facts {
	f := alarm.Facts{Status: p.Status, Report: p.Protection, NoReport: p.noReport}
	switch {
	case p.received.IsZero() && p.err != nil:
		f.NoStatus = wire.SystemError(p.err) + ". The cluster state is unknown"
	case p.received.IsZero():
		f.NoStatus = "it is not responding. The cluster state is unknown"
	case !p.stopped() && !p.responding(now):
		f.NoStatus = "it is not responding. This page shows the state at " + clock(p.received)
	}
	return f
}

// banners returns the banners for a cluster status: alarms first, then notices. If `subject` is not empty, none about
// that node or service is left out.
func banners(p picture, now time.Time, subject string) (all []banner) {
	alarms := alarm.List(p.facts(now))
	total, shown := map[alarm.Code]int{}, map[alarm.Code]int{}
	alarms = slices.DeleteFunc(alarms, p.toldOtherwise)
	alarms, alike := firstRisks(alarms)
	for _, a := range alarms {
		total[a.Code]++
	}
	for _, a := range alarms {
		switch shown[a.Code]++; {
		case shown[a.Code] <= maxAlike || total[a.Code] == maxAlike+1 || a.Subject == subject && subject != "":
			b := p.alarmBanner(a)
			b.Alike = alike[a.Key()]
			all = append(all, b)
		case shown[a.Code] == maxAlike+1:
			all = append(all, banner{Bad: p.alarmBanner(a).Bad, Severity: a.Severity, Text: fmt.Sprintf("%d more alarms are of this kind.", total[a.Code]-maxAlike), Command: "cmand doctor"})
		}
	}
	if p.Planned() {
		return append(all, p.plannedStopBanner())
	}
	return append(p.withFailovers(all, now), p.notices()...)
}

// firstRisks keeps one alarm for each kind of risk, and returns the texts of the others by key. A lack of memory alone
// raises one for each node and each size of VM.
func firstRisks(alarms []alarm.Alarm) (kept []alarm.Alarm, others map[string][]string) {
	others = map[string][]string{}
	for _, a := range alarms {
		if texts, seen := others[a.Key()]; seen && a.Code == alarm.Unprotected {
			others[a.Key()] = append(texts, a.Text+".")
		} else {
			kept, others[a.Key()] = append(kept, a), nil
		}
	}
	return kept, others
}

// toldOtherwise reports whether the banner of a planned stop, a rolling reboot or a freeze says the same as an alarm.
// None of them covers a danger to data.
func (p picture) toldOtherwise(a alarm.Alarm) bool {
	if p.Planned() {
		dangers := []alarm.Code{alarm.CmandDown, alarm.NoMessages, alarm.FencingFailed, alarm.Duplicate, alarm.ServiceFailed}
		return !slices.Contains(dangers, a.Code) && !p.aboutFencing(a)
	}
	frozen := a.Code == alarm.Unprotected && a.Subject == string(cluster.RiskSuspended)
	return frozen || a.Planned() && (a.Code == alarm.NodeOffline || a.Code == alarm.NodeNotMember)
}

func (p picture) aboutFencing(a alarm.Alarm) bool {
	awaited := slices.ContainsFunc(p.Status.Fencing, func(f cluster.Fencing) bool { return p.NodeName(f.Node) == a.Node })
	return a.Code == alarm.FencingFailed || a.Code == alarm.NodeOffline && awaited
}

// LostNode returns the alarm of a node that has yet to be fenced.
func (p picture) LostNode(name string) []alarm.Line {
	for _, a := range alarm.WithConsequences(alarm.Facts{Status: p.Status}) {
		if a.Key() == alarm.Key(alarm.NodeOffline, name) {
			return a.Lines()
		}
	}
	return nil
}

func (p picture) alarmBanner(a alarm.Alarm) banner {
	lines := a.Lines()
	b := banner{Bad: a.Severity >= alarm.Warning && !a.Planned(), Severity: a.Severity, Text: lines[0].Text, Facts: lines[1:], Advice: a.Advice(),
		More: "Details", subject: a.Subject, offline: a.Code == alarm.NodeOffline}
	if len(a.Affects) > maxNamed && a.Code != alarm.GuestUnmanaged { // an unmanaged guest has no page
		b.Services = slices.SortedFunc(slices.Values(a.Affects), compareNatural)
	}
	switch {
	case p.aboutFencing(a):
		b.Link = "/fencing"
	case a.Service != "":
		b.Link = link("/service", "name", a.Service)
	case a.Node != "":
		b.Link = link("/node", "name", a.Node)
	case a.Code == alarm.GuestUnmanaged:
		b.Link = link("/vms", "filter", "unmanaged")
	default:
		b.general = a.Code != alarm.NoReport
	}
	return b
}

// notices describes what administrators have set, and what the cluster has repaired.
func (p picture) notices() (all []banner) {
	add := func(page, name, text string) {
		all = append(all, banner{Text: name + text, Link: link(page, "name", name), More: "Details"})
	}
	var frozen []string
	for i := range p.Status.Services {
		s := &p.Status.Services[i]
		recovered := s.Failure != nil && s.State == cluster.Started && s.Incident == nil
		if f := s.Failure; recovered && !p.toldAsHardStop(s) {
			add("/service", s.Name, fmt.Sprintf(" was recovered: %s of %s failed on %s.", f.Operation, f.Resource, p.NodeName(f.Node)))
			all[len(all)-1].past = &past{at: f.At, about: []string{s.Name}, events: 1}
		}
		if s.Flags&cluster.Frozen != 0 {
			frozen = append(frozen, s.Name)
		}
	}
	if len(frozen) > maxAlike {
		all = append(all, banner{Text: cluster.Abbreviate(frozen) + " are frozen and are not monitored or recovered.", Link: "/?filter=frozen#services", More: "Details"})
	} else {
		for _, name := range frozen {
			add("/service", name, " is frozen and is not monitored or recovered.")
		}
	}
	for _, m := range p.Status.Members {
		if m.Drained && !p.rebootsByPlan(m.ID) {
			add("/node", m.Name, " is drained. No services start on it.")
		}
		if m.ManagerStopped {
			add("/node", m.Name, " has rgmanager stopped. No services start on it until you run service rgmanager start there.")
		}
	}
	if plan := p.Status.Reboot; plan.Open() && plan.Incident == nil {
		all = append(all, banner{Text: plan.Notice() + ".", general: true})
	}
	return all
}

// bannersOf selects the banners for a page other than Status. `subject` is its title.
func bannersOf(all []banner, subject string) []banner {
	all = slices.DeleteFunc(all, func(b banner) bool { return !b.general && b.subject != subject })
	for i := range all {
		if all[i].Link != "/fencing" {
			all[i].Link = ""
		}
	}
	return all
}
