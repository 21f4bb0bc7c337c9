package wire

import (
	"context"
	"slices"
)

// FenceBackend is the part of [Backend] that runs fence agents for a person.
type FenceBackend interface {
	// Fence runs the devices of one node here, now, and returns at their end.
	Fence(ctx context.Context, q FenceRequest) (FenceAnswer, error)
	// Rehearse asks every device of every node for its state.
	Rehearse(ctx context.Context, q Rehearsal) (RehearsalAnswer, error)
}

// FenceAction is what fence_node does.
type FenceAction string

const (
	FenceOff    FenceAction = "fence"   // the methods in order, until one succeeds
	FenceOn     FenceAction = "unfence" // all devices of <unfence>
	FenceStatus FenceAction = "status"  // look alone
)

// FenceRequest is what fence_node asks for.
type FenceRequest struct {
	Node       string      `json:"node,omitempty"` // empty: the local one
	Action     FenceAction `json:"action"`
	Method     int         `json:"method,omitempty"` // status: this one alone, from 1; 0: all
	Unreported bool        `json:"untold,omitempty"` // a success is not reported to the cluster
}

// FenceResult is the end of a FenceRequest.
type FenceResult string

const (
	FenceSuccess   FenceResult = "success"
	FenceFailed    FenceResult = "failed"
	FenceUndefined FenceResult = "undefined" // there is nothing to run
)

// FenceAnswer is how a FenceRequest went.
type FenceAnswer struct {
	Node     string      `json:"node"` // as cluster.conf writes it
	Result   FenceResult `json:"result"`
	On       bool        `json:"on,omitempty"`   // status: some device says that the node is on
	Reported bool        `json:"told,omitempty"` // the cluster took the success for its own
	Runs     []FenceRun  `json:"runs"`           // in order
	// Problem says more than Result does, if there is more to say.
	Problem string `json:"problem,omitempty"`
}

// FenceRun is one device of one method, and how its agent ended.
type FenceRun struct {
	Node   string `json:"node"`           // whose device it is
	From   string `json:"from"`           // the member that ran the agent
	Method int    `json:"method"`         // from 0, as Device
	Device int    `json:"device"`         //
	Name   string `json:"name"`           // of the device
	Agent  string `json:"agent"`          // empty: none is known
	Result string `json:"result"`         // in the original's words (cman, "fence_node")
	Args   string `json:"args"`           // key=value, a blank behind each; *** for what is secret
	Error  string `json:"error"`          // the agent's last words, without secrets
	Exit   int    `json:"exit,omitempty"` // status: the exit status of an agent that failed, where it is known
}

// OK reports whether the device did what it was asked for.
func (r FenceRun) OK() bool {
	return r.Result == "success" || r.Result == "status on" || r.Result == "status off" || r.Result == StatusUnsupported
}

// StatusUnsupported is the Result of a device whose agent has no status action.
const StatusUnsupported = "status unsupported"

// Untested reports whether none of the devices could be asked for its status.
func Untested(runs []FenceRun) bool {
	return !slices.ContainsFunc(runs, func(r FenceRun) bool { return r.Result != StatusUnsupported })
}

// Rehearsal is what fence_check asks for.
type Rehearsal struct {
	All   bool `json:"all,omitempty"`   // by every member, not by this node alone
	Force bool `json:"force,omitempty"` // also while another one is under way here
	// Sample restricts All: the devices of each node are queried by two other members.
	Sample bool `json:"sample,omitempty"`
}

// NotMember is the problem of a node in RehearsalAnswer.Silent that is not a member.
const NotMember = "the node is not a member"

// RehearsalAnswer is how a rehearsal went.
type RehearsalAnswer struct {
	Runs []FenceRun `json:"runs"` // by member, node, method and device, in cluster.conf's order
	// Silent lists the members that did not answer, and why.
	Silent []NodeProblem `json:"silent,omitempty"`
}

// Fence runs the devices of one node and waits for their end, without limit.
func (c *Client) Fence(ctx context.Context, q FenceRequest) (FenceAnswer, error) {
	return ask[FenceAnswer](ctx, c, "POST", FencePath, q)
}

// Rehearse asks all devices for their state and waits for their answers,
// without limit.
func (c *Client) Rehearse(ctx context.Context, q Rehearsal) (RehearsalAnswer, error) {
	return ask[RehearsalAnswer](ctx, c, "POST", RehearsePath, q)
}
