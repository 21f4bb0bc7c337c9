package resource

import (
	"slices"
	"strings"
	"time"

	"fangnetz/internal/model/conf"
)

// Call is one run of an agent, with all that it is given. It needs no
// configuration and no metadata any more.
type Call struct {
	Group    string // full name
	Place    string // Place.Path
	Resource string // type:name
	Type     string
	Program  string      // path; empty: none is installed
	Attrs    []conf.Attr // those that have a value at this place
	// Addresses are those of the service, without lengths: RHEL's agents of servers have them
	// listen there.
	Addresses []string

	Action   string
	Depth    int           // of a status
	Interval int           `json:",omitempty"` // s, of a recurring status check; 0: a probe
	Args     []string      // after the action: the target of a migration
	Timeout  int           // s, as the agent is told; 0: none, or it is enforced
	Limit    time.Duration // after which all its processes are killed
	Idle     bool          // the agent does not list the action: it succeeds without a run
	Hard     bool          // a stop that has little time
	First    bool          // a stop of what was not started here: an administrator may have mounted something there
	Started  bool          // a stop of what was started here with success
	Others   int           // places on this node that run the same resource, but for this one
}

// call makes what the agent of a place is given for an action.
func (p *Place) call(a Action) Call {
	c := Call{Group: p.Group().Resource.FullName(), Place: p.Path(), Resource: p.Resource.FullName(), Type: p.Resource.Type.Name, Program: p.Resource.Type.Path,
		Action: a.Name, Depth: a.Depth, Interval: a.Interval, Timeout: a.Timeout, Limit: a.limit(p.EnforceTimeouts), Addresses: p.Group().addresses()}
	if p.EnforceTimeouts {
		c.Timeout = 0
	}
	for _, v := range p.Resource.Values {
		if value, ok := p.Attr(v.Name); ok {
			c.Attrs = append(c.Attrs, conf.Attr{Key: v.Name, Value: value})
		}
	}
	return c
}

// addresses are those of the ip resources directly below a place.
func (p *Place) addresses() []string {
	var all []string
	for _, c := range p.Children {
		if c.Resource.Type.Name != "ip" {
			continue
		}
		text, _ := c.Attr("address")
		address, _, _ := strings.Cut(text, "/")
		all = append(all, address)
	}
	return all
}

// undo is the call that stops the place.
func (p *Place) undo() Call {
	a, listed := p.Resource.action("stop")
	if !listed {
		a = Action{Name: "stop"}
	}
	c := p.call(a)
	c.Idle = !listed
	return c
}

// within is the call with no more than limit; 0: as it is. More than hardTime leaves a
// machine all its own, as it could not shut down.
func (c Call) within(limit time.Duration) Call {
	if limit > 0 && (c.Type != "vm" || limit <= hardTime) {
		c.Hard, c.Limit = true, min(c.Limit, limit)
	}
	return c
}

// An agent's own time-outs are hints that nothing enforced, some of them a few
// seconds long; these bound what only they limit.
const (
	leastCheck = time.Minute      // for status
	leastOther = 5 * time.Minute  // for all else that has a time-out
	unlimited  = 15 * time.Minute // for what has none
)

// limit is how long the action may take: its time-out where the administrator
// wants that, by __enforce_timeouts or <action timeout>, else no less than the
// bounds above.
func (a Action) limit(enforced bool) time.Duration {
	timeout := time.Duration(a.Timeout) * time.Second
	switch {
	case timeout > 0 && (enforced || a.Limited):
		return timeout
	case a.Name == "status":
		return max(timeout, leastCheck)
	case timeout > 0:
		return max(timeout, leastOther)
	}
	return unlimited
}

// action returns one that the agent lists, at depth 0 but for status.
func (r *Resource) action(name string) (Action, bool) {
	i := slices.IndexFunc(r.Actions, func(a Action) bool { return a.Name == name })
	if i < 0 {
		return Action{}, false
	}
	return r.Actions[i], true
}
