package main

import (
	"fmt"
	"maps"
	"slices"

	"fangnetz/internal/model/cluster"
)

// event is one change in the cluster that scripts are notified of.
type event struct {
	cman        string               // CMAN_NOTIFICATION for the cman-notify.d scripts; if empty, they do not run
	kind        string               // ALERT for the alert.d scripts
	text        string               // a one-sentence description
	environment map[string]string    // further variables for the alert.d scripts, without the prefix ALERT_
	quorum      string               // "1" if the cluster is quorate, otherwise "0"
	incident    cluster.IncidentKind // the incident that has begun or ended, if any
}

func quorumOf(st cluster.Status) string {
	if st.Quorate {
		return "1"
	}
	return "0"
}

// The values of CMAN_NOTIFICATION
// (docs/dev/rhcs/fencing-quorum.md, "Start script variables, notifications, small tools").
const (
	stateChange  = "CMAN_REASON_STATECHANGE"
	configUpdate = "CMAN_REASON_CONFIG_UPDATE"
)

// compare returns the events that occurred between two statuses.
func compare(before, now cluster.Status) []event {
	var all []event
	quorum := quorumOf(now)
	add := func(cman, kind, text string, pairs ...string) {
		ev := event{cman: cman, kind: kind, text: text, quorum: quorum, environment: map[string]string{}}
		for i := 0; i+1 < len(pairs); i += 2 {
			ev.environment[pairs[i]] = pairs[i+1]
		}
		all = append(all, ev)
	}
	// Only the first quorum or node event carries stateChange, so that the cman-notify.d scripts run once per
	// membership change.
	state := stateChange
	ring := func(kind, text string, pairs ...string) {
		add(state, kind, text, pairs...)
		state = ""
	}
	if before.Quorate != now.Quorate {
		state, text := "formed", "the cluster has quorum"
		if !now.Quorate {
			state, text = "lost", "this partition has lost quorum"
		}
		ring("quorum", text, "STATE", state)
	}
	was := map[string]cluster.Member{}
	for _, m := range before.Members {
		was[m.Name] = m
	}
	for _, m := range now.Members {
		if m.Online != was[m.Name].Online {
			state := "offline"
			if m.Online {
				state = "online"
			}
			ring("node", m.Name+" is "+state, "NODE", m.Name, "STATE", state)
		}
	}
	for _, m := range now.Members {
		if m.Problem != "" && was[m.Name].Problem == "" {
			add("", "node", fmt.Sprintf("%s cannot run services: %s", m.Name, m.Problem), "NODE", m.Name, "STATE", "unusable")
		}
	}
	if before.Cluster.ConfigVersion != now.Cluster.ConfigVersion {
		add(configUpdate, "configuration", fmt.Sprintf("configuration %d is active", now.Cluster.ConfigVersion), "VERSION", fmt.Sprint(now.Cluster.ConfigVersion))
	}
	fencing(before, now, add)
	services(before, now, add)
	return all
}

// fencing adds an event for each node that starts or stops waiting to be fenced, and for failed
// attempts.
func fencing(before, now cluster.Status, add func(cman, kind, text string, pairs ...string)) {
	waits := func(st cluster.Status) map[cluster.NodeID]cluster.Fencing {
		all := map[cluster.NodeID]cluster.Fencing{}
		for _, f := range st.Fencing {
			all[f.Node] = f
		}
		return all
	}
	old, latest := waits(before), waits(now)
	for _, id := range slices.Sorted(maps.Keys(latest)) {
		f, name := latest[id], now.NodeName(id, "node "+id.String())
		if was, ok := old[id]; !ok {
			add("", "fencing", name+" is waiting to be fenced", "NODE", name, "STATE", "waiting")
		} else if f.Attempts > was.Attempts {
			add("", "fencing", fmt.Sprintf("fencing %s failed (attempt %d): %s", name, f.Attempts, f.LastError), "NODE", name, "STATE", "failed")
		}
	}
	for _, id := range slices.Sorted(maps.Keys(old)) {
		if _, ok := latest[id]; !ok {
			name := now.NodeName(id, "node "+id.String())
			add("", "fencing", name+" is no longer waiting to be fenced", "NODE", name, "STATE", "over")
		}
	}
}

// services adds an event for each change of a service's state or owner, and for split brain. It skips
// the transitional states starting and stopping.
func services(before, now cluster.Status, add func(cman, kind, text string, pairs ...string)) {
	was := map[string]cluster.Service{}
	for _, s := range before.Services {
		was[s.Name] = s
	}
	for _, s := range now.Services {
		old, known := was[s.Name]
		if len(s.DuplicateOn) > 1 && len(old.DuplicateOn) < 2 {
			add("", "service", fmt.Sprintf("%s is active on %d nodes (split brain)", s.Name, len(s.DuplicateOn)), "SERVICE", s.Name, "STATE", "duplicate")
		}
		if s.State == cluster.Starting || s.State == cluster.Stopping || known && s.State == old.State && s.Owner == old.Owner {
			continue
		}
		owner, text := "", fmt.Sprintf("%s is %s", s.Name, s.State)
		if s.Owner != 0 {
			owner = now.NodeName(s.Owner, "node "+s.Owner.String())
			text += " on " + owner
		}
		add("", "service", text, "SERVICE", s.Name, "STATE", s.State.String(), "NODE", owner)
	}
}
