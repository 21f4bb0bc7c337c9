package replica

// Status is the protocol state of one replica. The three values are those of Viewstamped Replication
// Revisited, section 4.
type Status int

const (
	// Recovering means that the replica has no current state. It has just started, or it is waiting for a
	// snapshot or decoding one.
	Recovering Status = iota
	// ViewChange means that the members are comparing how recent their states are (see Claim), usually because
	// one has joined.
	ViewChange
	// Normal means that the manager applies each event as it is delivered.
	Normal
)

func (s Status) String() string {
	return [...]string{"recovering", "view change", "normal"}[s]
}

// Status returns the replica's status. A manager can exist in any status. Outside Normal it only holds the
// last known state, and makes no decisions.
func (r *Replica) Status() Status { return r.status }

// InStep reports whether the manager has applied all delivered events.
func (r *Replica) InStep() bool { return r.status == Normal }
