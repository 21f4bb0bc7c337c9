package resource

import (
	"slices"
	"strings"
	"time"

	"fangnetz/internal/model/conf"
)

// Call describes one run of an agent. It is self-contained: running it needs neither the configuration
// nor the agent's metadata.
type Call struct {
	Group    string // full name of the service, such as service:web
	Path     string `json:"Place"` // the resource's path in the service's tree, such as service:web/fs:data
	Resource string // type:name
	Type     string
	Program  string      // path of the agent; empty if none is installed
	Attrs    []conf.Attr // the resource's attributes that have a value, including inherited ones
	// Addresses are the service's IP addresses, without prefix lengths. The RHEL agents configure servers
	// to listen on them.
	Addresses []string

	Action   string
	Depth    int           // depth of a status check
	Interval int           `json:",omitempty"` // seconds between recurring status checks; 0 for a one-time check
	Args     []string      // arguments after the action: the target of a migration
	Timeout  int           // seconds, as passed to the agent; 0 if there is none, or with __enforce_timeouts
	Limit    time.Duration // time after which all processes of the agent are killed
	Idle     bool          // the agent does not list the action, so the call succeeds without running
	Hard     bool          // a stop with a shortened timeout
	First    bool          // the initial stop after a boot or after the service was added; existing mounts may be an administrator's
	Started  bool          // a stop of a resource that this node started successfully
	Others   int           // number of other uses of the same resource that may be active on this node
}

// call returns the Call that runs action a for the TreeNode.
func (p *TreeNode) call(a Action) Call {
	c := Call{Group: p.Group().Resource.FullName(), Path: p.Path(), Resource: p.Resource.FullName(), Type: p.Resource.Type.Name, Program: p.Resource.Type.Path,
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

// addresses returns the addresses of the ip resources that are direct children of the TreeNode.
func (p *TreeNode) addresses() []string {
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

// undo returns the Call that stops the TreeNode.
func (p *TreeNode) undo() Call {
	a, listed := p.Resource.action("stop")
	if !listed {
		a = Action{Name: "stop"}
	}
	c := p.call(a)
	c.Idle = !listed
	return c
}

// within returns c with its time limit reduced to `limit`. If `limit` is 0, c is unchanged. For a vm
// resource, a limit longer than hardTime (the stop timeout after quorum loss) is ignored, because the VM
// needs its own timeout to shut down.
func (c Call) within(limit time.Duration) Call {
	if limit > 0 && (c.Type != "vm" || limit <= hardTime) {
		c.Hard, c.Limit = true, min(c.Limit, limit)
	}
	return c
}

// The timeouts in an agent's metadata are hints that RHCS did not enforce, and some are only a few seconds.
// The following time limits apply instead, unless the administrator has set or enforced a timeout.
const (
	leastCheck = time.Minute      // minimum for a status check
	leastOther = 5 * time.Minute  // minimum for other actions that have a timeout
	unlimited  = 15 * time.Minute // limit for other actions without a timeout
)

// limit returns how long the action may run. That is exactly its timeout if the administrator has used
// __enforce_timeouts or <action timeout>. Otherwise the limits above apply.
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

// action returns the resource's first action with the given name, and reports whether there is one. Only
// status checks can have a depth other than 0.
func (r *Resource) action(name string) (Action, bool) {
	i := slices.IndexFunc(r.Actions, func(a Action) bool { return a.Name == name })
	if i < 0 {
		return Action{}, false
	}
	return r.Actions[i], true
}
