package main

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"fangnetz/internal/model/alarm"
	"fangnetz/internal/model/cluster"
)

// incidentDelay is how long an incident, or its resolution, must last before it is reported. A service has an
// incident while the service should run but is not known to be fully running. The delay is needed because
// every ordinary failover and cluster start causes brief incidents.
const incidentDelay = alarm.IncidentDelay

// incidents tracks each service's incident, and produces an event when one begins, changes or ends.
type incidents struct {
	monitored bool
	quorum    string               // as in event
	open      map[string]*incident // keyed by service name
}

type incident struct {
	cluster.Incident                      // zero after the incident has ended
	since            time.Time            // when Kind last changed
	reported         cluster.IncidentKind // the kind that the last event reported
}

// observe updates the tracked incidents from a status. Monitoring pauses in maintenance mode, and without quorum
// unless services wait for newer state.
func (in *incidents) observe(st cluster.Status, now time.Time) {
	waits := slices.ContainsFunc(st.Services, func(s cluster.Service) bool { return s.Incident != nil })
	if in.monitored = (st.Quorate || waits) && st.Manager.Maintenance != cluster.InMaintenance; !in.monitored {
		return
	}
	in.quorum = quorumOf(st)
	current := map[string]cluster.Incident{}
	subjects := st.Services
	if p := st.Reboot; p != nil && p.Incident != nil {
		subjects = append(slices.Clip(subjects), cluster.Service{Name: cluster.RebootSubject, Incident: p.Incident})
	}
	for _, s := range subjects {
		known := in.open[s.Name]
		if s.Incident != nil {
			current[s.Name] = *s.Incident
			if known == nil {
				in.open[s.Name] = &incident{}
			}
		} else if known != nil && known.reported != "" && inTransition(s.State) {
			// The service is in transition, as during a new start attempt. Keep the reported incident open
			// until the outcome is known.
			current[s.Name] = known.Incident
		}
	}
	for name, i := range in.open {
		if current[name].Kind != i.Kind {
			i.since = now
		}
		i.Incident = current[name]
	}
}

func inTransition(s cluster.State) bool {
	return s != cluster.Started && s != cluster.Stopped && s != cluster.Disabled
}

// due returns an event for each change that has lasted for incidentDelay.
func (in *incidents) due(now time.Time) (events []event) {
	for _, name := range slices.Sorted(maps.Keys(in.open)) {
		i := in.open[name]
		if !in.monitored || now.Sub(i.since) < incidentDelay {
			continue
		}
		state, text := string(i.Kind), i.Describe(name)
		if i.Kind == "" {
			state, text = "resolved", "the incident of "+name+" is resolved"
			delete(in.open, name)
		}
		if i.Kind != i.reported {
			events = append(events, event{kind: "incident", text: text, quorum: in.quorum, incident: cmp.Or(i.Kind, i.reported),
				environment: map[string]string{"SERVICE": name, "STATE": state, "CAUSE": i.Cause}})
			i.reported = i.Kind
		}
	}
	return events
}
