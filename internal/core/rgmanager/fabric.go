package rgmanager

// storage is a node's fabric fencing state: whether a fence agent such as fence_scsi has blocked its access to
// shared storage (docs/dev/rhcs/fencing-quorum.md, "Unfencing").
type storage struct {
	// BootID is the node's boot ID. The other fields describe the node since that boot.
	BootID string `json:"Host,omitempty"`
	// Access is changed only by storage.apply.
	Access access `json:",omitempty"`
	// Registered is set if the node has been unfenced at least once since it booted, so that a fabric fence
	// agent has a registration, such as a SCSI reservation key, to remove.
	Registered bool `json:",omitempty"`
}

// access describes whether a node can write to shared storage.
type access string

const (
	accessNone      access = ""          // the node must first run its <unfence> section, if it has one
	accessGranted   access = "granted"   // the node is unfenced
	accessAttempted access = "attempted" // the node is unfenced, but a fabric agent was started against it
	// accessDoubtful means that a fabric agent may have blocked the node's access. The node must unfence
	// again, even if it reports that it is unfenced.
	accessDoubtful access = "doubtful"
	accessFenced   access = "fenced" // fabric-fenced by this partition
	accessLost     access = "lost"   // fabric-fenced by another partition
)

// accessChange is the transition table for one event. It maps each affected state to its successor.
type accessChange map[access]access

// The transition tables of fabric fencing. A node leaves accessFenced and accessLost for an unfenced state
// only through a reboot or fence_node -U.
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

// rejoin updates the state from the boot ID and the unfencing status that a joining member reports.
func (s *storage) rejoin(member Member) {
	if member.BootID != s.BootID && member.BootID != "" {
		s.apply(onReboot)
	}
	s.apply(onUnfenceRequired)
	if member.Unfenced {
		s.apply(onReportedUnfenced)
	}
	s.BootID, s.Registered = member.BootID, member.Unfenced
}

func (s *storage) unfenced() bool { return s.Access == accessGranted || s.Access == accessAttempted }

func (s *storage) maybeFabricFenced() bool {
	return s.Access == accessAttempted || s.Access == accessDoubtful
}

func (s *storage) fabricFenced() bool { return s.Access == accessFenced || s.Access == accessLost }
