package resource

import (
	"fmt"
	"strings"

	"fangnetz/internal/model/conf"
)

// change is a parsed <action> element. It comes either from an agent's metadata, or from cluster.conf,
// where it overrides an action of a resource (docs/dev/rhcs/services.md, "From `<rm>` to resources and trees").
type change struct {
	name              string
	depth             int
	all               bool // applies to all depths
	timeout, interval *int // seconds; nil leaves the value unchanged
	limited           bool
}

// action returns a new Action with the values of c.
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

// apply updates the matching actions, and returns the messages that RHCS printed for such updates. It
// returns nil if no action matches, or if a change for all depths sets nothing.
func (c change) apply(actions *[]Action) (output []string) {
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
		output = append(output, line)
	}
	return output
}

// seconds parses an optional duration into seconds. It returns nil if v is nil.
func seconds(v *string) *int {
	if v == nil {
		return nil
	}
	return new(conf.Seconds(*v))
}

// checks reports whether an action is a health check. Only health checks have a depth.
func checks(action string) bool { return action == "status" || action == "monitor" }

// override parses an <action> element of a resource in cluster.conf.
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
