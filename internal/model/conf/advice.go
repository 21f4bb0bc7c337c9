package conf

import (
	"slices"
	"time"

	"github.com/beevik/etree"
)

// shortToken is the shortest token timeout at which a busy host is not mistaken for a failed one.
const shortToken = time.Second

// LongFenceDelay is the longest plausible fencing delay. A larger value suggests a wrong unit.
const LongFenceDelay = 10 * time.Minute

// Advice returns suggestions and warnings for settings that are valid but could be improved, and warnings for
// VM settings that will make a start or migration fail. The result is sorted by position.
func (d *Document) Advice() Faults {
	c, _ := d.Config()
	r := &reader{d: d}
	root := d.root()
	nodes := root.SelectElement("clusternodes")
	if len(c.Nodes) == 2 && !c.TwoNode && c.Arbiter == nil && c.QuorumDisk == nil && c.Nodes[0].Votes == c.Nodes[1].Votes {
		r.fault(Advice, nodes, "", "the cluster has two nodes and two_node is not set: if one node fails, the other loses quorum")
	}
	totem := root.SelectElement("totem")
	if _, given := attr(totem, "token"); !given && len(c.Nodes) > 1 {
		at := totem
		if at == nil {
			at = root
		}
		r.fault(Advice, at, "", `detecting a failed node takes %v; <totem token="3000"/> gives faster failover`, c.Totem.Token)
	}
	if c.Totem.Token < shortToken && len(c.Nodes) > 1 {
		r.fault(Warning, totem, "token", "token %d: a node that is merely busy for that long is declared failed and fenced; expected at least %d", c.Totem.Token.Milliseconds(), shortToken.Milliseconds())
	}
	r.checkTimeouts(totem, c)
	if delay := c.FenceDaemon.PostFailDelay; delay > LongFenceDelay {
		r.warn(root.SelectElement("fence_daemon"), "post_fail_delay", "post_fail_delay postpones fencing and failover by %v; the unit is seconds", delay)
	}
	if c.Totem.Token > LongFenceDelay {
		r.warn(totem, "token", "token postpones the detection of a failed node by %v; the unit is milliseconds", c.Totem.Token)
	}
	manual := map[string]bool{}
	for _, fd := range c.FenceDevices {
		manual[fd.Name] = AgentKind(fd.Agent) == FenceManual
	}
	elements := byName(nodes)
	for _, n := range c.Nodes {
		override := slices.IndexFunc(n.Fence, func(m FenceMethod) bool {
			return slices.ContainsFunc(m.Devices, func(d Device) bool { return manual[d.Name] })
		})
		e := elements["clusternode:"+n.Name]
		switch {
		case override == 0 && len(n.Fence) == 1:
			r.fault(Advice, e, "", "clusternode %q has only fence_manual: if it fails, its services stay down until an administrator runs fence_ack_manual", n.Name)
		case override >= 0 && override < len(n.Fence)-1:
			r.fault(Advice, e, "", "clusternode %q has fence methods after fence_manual: they are never tried; put fence_manual last", n.Name)
		}
	}
	elements = byName(root.SelectElement("rm"))
	for _, s := range c.Services {
		if s.VM == nil {
			continue
		}
		for _, err := range s.VM.Refusals() {
			r.fault(Warning, elements[s.FullName()], "", "%s: %v", s.FullName(), err)
		}
	}
	r.faults.Sort()
	return r.faults
}

// FaultAt returns a fault located at the first element with the given name whose attribute key equals
// value. If there is no such element, the fault has no position.
func (d *Document) FaultAt(severity Severity, element, key, value, message string) Fault {
	d.indexOnce.Do(func() {
		d.index = map[[3]string]*etree.Element{}
		for _, e := range slices.Backward(d.root().FindElements("//*")) {
			for _, a := range e.Attr {
				d.index[[3]string{e.Tag, a.Key, a.Value}] = e
			}
		}
	})
	if e := d.index[[3]string{element, key, value}]; e != nil {
		return d.Fault(severity, Element{e: e}, key, message)
	}
	return Fault{File: d.file, Severity: severity, Message: message}
}

// Root returns the root element. The caller must not modify it.
func (d *Document) Root() Element { return Element{&Editor{tree: d.tree}, d.root()} }

// Fault returns a fault located at attribute key of an element, or at the element itself if key is empty
// or missing.
func (d *Document) Fault(severity Severity, at Element, key, message string) Fault {
	r := &reader{d: d}
	r.fault(severity, at.e, key, "%s", message)
	return r.faults[0]
}
