package cluster

import "errors"

// ErrManual reports that a fence method is waiting for an administrator to run fence_ack_manual.
var ErrManual = errors.New("waiting for fence_ack_manual")

// ErrUnstarted reports that a start failed before it had any effect, for example because libvirt never
// responded. No cleanup is needed.
var ErrUnstarted = errors.New("nothing was started")

// ErrFabricFenced reports that this node cannot fence another node, because it has itself been cut off from its
// storage by fabric fencing.
var ErrFabricFenced = errors.New("this node has been cut off from its storage")

// Attempt records one run of a fence agent, or the reason why the agent was not run.
type Attempt struct {
	Method string `json:"method,omitempty"` // name in cluster.conf; empty for unfencing
	Device string `json:"device"`
	Agent  string `json:"agent,omitempty"` // empty when the device is not defined
	By     NodeID `json:"by,omitempty"`    // the member that ran the agent
	At     int64  `json:"at,omitempty"`    // end time, in Unix milliseconds
	Error  string `json:"error,omitempty"` // the agent's last output with secrets redacted; empty on success
}

// AckAdvice offers fence_ack_manual, and names its risk.
func AckAdvice(node string) string {
	return "if you have verified that the node is off, run fence_ack_manual " + node + "; if it is still on, that runs its guests twice"
}

// FenceAdvice offers fence_node, and names its cost.
func FenceAdvice(node string) string {
	return "fence_node " + node + " ends the wait, but switches its guests off hard"
}
