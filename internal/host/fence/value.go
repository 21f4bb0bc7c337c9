package fence

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"fangnetz/internal/model/conf"
)

// mismatches describes the attributes of l that contradict the agent's metadata or are implausible.
func (l line) mismatches() (problems []string) {
	for _, a := range l.attrs {
		value, _ := l.value(a.Key)
		if problem := l.meta.kind(a.Key).Mismatch(a.Key, value); problem != "" && a.Key != "action" {
			problems = append(problems, problem)
		} else if problem := implausibleWait(a.Key, value); problem != "" {
			problems = append(problems, problem)
		}
	}
	if _, given := l.value("action"); given && !l.meta.supports(l.action()) {
		var useful []string
		for _, a := range l.meta.Actions {
			if !slices.Contains(harmless, a.Name) {
				useful = append(useful, a.Name)
			}
		}
		problems = append(problems, fmt.Sprintf("%s has no action %q, so fencing fails: expected one of %s", l.name(), l.action(), strings.Join(useful, ", ")))
	}
	return problems
}

// implausibleWait describes a wait that is negative or so long that its unit is probably wrong.
func implausibleWait(key, value string) string {
	switch wait := time.Duration(conf.Atoi(value)) * time.Second; {
	case key != "delay" && key != "power_wait":
	case wait < 0:
		return fmt.Sprintf("%s %q is negative: expected a number of seconds", key, value)
	case wait > conf.LongFenceDelay:
		return fmt.Sprintf("%s %q postpones fencing and failover by %v; the unit is seconds", key, value, wait)
	}
	return ""
}

// kind returns the type of an attribute, or conf.Text if it is not known.
func (m *Metadata) kind(name string) conf.Kind {
	if p := m.parameter(name); p != nil {
		return conf.KindOf(p.Type, p.Options)
	}
	return conf.Text
}

// supports reports whether the agent lists an action. It returns true if the metadata is unknown.
func (m *Metadata) supports(action string) bool { return m == nil || m.action(action).Name != "" }

// leftBlank reports whether an attribute other than action is empty although its type is not free text. The
// RHEL 5 tools wrote unused form fields that way, as in auth="", and current agents fail on them.
func (l line) leftBlank(a conf.Attr) bool {
	return a.Value == "" && a.Key != "action" && l.meta.kind(a.Key) != conf.Text
}
