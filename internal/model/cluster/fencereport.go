package cluster

import (
	"fmt"
)

// FenceKind says who has fenced a node, or has tried to. The values are the terms of RHCS.
type FenceKind string

// The kinds of fencing.
const (
	FencedByAgent    FenceKind = "agent"    // the cluster, by its own decision
	FencedOnRequest  FenceKind = "external" // fence_node, or a program that uses its request
	FencedByOverride FenceKind = "override" // an administrator's acknowledgement
)

// FenceReport holds the facts of a history entry about a fencing.
type FenceReport struct {
	Kind  FenceKind `json:"kind"`
	Cause string    `json:"cause,omitempty"` // why the node had to be fenced
	// Method, Device and Agent are those of the last attempt, if there was one.
	Method string `json:"method,omitempty"`
	Device string `json:"device,omitempty"`
	Agent  string `json:"agent,omitempty"`
	Error  string `json:"error,omitempty"` // why the fencing has failed; it may be the output of an agent
}

// String returns the reason of the history entry.
func (r FenceReport) String() string {
	text := r.Cause
	if r.Kind == FencedByOverride {
		text = joinTexts("overridden", ": ", text)
	}
	if r.Device != "" {
		text = joinTexts(text, "; ", Attempt{Method: r.Method, Device: r.Device, Agent: r.Agent}.Describe())
	}
	return joinTexts(text, ": ", r.Error)
}

// Failure returns the cause of a failed fencing in one line.
func (r FenceReport) Failure() string {
	if r.Device != "" {
		return DeviceFailure(r.Device, r.Error)
	}
	return FenceCause(r.Error)
}

// Describe returns the method, device and agent of an attempt.
func (a Attempt) Describe() string {
	text := fmt.Sprintf("method %q, device %q", a.Method, a.Device)
	if a.Agent != "" {
		text += ", agent " + a.Agent
	}
	return text
}

func joinTexts(a, separator, b string) string {
	if a == "" || b == "" {
		return a + b
	}
	return a + separator + b
}
