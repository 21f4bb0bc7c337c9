package cluster

import "errors"

// ResourceFailure is what has failed of a service, and what was said about it.
type ResourceFailure struct {
	Resource  string `json:"resource"`       // type:name; the service itself where no resource is known
	Operation string `json:"operation"`      // that its agent was to carry out: start, status, stop, ...
	Code      int    `json:"code"`           // exit status of the agent; -1: it has none
	Output    string `json:"output"`         // the last lines that it wrote, without secrets, or why there are none
	Node      NodeID `json:"node,omitempty"` // where
	At        int64  `json:"at,omitempty"`   // milliseconds since the epoch
}

// FailureOf returns what an error says of a resource; where it says nothing, it is
// the service whose operation has failed. It is nil for nil.
func FailureOf(err error, service, operation string) *ResourceFailure {
	if err == nil {
		return nil
	}
	if of, ok := errors.AsType[interface {
		error
		Failure() ResourceFailure
	}](err); ok {
		f := of.Failure()
		return &f
	}
	return &ResourceFailure{Resource: service, Operation: operation, Code: -1, Output: err.Error()}
}
