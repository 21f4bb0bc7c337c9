package main

import (
	"maps"
	"slices"
	"sync"
	"time"

	"fangnetz/internal/model/cluster"
)

// incidentDelay is how long an incident, or its resolution, must last before it is reported. A service has an
// incident while the service should run but is not known to be fully running. The delay is needed because
// every ordinary failover and cluster start causes brief incidents.
const incidentDelay = 30 * time.Second

// incidents tracks each service's incident, and produces an event when one begins, changes or ends. It is safe
// for concurrent use.
type incidents struct {
	mu        sync.Mutex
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
	in.mu.Lock()
	defer in.mu.Unlock()
	waits := slices.ContainsFunc(st.Services, func(s cluster.Service) bool { return s.Incident != nil })
	if in.monitored = (st.Quorate || waits) && st.Manager.Maintenance != cluster.InMaintenance; !in.monitored {
		return
	}
	if in.quorum = "0"; st.Quorate {
		in.quorum = "1"
	}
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
	in.mu.Lock()
	defer in.mu.Unlock()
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
			i.reported = i.Kind
			events = append(events, event{kind: "incident", text: text, quorum: in.quorum,
				environment: map[string]string{"SERVICE": name, "STATE": state, "CAUSE": i.Cause}})
		}
	}
	return events
}
