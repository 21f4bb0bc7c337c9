package rgmanager

// storage is a node's fabric fencing state (fencing-quorum, "Unfencing").
type storage struct {
	// Host is the boot ID that the other fields refer to.
	Host string `json:",omitempty"`
	// Access is changed only by storage.apply.
	Access access `json:",omitempty"`
	// Registered: the node has been unfenced at least once since it booted, so a fabric
	// agent has a registration to remove.
	Registered bool `json:",omitempty"`
}

// access says whether a node can write to shared storage.
type access string

const (
	accessNone      access = ""          // must run <unfence> first, if it has one
	accessGranted   access = "granted"   // unfenced
	accessAttempted access = "attempted" // unfenced, but a fabric agent has been started against it
	accessDoubtful  access = "doubtful"  // the agent may have acted; must unfence again, whatever the node reports
	accessFenced    access = "fenced"    // fabric-fenced by this partition
	accessLost      access = "lost"      // fabric-fenced by another partition
)

// accessChange maps the states that an event changes to their successors.
type accessChange map[access]access

// The transition table of fabric fencing. Only a reboot or fence_node -U ends the two fenced states.
var (
	onReboot = accessChange{accessGranted: accessNone, accessAttempted: accessNone, accessDoubtful: accessNone,
		accessFenced: accessNone, accessLost: accessNone}
	onUnfenced = accessChange{accessNone: accessGranted, accessAttempted: accessGranted, accessDoubtful: accessGranted,
		accessFenced: accessGranted, accessLost: accessGranted}
	onReportedUnfenced = accessChange{accessNone: accessGranted}
	onUnfenceRequired  = accessChange{accessGranted: accessNone, accessAttempted: accessDoubtful}
	onAgentStarted     = accessChange{accessNone: accessDoubtful, accessGranted: accessAttempted, accessLost: accessFenced}
	onFenced           = accessChange{accessNone: accessLost, accessGranted: accessLost, accessAttempted: accessFenced, accessDoubtful: accessFenced}
)

func (s *storage) apply(change accessChange) {
	if next, ok := change[s.Access]; ok {
		s.Access = next
	}
}

// rejoin takes in what a joining member reports about its host.
func (s *storage) rejoin(member Member) {
	if member.Host != s.Host && member.Host != "" {
		s.apply(onReboot)
	}
	s.apply(onUnfenceRequired)
	if member.Unfenced {
		s.apply(onReportedUnfenced)
	}
	s.Host, s.Registered = member.Host, member.Unfenced
}

func (s *storage) unfenced() bool { return s.Access == accessGranted || s.Access == accessAttempted }

func (s *storage) maybeCutOff() bool {
	return s.Access == accessAttempted || s.Access == accessDoubtful
}

func (s *storage) cutOff() bool { return s.Access == accessFenced || s.Access == accessLost }
