package replica

// Status is what a replica is about: the three of Viewstamped Replication
// Revisited (section 4). Each node has its own.
type Status int

const (
	// Recovering: there is no copy that is up to date. The replica has just started,
	// or waits for the coordinator's snapshot, or has that read.
	Recovering Status = iota
	// ViewChange: a member has joined, and the members tell each other their claims.
	ViewChange
	// Normal: the copy takes each event as it is delivered.
	Normal
)

func (s Status) String() string {
	return [...]string{"recovering", "view change", "normal"}[s]
}

// Status is the replica's own. There may be a manager in each status. Unless that is
// Normal, it is the latest that is known, and decides nothing.
func (r *Replica) Status() Status { return r.status }

// InStep reports whether the manager is up to date with what was delivered.
func (r *Replica) InStep() bool { return r.status == Normal }
