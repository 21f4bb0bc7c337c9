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
// update, and a Fault for each consequence for a service: a warning if the service is removed, stopped or
// started, otherwise advice.
func (d *Document) Beside(running *Document, consequences []Consequence) Faults {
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
	if now.AdminGroup != "" && config.AdminGroup != now.AdminGroup {
		report(Warning, "cman", "admin_group", config.AdminGroup,
			"the members of group %q lose the right to administer the cluster, also in luci, and cannot undo this update; that leaves root%s", now.AdminGroup, suffix(" and group ", config.AdminGroup))
	}
	for _, c := range consequences {
		severity := Advice
		if c.Harm || c.Effect == Removed || c.Effect == Whole {
			severity = Warning
		}
		if c.stopsGuest {
			severity = Error
		}
		if element, name, ok := strings.Cut(c.Service, ":"); ok {
			report(severity, element, "name", name, "%s", c)
		}
	}
	return faults
}

// Consequence is a change, and what it does to its service.
type Consequence struct {
	Change
	Does string // empty if the change concerns no service
	Harm bool   // a service is stopped, restarted, moved or misplaced, or a stopped one is started

	stopsGuest bool // release 0.12 would stop the removed VM
}

// String returns a text such as `vm:web removed (WILL BE STOPPED on node1)`.
func (c Consequence) String() string {
	if c.Does == "" {
		return c.Change.String()
	}
	return fmt.Sprintf("%s (%s)", c.Change, c.Does)
}

// Consequences words cmand's forecast of an update for each of its changes, and then what else it does to
// services. It promises nothing about a service that the forecast lacks.
func Consequences(changes []Change, forecast []cluster.Impact) (all []Consequence) {
	impacts, told := map[string]cluster.Impact{}, map[string]bool{}
	for _, i := range forecast {
		impacts[i.Service] = i
	}
	for _, c := range changes {
		one := Consequence{Change: c}
		if i, known := impacts[c.Service]; known {
			one = c.with(i)
		} else if c.Service != "" {
			one.Does, one.Harm = "cmand gave no forecast, so the effect on the service is unknown", true
		}
		all, told[c.Service] = append(all, one), told[c.Service] || one.Harm || c.Effect == Added
	}
	for _, i := range forecast {
		c := Change{Subject: i.Service, Text: "is running", Service: i.Service, Effect: Indirect}
		if i.From == "" {
			c.Text = "is stopped"
		}
		if one := c.with(i); one.Harm && !told[i.Service] {
			all = append(all, one)
		}
	}
	return all
}

// OtherConsequences words what the release of a VM does to the other services.
func OtherConsequences(released string, forecast []cluster.Impact) []Consequence {
	return slices.DeleteFunc(Consequences(nil, forecast), func(c Consequence) bool { return c.Service == released })
}

// with words the impact of an update on the service of a change.
func (c Change) with(i cluster.Impact) Consequence {
	one := c.atOnce(i)
	switch later := i.Later; {
	case later.Service == "":
		return one
	case later.Stops:
		one.Does += "; " + later.When() + ", it WILL BE STOPPED" + suffix(", and started on ", later.To)
	default:
		one.Does += "; " + later.When() + ", it WILL BE MIGRATED to " + later.To
	}
	one.Harm = one.Harm || !i.MovesAnyway
	return one
}

// atOnce is Change.with without the later move. It names no node for a start, because that depends on the order in
// which other operations end.
func (c Change) atOnce(i cluster.Impact) Consequence {
	name, isVM := strings.CutPrefix(c.Service, "vm:")
	harm := func(text string) Consequence {
		return Consequence{Change: c, Does: text + suffix(": ", i.Problem), Harm: true}
	}
	stop := "WILL BE STOPPED on " + cmp.Or(i.From, i.Suspected)
	removes := c.Effect == Removed && i.From != "" && !i.Frozen && !i.Released // also if the stop must wait for its node
	switch {
	case c.Effect == Added:
		return Consequence{Change: c, Does: added(i, isVM), Harm: i.Stops}
	case removes && isVM:
		return Consequence{Change: c, Does: stop + " while a member runs release 0.12; disable it first, or use ccs --releasevm " + name, Harm: true, stopsGuest: true}
	case removes || i.Stops && i.To == "":
		return harm(stop)
	case i.Stops:
		return harm(stop + ", and started again")
	case i.From == "" && i.To != "":
		return harm("WILL BE STARTED; to keep it off, disable it")
	case i.From == "":
		return Consequence{Change: c, Does: cmp.Or(suffix("may still be running on ", i.Suspected), "not running")}
	case i.To != i.From:
		return harm("WILL BE MIGRATED from " + i.From + " to " + i.To)
	case c.Effect == Whole && !i.Frozen:
		return harm("WILL BE RESTARTED on " + i.From)
	case i.StopsLater:
		return harm("keeps running on " + i.From + " until the pending fencing has ended, and WILL THEN BE STOPPED")
	case i.Problem != "":
		return harm("keeps running on " + i.From + ", AGAINST THE NEW RULES")
	}
	return Consequence{Change: c, Does: c.spares(i)}
}

// spares words a change that leaves its service running on the same node.
func (c Change) spares(i cluster.Impact) string {
	switch {
	case i.Released:
		return "left running on " + i.From + ", unmanaged and without failover" + suffix(". ", i.Advice)
	case c.Effect == Removed:
		return "left running on " + i.From + " and no longer managed, because it is frozen"
	case c.Effect == Indirect:
		return "keeps running on " + i.From
	case c.Effect == NextStart:
		return "applies at the next start; keeps running on " + i.From
	case c.Effect == NextMigration:
		return "applies at the next migration; keeps running on " + i.From
	case c.Effect != Immediate && i.Frozen:
		return "applies when unfrozen; keeps running on " + i.From
	case c.Effect == Parts:
		return "applies immediately; the other resources keep running on " + i.From
	}
	return "applies immediately; keeps running on " + i.From
}

// added words the impact on a new service.
func added(i cluster.Impact, isVM bool) string {
	notStarted := "not started" + cmp.Or(suffix(": ", i.Problem), " because autostart is 0")
	switch {
	case !isVM && i.To != "":
		return "its resources are stopped on every node first; then it is started"
	case !isVM:
		return "its resources are stopped on every node first; it is " + notStarted
	case i.Stops:
		return "already runs, and WILL BE STOPPED on " + i.From + suffix(": ", i.Problem)
	case i.From != "":
		return "already runs, and is adopted without a restart" + suffix("; it runs there against the rules: ", i.Problem)
	case i.To != "":
		return "will be started, or left running if it already runs"
	}
	return notStarted + "; left running if it already runs"
}

// suffix returns a text with its introduction, or "" if the text is empty.
func suffix(introduction, text string) string {
	if text == "" {
		return ""
	}
	return introduction + text
}
