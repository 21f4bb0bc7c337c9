package main

import (
	"maps"
	"slices"
	"time"

	"fangnetz/internal/model/alarm"
	"fangnetz/internal/model/cluster"
)

// observer derives all events from cmand's answers.
type observer struct {
	facts     alarm.Facts
	seen      bool // facts has had a status
	incidents incidents
	alarms    alarm.Tracker
	also      func(alarm.Facts, time.Time) // receives the same facts as `alarms`
}

func newObserver(also func(alarm.Facts, time.Time)) *observer {
	return &observer{incidents: incidents{open: map[string]*incident{}}, alarms: alarm.Tracker{}, also: also}
}

// statusChanged takes a status from cmand's event stream.
func (o *observer) statusChanged(st cluster.Status, left bool, now time.Time) []event {
	var events []event
	if o.seen {
		events = compare(o.facts.Status, st)
	}
	// A cmand that has just started has no quorum yet, and one that leaves has given it up.
	routine := left || o.facts.Left || !o.facts.Status.Member(st.Local).Manager || !st.Member(st.Local).Manager
	o.facts.Status, o.facts.NoStatus, o.facts.Left, o.seen = st, "", left, true
	if left {
		o.facts.NoStatus = "it has been stopped"
	}
	o.incidents.observe(st, now)
	o.observe(now)
	return o.withAlarms(events, routine, now)
}

// polled takes the protection report, and whether cmand answers. The status stays that of the event stream.
func (o *observer) polled(f alarm.Facts, now time.Time) {
	o.facts.Report, o.facts.NoReport, o.facts.NoStatus = f.Report, f.NoReport, f.NoStatus
	o.facts.Status.Manager.ServiceRefusal = f.Status.Manager.ServiceRefusal // it changes without an event
	if o.seen || f.NoStatus != "" {
		o.observe(now)
	}
}

func (o *observer) observe(now time.Time) {
	o.alarms.Observe(o.facts, now)
	o.also(o.facts, now)
}

// due returns the events whose delay has passed.
func (o *observer) due(now time.Time) []event { return o.withAlarms(nil, false, now) }

// withAlarms adds the incidents and alarms that are due. An event that reports the same fault carries the alarm, so
// that no script is told twice. The alarm then does not wait, unless the event is routine.
func (o *observer) withAlarms(events []event, routine bool, now time.Time) []event {
	events = append(events, o.incidents.due(now)...)
	carrier := func(c alarm.Change) int {
		return slices.IndexFunc(events, func(ev event) bool { return ev.reports(c) })
	}
	early := func(c alarm.Change) bool { return (c.Ended || !c.Planned() && !routine) && carrier(c) >= 0 }
	for _, c := range o.alarms.Due(now, early) {
		if i := carrier(c); i >= 0 {
			maps.Copy(events[i].environment, alarmVariables(c))
		} else {
			events = append(events, alarmEvent(c, o.facts.Status))
		}
	}
	return events
}

// carriers has the events that report the beginning and the end of an alarm, other than those of incidents.
var carriers = map[alarm.Code]struct{ kind, raised, resolved string }{
	alarm.NoQuorum:      {"quorum", "lost", "formed"},
	alarm.NodeOffline:   {"node", "offline", "online"},
	alarm.NodeUnusable:  {"node", "unusable", ""},
	alarm.FencingFailed: {"fencing", "failed", "over"},
	alarm.Duplicate:     {"service", "duplicate", ""},
}

// reports tells whether an event says the same as a change, and carries no alarm yet.
func (ev event) reports(c alarm.Change) bool {
	env, known := ev.environment, carriers[c.Code]
	sameSubject := env["SERVICE"] == c.Subject || env["NODE"] == c.Subject || ev.kind == "quorum"
	switch {
	case !sameSubject || env["ALARM"] != "":
		return false
	case ev.kind == "incident":
		return alarm.OfIncident(ev.incident) == c.Code && c.Ended == (env["STATE"] == "resolved")
	case c.Ended:
		return ev.kind == known.kind && env["STATE"] == known.resolved
	}
	return ev.kind == known.kind && env["STATE"] == known.raised
}
