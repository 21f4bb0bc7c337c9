package cluster

import "errors"

// ErrManual says that a fence method waits for a person: fence_ack_manual.
var ErrManual = errors.New("waiting for fence_ack_manual")

// ErrUnstarted is for a start that failed before anything was begun, as when
// libvirt never answered: there is nothing to be cleaned up.
var ErrUnstarted = errors.New("nothing was started")

// ErrCutOff says that the node which was to fence another has itself been cut
// off from its storage.
var ErrCutOff = errors.New("this node has been cut off from its storage")

// Attempt is one run of a fence agent, or the reason why it was not run.
type Attempt struct {
	Method string `json:"method,omitempty"` // name in cluster.conf; empty: unfencing
	Device string `json:"device"`
	Agent  string `json:"agent,omitempty"` // empty when the device is not defined
	By     NodeID `json:"by,omitempty"`    // the member that ran it
	At     int64  `json:"at,omitempty"`    // its end, milliseconds since the epoch
	Error  string `json:"error,omitempty"` // its last words without secrets; empty: it reported success
}
