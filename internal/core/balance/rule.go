package balance

import (
	"slices"
	"time"

	"fangnetz/internal/model/cluster"
)

const (
	// Rest is how long a VM stays where it is after any move or attempt.
	Rest = time.Hour
	// ReturnDelay is how long a failed node must have worked again before memory is evened out.
	ReturnDelay = 10 * time.Minute

	// MaxClearing is the number of VMs that may leave a target to make room for one.
	MaxClearing = 2

	minRelief = 3 * Percent  // by which a migration must lower the load of its source; on a large node, one CPU is enough
	minLead   = 5 * Percent  // by which the target must stay below the present load of the source
	maxBefore = 75 * Percent // the highest load of a node that can relieve another
	ceiling   = 90 * Percent // the highest load that a migration may give its target
)

// VM is a running VM of a Node.
type VM struct {
	Name string
	Figure
}

// Node is a possible source or target.
type Node struct {
	ID cluster.NodeID
	Host
	// Doubtful is set if a migration to the node has failed lately. It is then the last choice.
	Doubtful bool

	vms []VM
	sum Figure // of vms
}

// Place adds a VM that runs on the node now. It may have been measured on another one.
func (n *Node) Place(vm VM) {
	n.vms, n.sum = append(n.vms, vm), n.sum.plus(vm.Figure)
}

// with returns the highest load to expect if a VM joined the node.
func (n *Node) with(vm Figure) Share { return n.share(n.Other.plus(n.sum).plus(vm).high()) }

// StaysCalm reports whether the node could take a VM without becoming busy. The threshold is a percentage.
func (n *Node) StaysCalm(vm Figure, threshold int) bool {
	return n.with(vm) <= min(ceiling, Share(threshold)*Percent)
}

// Move is a migration and its expected effect. VM is empty if there is none.
type Move struct {
	VM                        string
	Use                       Use // of the VM
	From, To                  cluster.NodeID
	SourceBefore, SourceAfter Share
	TargetBefore, TargetAfter Share

	doubtful bool
}

func (m Move) gain() Share { return m.SourceBefore - max(m.SourceAfter, m.TargetAfter) }

func (m Move) beats(o Move) bool {
	switch {
	case o.VM == "":
		return true
	case m.doubtful != o.doubtful:
		return o.doubtful
	case m.gain() != o.gain():
		return m.gain() > o.gain()
	}
	return m.TargetAfter < o.TargetAfter
}

// Best returns the allowed migration off a busy node that most lowers the higher load of its two nodes.
// Among equal ones, the first in the order of the nodes and their VMs wins.
func Best(nodes []*Node, allowed func(vm string, to cluster.NodeID) bool) (best Move) {
	for _, from := range nodes {
		if !from.Busy() {
			continue
		}
		for _, vm := range from.vms {
			if negligible := from.share(vm.low()) < minRelief && vm.low() < CPU; negligible {
				continue
			}
			for _, to := range nodes {
				m := Move{VM: vm.Name, Use: vm.low(), From: from.ID, To: to.ID, doubtful: to.Doubtful,
					SourceBefore: from.Load(), SourceAfter: from.share(max(0, from.Used-vm.low())),
					TargetBefore: to.Load(), TargetAfter: to.with(vm.Figure)}
				worthwhile := to != from && m.TargetBefore <= maxBefore && m.TargetAfter <= min(ceiling, m.SourceBefore-minLead)
				if worthwhile && m.beats(best) && allowed(vm.Name, to.ID) {
					best = m
				}
			}
		}
	}
	return best
}

// Clearing returns up to MaxClearing consecutive migrations that free memory on a node. Each leaves its own target
// with the lowest possible load. Only their fields VM, From, To and TargetAfter are set.
func Clearing(nodes []*Node, id cluster.NodeID, allowed func(vm string, to cluster.NodeID) bool) (moves []Move) {
	from := nodes[slices.IndexFunc(nodes, func(n *Node) bool { return n.ID == id })]
	left, added := slices.Clone(from.vms), map[cluster.NodeID]Figure{}
	for range MaxClearing {
		best, chosen := Move{TargetAfter: ceiling + 1}, -1
		for i, vm := range left {
			for _, to := range nodes {
				after := to.with(added[to.ID].plus(vm.Figure))
				if suits := to != from && !to.Busy() && !to.Doubtful; suits && after < best.TargetAfter && allowed(vm.Name, to.ID) {
					best, chosen = Move{VM: vm.Name, From: id, To: to.ID, TargetAfter: after}, i
				}
			}
		}
		if chosen < 0 {
			break
		}
		moves, added[best.To] = append(moves, best), added[best.To].plus(left[chosen].Figure)
		left = slices.Delete(left, chosen, chosen+1)
	}
	return moves
}
