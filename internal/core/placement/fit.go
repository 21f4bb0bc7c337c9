package placement

import (
	"cmp"

	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
)

// The rules that reject a node or lower its score.
var (
	Exclusive     = reason.Define("exclusive", "exclusive: {0} runs there")
	Restricted    = reason.Define("restricted", "not in restricted domain {0}")
	OutsideDomain = reason.Define("outside-domain", "not in domain {0}, which has a member online")
	NoFailback    = reason.Define("no-failback", "the service runs on {1}, and domain {0} has nofailback")
	LowerPriority = reason.Define("lower-priority", "another node has priority in ordered domain {0}")
	NotReady      = reason.Define("not-ready", "not ready: {0}")
	NoLibvirt     = reason.Define("no-libvirt", "libvirtd has not reported its VMs yet")
	NoMemory      = reason.Define("no-memory", "not enough memory: {0} needed, {1} free")
	AntiAffinity  = reason.Define("anti-affinity", "anti-affinity group {0} has {1} there")
)

// Fitness rates a node for a VM by the node's worst health problem. Lower is better.
type Fitness int

// The degrees of fitness.
const (
	Healthy  Fitness = iota
	Unshared         // the VM would start on a disk that only this node has
	Lacking          // something that the VM needs is missing, but a libvirt hook may supply it
	Failing          // storage, an uplink or the system disk has failed
	Hanging          // a health probe hangs, so the VM may not be placed on the node
)

// Service describes the service that is placed.
type Service struct {
	Domain      *Domain
	Owner       cluster.NodeID // the node that runs the service, or 0
	Grouped     bool           // the service belongs to an anti-affinity group
	Constrained bool           // anti-affinity or memory placement applies to the service
}

// Node holds the facts about one node for one service.
type Node struct {
	ID            cluster.NodeID
	Unavailable   reason.Code // why the node accepts no services; empty if it accepts them
	Rival         string      // a service on the node that conflicts through exclusive=, if any
	AwaitsLibvirt bool        // the service has a VM, and libvirtd has not reported yet
	Fitness       Fitness
	NoCapacity    reason.Code // NoMemory or AntiAffinity, if the service does not fit
}

// Verdict says whether a service may run on a node, and why.
type Verdict struct {
	Node  cluster.NodeID
	Score Score
	Rival string      // a service on the node that conflicts through exclusive=, if any
	Full  bool        // the node is rejected only because of Node.NoCapacity
	Rule  reason.Code // the first rule that rejects the node or lowers its score, if any
}

// Allowed reports whether the service may run on the node.
func (v Verdict) Allowed() bool { return v.Score != Illegal && v.Rival == "" }

// Fit applies all filters to one node: exclusive services, failover domain, a missing report from libvirtd,
// hung health probes, free memory and strict anti-affinity. `online` lists the nodes that the caller chooses
// from; any other node is rejected. Node.Unavailable rejects no node by itself, and only sets Verdict.Rule.
func Fit(s Service, n Node, online cluster.NodeIDs) Verdict {
	v := Verdict{Node: n.ID, Rival: n.Rival}
	if online.Has(n.ID) {
		v.Score, v.Rule = s.Domain.Score(n.ID, s.Owner, online)
	}
	switch {
	case n.Rival != "":
		v.Rule = Exclusive
	case v.Score == Illegal:
	case n.AwaitsLibvirt:
		v.Score, v.Rule = Illegal, NoLibvirt
	case n.Fitness == Hanging:
		v.Score, v.Rule = Illegal, NotReady
	case n.NoCapacity != "":
		v.Score, v.Rule, v.Full = Illegal, n.NoCapacity, true
	}
	v.Rule = cmp.Or(n.Unavailable, v.Rule)
	return v
}
