package rgmanager

import (
	"cmp"
	"fmt"
	"slices"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/wiring"
)

// FenceChecked reports the results of the status queries that Node has sent to fence devices.
type FenceChecked struct {
	Node cluster.NodeID
	// Problems maps each checked node to the reason why none of its fence methods passed. An empty string
	// means that one method passed.
	Problems map[cluster.NodeID]string
	// Faults describes a faulty device of each node in Problems that has one, even if another method has passed.
	Faults map[cluster.NodeID]string `json:",omitempty"`
	// SaysOff has the methods of those nodes that report them as off, by wiring.Method.Wiring.
	SaysOff map[cluster.NodeID][]string `json:",omitempty"`
}

func (FenceChecked) kind() string { return "fence-check" }

func (e FenceChecked) String() string {
	return fmt.Sprintf("fence devices of %s checked by %d", cluster.Plural(len(e.Problems), "node"), e.Node)
}

// fenceCheck is the latest result for the fence devices of one node.
type fenceCheck struct {
	Problem string `json:",omitempty"`
	By      cluster.NodeID
	At      Time
	Fault   string `json:",omitempty"`
}

// fenceCheckOverlap is how long, in milliseconds, failed checks by other members are ignored after one
// member's check has succeeded.
const fenceCheckOverlap = 60_000

// fenceChecked stores the results of a check. Members take turns at fencing, so it is enough if one member
// other than the victim can reach the devices.
func (m *Manager) fenceChecked(ev FenceChecked) {
	for victim, problem := range ev.Problems {
		n := m.node(victim)
		last := n.FenceCheck
		otherSucceeded := last != nil && last.Problem == "" && last.By != ev.Node && m.Now-last.At < fenceCheckOverlap
		if victim != ev.Node && (problem == "" || !otherSucceeded) {
			n.FenceCheck = &fenceCheck{Problem: problem, By: ev.Node, At: m.Now}
		}
		// No message is delivered between the end of a node and its leaving the membership, so a member was running.
		if mayBeOff := !n.isMember(); mayBeOff {
			continue
		}
		if victim != ev.Node { // the other member's success may precede a change of the device
			n.FenceCheck.Fault = ev.Faults[victim]
		}
		n.SaysOff = ev.SaysOff[victim]
	}
}

// FenceProblem returns why no fence method of a node passed its last status query.
func (m *Manager) FenceProblem(id cluster.NodeID) (problem string, checked bool) {
	if c := m.node(id).FenceCheck; c != nil {
		return c.Problem, true
	}
	return "", false
}

// FenceFault describes a device of a node that has failed its last status query, or returns "".
func (m *Manager) FenceFault(id cluster.NodeID) string {
	return cmp.Or(m.node(id).FenceCheck, &fenceCheck{}).Fault
}

// SaysOff returns the value of FenceChecked.SaysOff that is in effect for a node.
func (m *Manager) SaysOff(id cluster.NodeID) []string { return m.node(id).SaysOff }

// saysOff reports whether a method is known to call its running node off.
func (m *Manager) saysOff(id cluster.NodeID, method conf.FenceMethod) bool {
	power := wiring.PowerMethods(m.conf, conf.Node{Name: m.nodeName(id), Fence: []conf.FenceMethod{method}})
	return len(power) > 0 && slices.Contains(m.node(id).SaysOff, power[0].Wiring)
}

// miswiredMethods returns the indexes of those methods.
func (m *Manager) miswiredMethods(id cluster.NodeID) (indexes []int) {
	for i, method := range m.methods(id) {
		if m.saysOff(id, method) {
			indexes = append(indexes, i)
		}
	}
	return indexes
}
