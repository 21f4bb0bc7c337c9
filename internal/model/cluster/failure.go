package cluster

import (
	"errors"
	"strings"
)

// ResourceFailure describes a failed operation on one resource of a service.
type ResourceFailure struct {
	Resource  string `json:"resource"`       // type:name of the resource; the service's name if the resource is unknown
	Operation string `json:"operation"`      // the agent operation: start, status, stop, ...
	Code      int    `json:"code"`           // exit status of the agent; -1 if there is none
	Output    string `json:"output"`         // last output lines with secrets redacted, or why there is no output
	Node      NodeID `json:"node,omitempty"` // the node on which the operation failed
	At        int64  `json:"at,omitempty"`   // time of the failure, in milliseconds since the epoch
}

// IsUnmount reports whether the stop of a file system has failed. f may be nil.
func (f *ResourceFailure) IsUnmount() bool {
	if f == nil || f.Operation != "stop" {
		return false
	}
	kind, _, _ := strings.Cut(f.Resource, ":")
	return kind == "fs" || kind == "clusterfs" || kind == "netfs" || kind == "Filesystem"
}

// FailureOf returns the ResourceFailure that err carries. If err carries none, the failure is attributed
// to the given service and operation. It returns nil if err is nil.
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
