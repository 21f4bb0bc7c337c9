package cluster

import "slices"

// StorageState is the state of a node's shared storage: DLM, shared volume groups and GFS2.
// It is empty on a node that uses none of them.
type StorageState string

// The storage states.
const (
	StorageStarting    StorageState = "starting"
	StorageReady       StorageState = "ready"
	StorageFailed      StorageState = "failed" // the start failed, and cmand keeps retrying it
	StorageStopping    StorageState = "stopping"
	StorageStopped     StorageState = "stopped"
	StorageUnavailable StorageState = "unavailable" // configured, but a prerequisite such as a package is missing
)

// Storage is what a node reports about its shared storage.
type Storage struct {
	State  StorageState `json:"state"`
	Reason string       `json:"reason,omitempty"` // why the storage is not ready
	// DLM is set while the node may hold DLM locks. It is set before dlm_controld starts.
	DLM        bool     `json:"dlm"`
	Lockspaces []string `json:"lockspaces,omitempty"` // sorted
}

// Blocks reports whether the node accepts no services because of its storage.
func (s Storage) Blocks() bool {
	return s.State != "" && s.State != StorageReady && s.State != StorageUnavailable
}

// Equal reports whether two reports are the same.
func (s Storage) Equal(o Storage) bool {
	return s.State == o.State && s.Reason == o.Reason && s.DLM == o.DLM && slices.Equal(s.Lockspaces, o.Lockspaces)
}

// StorageDemand is what the cluster currently allows and requires of a node's storage.
type StorageDemand struct {
	Wait       string   // why lockspaces must not be joined yet; empty if they may be
	Announced  bool     // the replicated state shows Storage.DLM set for this node
	Leave      bool     // the node has stopped its services and waits for its storage to stop
	Shutdown   bool     // the host is shutting down
	Lockspaces []string // the lockspaces of all members
}
