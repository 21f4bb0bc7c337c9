package wire

import (
	"context"
	"slices"
)

// FenceBackend is the part of [Backend] that runs fence agents at an administrator's request.
type FenceBackend interface {
	// Fence runs the fence agents for the node named in q, and returns when they have finished. The agents run
	// on the local node.
	Fence(ctx context.Context, q FenceRequest) (FenceAnswer, error)
	// CheckFenceDevices tests fencing by querying the status of every fence device of every node.
	CheckFenceDevices(ctx context.Context, q FenceDeviceCheck) (FenceDeviceCheckAnswer, error)
}

// FenceAction is the operation that fence_node requests.
type FenceAction string

const (
	FenceOff    FenceAction = "fence"   // try the methods in order until one succeeds
	FenceOn     FenceAction = "unfence" // run all devices in <unfence>
	FenceStatus FenceAction = "status"  // only query the status
)

// FenceRequest is the request that fence_node sends.
type FenceRequest struct {
	Node       string      `json:"node,omitempty"` // empty means the local node
	Action     FenceAction `json:"action"`
	Method     int         `json:"method,omitempty"` // method for FenceStatus, numbered from 1; 0 means all
	Unreported bool        `json:"untold,omitempty"` // do not report a success to the cluster
	// Requester names the program that has decided on the fencing. It is empty for an administrator.
	Requester FenceRequester `json:"requester,omitempty"`
}

// FenceRequester is a program that requests fencing by itself.
type FenceRequester string

// FencePeerHandler is DRBD's fence-peer handler.
const FencePeerHandler FenceRequester = "fence-peer"

// FenceResult is the outcome of a FenceRequest.
type FenceResult string

const (
	FenceSuccess   FenceResult = "success"
	FenceFailed    FenceResult = "failed"
	FenceUndefined FenceResult = "undefined" // no device is configured for the action
)

// FenceAnswer is the response to a FenceRequest.
type FenceAnswer struct {
	Node     string      `json:"node"` // as spelled in cluster.conf
	Result   FenceResult `json:"result"`
	On       bool        `json:"on,omitempty"`   // for FenceStatus: a device reports that the node is on
	Reported bool        `json:"told,omitempty"` // the cluster has recorded the node as fenced
	Runs     []FenceRun  `json:"runs"`           // in execution order
	// Problem gives details about Result, if there are any.
	Problem string `json:"problem,omitempty"`
}

// FenceRun is the result of running the agent for one device of one fence method.
type FenceRun struct {
	Node   string `json:"node"`           // the node that the device fences
	From   string `json:"from"`           // the member that ran the agent
	Method int    `json:"method"`         // index of the method, from 0
	Device int    `json:"device"`         // index of the device in the method, from 0
	Name   string `json:"name"`           // the device's name
	Agent  string `json:"agent"`          // empty if the agent is unknown
	Result string `json:"result"`         // as worded by RHCS (docs/dev/rhcs/cman.md, "fence_node")
	Args   string `json:"args"`           // key=value pairs, each followed by a space; secrets appear as ***
	Error  string `json:"error"`          // the agent's last output, with secrets removed
	Exit   int    `json:"exit,omitempty"` // for a status query: the exit status of a failed agent, if known
}

// OK reports whether the run succeeded. An unsupported status action does not count as a failure.
func (r FenceRun) OK() bool {
	return r.Result == "success" || r.Result == "status on" || r.Result == "status off" || r.Result == StatusUnsupported
}

// StatusUnsupported is the Result of a device whose agent has no status action.
const StatusUnsupported = "status unsupported"

// Untested reports whether none of the devices supports a status query.
func Untested(runs []FenceRun) bool {
	return !slices.ContainsFunc(runs, func(r FenceRun) bool { return r.Result != StatusUnsupported })
}

// FenceDeviceCheck is the request that fence_check sends: a status query to all fence devices.
type FenceDeviceCheck struct {
	All   bool `json:"all,omitempty"`   // query from every member, not only from this node
	Force bool `json:"force,omitempty"` // run even if another fence_check is in progress on this node
	// Sample applies only with All. Each node's devices are then queried by two other members, not by all.
	Sample bool `json:"sample,omitempty"`
}

// NotMember is the NodeProblem.Problem in FenceDeviceCheckAnswer.Silent for a node that is not a member.
const NotMember = "the node is not a member"

// FenceDeviceCheckAnswer is the response to a FenceDeviceCheck.
type FenceDeviceCheckAnswer struct {
	Runs []FenceRun `json:"runs"` // by member, node, method and device, in cluster.conf's order
	// Silent lists the members that did not answer, and why. With FenceDeviceCheck.All, it also lists the nodes
	// that are not members.
	Silent []NodeProblem `json:"silent,omitempty"`
}

// Fence runs the fence agents for one node and waits for them to finish, with no timeout.
func (c *Client) Fence(ctx context.Context, q FenceRequest) (FenceAnswer, error) {
	return ask[FenceAnswer](ctx, c, "POST", FencePath, q)
}

// CheckFenceDevices queries the status of all fence devices and waits for the results, with no timeout.
func (c *Client) CheckFenceDevices(ctx context.Context, q FenceDeviceCheck) (FenceDeviceCheckAnswer, error) {
	return ask[FenceDeviceCheckAnswer](ctx, c, "POST", FenceDeviceCheckPath, q)
}
