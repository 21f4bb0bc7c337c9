package conf

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"fangnetz/internal/model/cluster"
)

// Beside checks d as an update of the active configuration (`running`). It returns the errors that block the
// update. For each service change, it also returns a Fault that describes the effect: a warning if the
// service is removed or restarted, otherwise advice. `changes` lists the differences between the two
// configurations. st is the cluster status; if st is nil, service changes are omitted.
func (d *Document) Beside(running *Document, changes []Change, st *cluster.Status) Faults {
	var faults Faults
	report := func(severity Severity, element, key, value, format string, args ...any) {
		faults = append(faults, d.FaultAt(severity, element, key, value, fmt.Sprintf(format, args...)))
	}
	config, _ := d.Config()
	now, _ := running.Config()
	if config.Name != now.Name {
		report(Error, "cluster", "name", config.Name, "the running cluster is named %q, and an update cannot change the name", now.Name)
	}
	if config.Version <= now.Version {
		report(Error, "cluster", "config_version", strconv.Itoa(config.Version), "config_version %d must be greater than the active version, %d", config.Version, now.Version)
	}
	faults = append(faults, d.NeedsFullStop(now)...)
	if st == nil {
		return faults
	}
	consequence := Consequences(config, *st)
	for _, change := range slices.Concat(changes, Starts(config, *st)) {
		if change.Service == "" {
			continue
		}
		severity := Advice
		if change.Effect == Removed || change.Effect == Whole || change.Effect == Resumed {
			severity = Warning
		}
		element, name, _ := strings.Cut(change.Service, ":")
		report(severity, element, "name", name, "%s (%s)", change, consequence(change))
	}
	return faults
}

// Starts lists the stopped services that an update to `after` starts, whatever it changes.
func Starts(after *Config, st cluster.Status) (starts []Change) {
	if st.Manager.Locked || st.Manager.Maintenance != "" || after.Disabled {
		return nil
	}
	configured := after.ServicesByName()
	for _, s := range st.Services {
		tried := s.Retrying || s.AwaitsCapacity // the cluster starts it as soon as it can, also without an update
		if s.State == cluster.Stopped && s.Flags&cluster.Frozen == 0 && !tried && configured[s.Name] != nil {
			starts = append(starts, Change{Subject: s.Name, Text: "is stopped", Service: s.Name, Effect: Resumed})
		}
	}
	return starts
}

// Describe returns a line for each change of an update, with its consequence, and for each service that it starts.
func Describe(changes []Change, after *Config, st cluster.Status) (lines []string) {
	consequence := Consequences(after, st)
	for _, c := range slices.Concat(changes, Starts(after, st)) {
		if text := consequence(c); text != "" {
			lines = append(lines, fmt.Sprintf("%s (%s)", c, text))
		} else {
			lines = append(lines, c.String())
		}
	}
	return lines
}

// Consequences returns a function that describes the effect of a change on its service, given the service's
// state in st. The description is empty if the change concerns no service. `after` is the configuration that
// includes the changes.
func Consequences(after *Config, st cluster.Status) func(Change) string {
	configured, states := after.ServicesByName(), make(map[string]cluster.Service, len(st.Services))
	for _, s := range st.Services {
		states[s.Name] = s
	}
	return func(c Change) string { return c.consequence(configured[c.Service], states[c.Service], st) }
}

// Interrupts reports whether the change stops or restarts its service, whose status is `now`.
func (c Change) Interrupts(now cluster.Service) bool {
	managed := now.Owner != 0 && runs(now.State) && now.Flags&cluster.Frozen == 0
	return managed && (c.Effect == Removed || c.Effect == Whole)
}

func (c Change) consequence(s *Service, now cluster.Service, st cluster.Status) string {
	owner := ""
	for _, m := range st.Members {
		if now.Owner != 0 && m.ID == now.Owner && runs(now.State) {
			owner = cmp.Or(m.Name, m.ID.String())
		}
	}
	goesOn := ""
	if owner != "" {
		goesOn = "; keeps running on " + owner
	}
	switch c.Effect {
	case Added:
		switch {
		case s == nil:
		case s.VM == nil && s.Autostart:
			return "its resources are stopped on every node first; then it is started"
		case s.VM == nil:
			return "its resources are stopped on every node first; it is not started because autostart is 0"
		case slices.Contains(st.RunningUnmanaged(), s.Name):
			return "already runs, and is adopted without a restart"
		case !s.Autostart:
			return "not started because autostart is 0; left running if it already runs"
		case st.KeptRecords[c.Service] != 0:
			return "not started until the node that had it last has checked it; left running if it already runs"
		}
		return "will be started, or left running if it already runs"
	case Removed:
		switch {
		case owner == "":
			return withoutOwner(now, st)
		case now.Flags&cluster.Frozen != 0:
			return "left running on " + owner + " and no longer managed, because it is frozen"
		}
		if name, isVM := strings.CutPrefix(c.Service, "vm:"); isVM {
			return "WILL BE STOPPED on " + owner + "; to keep it running, use ccs --releasevm " + name
		}
		return "WILL BE STOPPED on " + owner
	case Resumed:
		if s != nil && s.Depend != "" {
			return "WILL BE STARTED if " + s.Depend + " runs; to keep it off, disable it"
		}
		return "WILL BE STARTED; to keep it off, disable it"
	case Immediate:
		return "applies immediately" + goesOn
	case NextStart:
		return "applies at the next start" + goesOn
	case NextMigration:
		return "applies at the next migration" + goesOn
	case Parts, Whole:
		switch {
		case owner == "":
			return withoutOwner(now, st)
		case now.Flags&cluster.Frozen != 0:
			return "applies when unfrozen; keeps running on " + owner
		case c.Effect == Whole:
			return "WILL BE RESTARTED on " + owner
		}
		return "applies immediately; the other resources keep running on " + owner
	}
	return ""
}

// runs reports whether a service in state s may be running on its owner.
func runs(s cluster.State) bool {
	switch s {
	case cluster.Stopped, cluster.Disabled, cluster.Uninitialized, cluster.Recovering:
		return false
	}
	return true
}

// withoutOwner returns "not running" for a service that no member owns, or a warning that the service may
// still be running if its state leaves that open.
func withoutOwner(s cluster.Service, st cluster.Status) string {
	switch s.State {
	case cluster.Recoverable, cluster.Failed, cluster.Uninitialized:
		return "may still be running on " + st.NodeName(s.LastOwner, "a node that has not reported")
	}
	return "not running"
}
