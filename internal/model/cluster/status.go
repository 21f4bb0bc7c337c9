package cluster

import "slices"

// Status is all that clustat shows, as one node's cmand sees it. It travels
// as the answer to GET /v1/status.
type Status struct {
	Cluster  Info      `json:"cluster"`
	Local    NodeID    `json:"local"`
	Quorate  bool      `json:"quorate"`
	Members  []Member  `json:"members"`  // in cluster.conf's order, then what else the ring knows; nil: no list to be had
	Services []Service `json:"services"` // in cluster.conf's order

	// Age is how long ago the node last heard itself through the ring,
	// milliseconds: the status is of that time. It is some seconds while all
	// is well; when it is too long Manager refuses with TryAgain.
	Age int64 `json:"age"`

	// ConfigReadable is false when cmand runs with a configuration that it
	// could not read again; clustat then lists members as the ring knows them.
	ConfigReadable bool `json:"config_readable"`
	// Manager says whether the resource manager answers. Refusals are
	// Success when it does; NoQuorum, Denied, or TryAgain when the picture is too
	// old, when it does not.
	Manager Manager `json:"manager"`
	// Fencing lists the nodes that are being fenced, sorted by id.
	Fencing []Fencing `json:"fencing,omitempty"`
	// Violations lists the anti-affinity groups whose services share a node.
	Violations []Violation `json:"anti_affinity_violations,omitempty"`
	// Device is the quorum device; nil if there is none.
	Device *QuorumDevice `json:"quorum_device,omitempty"`
}

// Info names the cluster.
type Info struct {
	Name          string `json:"name"`
	ID            uint32 `json:"id"`         // cluster id, from the name (cman, "Cluster id")
	Generation    uint64 `json:"generation"` // sequence number of the current ring
	ConfigVersion int    `json:"config_version"`
}

// Manager is the resource manager's readiness.
type Manager struct {
	Running        bool   `json:"running"`
	ServiceRefusal Result `json:"service_refusal"`
	MemberRefusal  Result `json:"member_refusal"`
	Locked         bool   `json:"locked,omitempty"` // clusvcadm -l: nothing is started
	// Maintenance is set by clusvcadm --maintenance.
	Maintenance Maintenance `json:"maintenance,omitempty"`
	// Stopping: nodes are leaving, and the others would have no quorum without them.
	Stopping bool `json:"stopping,omitempty"`
	// MixedReleases: a member runs an older release than this node.
	MixedReleases bool `json:"mixed_releases,omitempty"`
}

// NodeName returns a member's name, or unknown.
func (st Status) NodeName(id NodeID, unknown string) string {
	for _, m := range st.Members {
		if m.ID == id && !m.QuorumDevice {
			return m.Name
		}
	}
	return unknown
}

// Member returns the member with an ID, or the zero value.
func (st Status) Member(id NodeID) Member {
	if i := slices.IndexFunc(st.Members, func(m Member) bool { return m.ID == id }); i >= 0 {
		return st.Members[i]
	}
	return Member{}
}

// Service returns the service of that full name. One that is not there has only its name.
func (st Status) Service(name string) Service {
	if i := slices.IndexFunc(st.Services, func(s Service) bool { return s.Name == name }); i >= 0 {
		return st.Services[i]
	}
	return Service{Name: name}
}

// Member is one line of clustat's member table.
type Member struct {
	Name         string `json:"name"`
	ID           NodeID `json:"id"`
	Configured   bool   `json:"configured"`             // in cluster.conf
	Known        bool   `json:"known"`                  // the ring knows or knew it
	Online       bool   `json:"online"`                 // in the ring now
	Local        bool   `json:"local"`                  //
	Manager      bool   `json:"manager"`                // its cmand is up
	Master       bool   `json:"master"`                 // event master (central processing)
	QuorumDevice bool   `json:"quorum_device"`          //
	Drained      bool   `json:"drained,omitempty"`      // clusvcadm --drain: nothing is started there
	ClockOffset  *int64 `json:"clock_offset,omitempty"` // its clock less most members' clocks, ms; nil: not known
	Problem      string `json:"problem,omitempty"`      // why it is given nothing though its cmand is up, such as a failed unfencing
	// NeededForQuorum: the other members would stop their services if this one left.
	NeededForQuorum bool `json:"needed_for_quorum,omitempty"`
	// Storage is nil if the node uses no shared storage or its cmand is down.
	Storage *Storage `json:"storage,omitempty"`
	// Capacity is nil until the node has reported its size, and while its cmand is down.
	Capacity *Capacity `json:"capacity,omitempty"`
}

// Service is one line of clustat's service table.
type Service struct {
	Name           string `json:"name"`  // with its type: vm:web
	State          State  `json:"state"` // number
	Flags          Flags  `json:"flags"`
	Owner          NodeID `json:"owner"`      // 0: none
	LastOwner      NodeID `json:"last_owner"` // 0: none
	Restarts       int    `json:"restarts"`
	LastTransition int64  `json:"last_transition"` // seconds since the epoch, 0: never
	// Failure is the latest since it was last started for another reason than a
	// recovery; nil: none.
	Failure     *ResourceFailure `json:"failure,omitempty"`
	Manual      bool             `json:"manual,omitempty"`       // its autostart is 0
	MaxRestarts int              `json:"max_restarts,omitempty"` // on one node, before it is relocated; 0: no limit
	// Incident is set while the service should run and is not known to be running completely.
	Incident *Incident `json:"incident,omitempty"`
	// Record is the replication status of a VM's record; nil if there is none.
	Record *RecordStatus `json:"record,omitempty"`
	// DuplicateOn is set when the VM was seen on several nodes at once: on all
	// of these. Until that is cleared it is neither started nor migrated.
	DuplicateOn NodeIDs `json:"seen,omitempty"`
	// NoFailoverTarget is set for a started VM that no other node could start now. It is
	// never set if cluster.conf allows the VM on one node only.
	NoFailoverTarget bool `json:"no_failover_target,omitempty"`
	// NotReady lists the nodes on which the VM fails the readiness check. With
	// NoFailoverTarget it also lists the nodes that placement rejects.
	NotReady []NotReady `json:"not_ready,omitempty"`
	// FailedResources names the failed non-critical resources, separated by commas.
	FailedResources string `json:"failed_resources,omitempty"`
	// AwaitsRoom is set while memory or strict anti-affinity keeps the service from starting.
	AwaitsRoom bool `json:"awaits_room,omitempty"`
	// Retrying is set while the cluster repeats the start of a service that is down.
	Retrying bool `json:"retrying,omitempty"`
	// Size is that of the VM, or of all VMs inside the service.
	Size Size `json:"size,omitzero"`
	// VMs names the VMs inside a <service>.
	VMs []string `json:"vms,omitempty"`
}

// NotReady is the reason why a VM cannot start on a node.
type NotReady struct {
	Node   NodeID `json:"node"`
	Reason string `json:"reason"`
}

// Fencing is one node that is waiting to be fenced or being fenced.
type Fencing struct {
	Node      NodeID `json:"node"`
	By        NodeID `json:"by"`       // the member that does it; 0: waiting
	Since     int64  `json:"since"`    // seconds since the epoch
	Attempts  int    `json:"attempts"` // finished, all failed
	LastError string `json:"last_error,omitempty"`
	// Tried are the attempts of the latest round, in their order, across methods
	// and members.
	Tried []Attempt `json:"tried,omitempty"`
}

// AwaitsFencing reports whether a node has yet to be fenced.
func (st Status) AwaitsFencing(id NodeID) bool {
	return slices.ContainsFunc(st.Fencing, func(f Fencing) bool { return f.Node == id })
}
