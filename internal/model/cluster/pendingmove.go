package cluster

// MoveCause is why the cluster wants to move a running service.
type MoveCause string

// The values of MoveCause.
const (
	MoveForDrain    MoveCause = "drain"    // its node is drained
	MoveForShutdown MoveCause = "shutdown" // its node is shutting down, or is about to be fenced by fault_fencing
	MoveForReturn   MoveCause = "return"   // a drain or shutdown has moved it off its node
	MoveForFailback MoveCause = "failback" // its failover domain prefers another node
)

// PendingMove is an automatic move that has not begun.
type PendingMove struct {
	Cause    MoveCause `json:"cause"`
	Target   NodeID    `json:"target,omitempty"` // 0 until a node is chosen
	WaitsFor string    `json:"waits_for"`
}
