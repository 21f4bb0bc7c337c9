package resource

import (
	"fmt"
	"strings"

	"fangnetz/internal/model/conf"
)

// change is an <action>: one that an agent lists, or one with which the
// administrator changes a resource (services, "From `<rm>` to resources and
// trees").
type change struct {
	name              string
	depth             int
	all               bool // depths
	timeout, interval *int // s; nil: as they were
	limited           bool
}

// action is a new one.
func (c change) action() Action {
	a := Action{Name: c.name, Depth: c.depth, Limited: c.limited && c.timeout != nil}
	if c.timeout != nil {
		a.Timeout = *c.timeout
	}
	if c.interval != nil {
		a.Interval = *c.interval
	}
	return a
}

// apply changes what is there already, and returns what the original said of it:
// nil if there is no such action, or nothing to change.
func (c change) apply(actions *[]Action) (said []string) {
	if c.all && c.timeout == nil && c.interval == nil {
		return nil
	}
	for i := range *actions {
		a := &(*actions)[i]
		if a.Name != c.name || a.Depth != c.depth && !c.all {
			continue
		}
		line := fmt.Sprintf("Replacing action '%s' depth %d: ", a.Name, a.Depth)
		if c.timeout != nil {
			line += fmt.Sprintf("timeout: %d->%d ", a.Timeout, *c.timeout)
			a.Timeout, a.Limited = *c.timeout, c.limited
		}
		if c.interval != nil {
			line += fmt.Sprintf("interval: %d->%d", a.Interval, *c.interval)
			a.Interval = *c.interval
		}
		said = append(said, line)
	}
	return said
}

// seconds reads an optional duration. It is nil for nil.
func seconds(v *string) *int {
	if v == nil {
		return nil
	}
	return new(conf.Seconds(*v))
}

// checks reports whether an action has depths.
func checks(action string) bool { return action == "status" || action == "monitor" }

// override is the change that an <action> element in a resource asks for.
func override(e conf.Element) change {
	get := func(key string) *string {
		if v, ok := e.Attr(key); ok {
			return &v
		}
		return nil
	}
	c := change{timeout: seconds(get("timeout")), interval: seconds(get("interval")), limited: true}
	c.name, _ = e.Attr("name")
	depth := get("depth")
	if c.all = depth == nil || strings.HasPrefix(*depth, "*") || !checks(c.name); !c.all {
		c.depth = max(conf.Atoi(*depth), 0)
	}
	return c
}
