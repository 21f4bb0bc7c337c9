package cluster

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// Status is everything that clustat shows, as one node's cmand sees it. It is the response to GET
// /v1/status.
type Status struct {
	Cluster Info   `json:"cluster"`
	Local   NodeID `json:"local"`
	Quorate bool   `json:"quorate"`
	// Members lists the nodes in cluster.conf order, followed by other nodes that corosync knows. It is
	// nil if no list is available.
	Members  []Member  `json:"members"`
	Services []Service `json:"services"` // in cluster.conf order

	// Age is the age of the status in milliseconds: the time since this node last received one of its own
	// messages through corosync. A few seconds are normal. If the status is too old, Manager.ServiceRefusal
	// and Manager.MemberRefusal are TryAgain.
	Age int64 `json:"age"`

	// ConfigReadable is always true in cmand's responses. If it is false, clustat lists the members that
	// corosync knows instead of those in cluster.conf.
	ConfigReadable bool `json:"config_readable"`
	// Manager reports whether the resource manager accepts queries. If it does, ServiceRefusal and
	// MemberRefusal are Success. Otherwise they are NoQuorum, or TryAgain if the status is too old.
	Manager Manager `json:"manager"`
	// Fencing lists the nodes that are being fenced, sorted by id.
	Fencing []Fencing `json:"fencing,omitempty"`
	// Waiting says why this node has no quorum, and how to end that. It is empty with quorum.
	Waiting string `json:"waiting,omitempty"`
	// WaitingCause is Waiting without KeptUntil. It is set together with that time.
	WaitingCause string `json:"waiting_cause,omitempty"`
	// KeptUntil is when this node ends its services unless quorum returns, in seconds since the epoch, or 0.
	KeptUntil int64 `json:"kept_until,omitempty"`
	// EndedAt is when this node has done that, while it still has no quorum, or 0.
	EndedAt int64 `json:"ended_at,omitempty"`
	// OutageProblem says why a configured outage_timeout is not in effect on this node.
	OutageProblem string `json:"outage_problem,omitempty"`
	// LinksDown lists the cluster links over which this node cannot reach a node that it reaches otherwise.
	LinksDown []Link `json:"links_down,omitempty"`
	// Lasting has the sorted keys of the transient alarms whose delay has passed. It is nil if nothing times them.
	Lasting []string `json:"lasting,omitzero"`
	// Violations lists the anti-affinity groups whose services share a node.
	Violations []Violation `json:"anti_affinity_violations,omitempty"`
	// Balance is nil while balancing by load is off, and without quorum.
	Balance *Balance `json:"balance,omitempty"`
	// Device is the quorum device; nil if there is none.
	Device *QuorumDevice `json:"quorum_device,omitempty"`
	// Reboot is the latest rolling reboot, even if it has ended. It is nil if there was none, and without quorum.
	Reboot *RebootPlan `json:"reboot,omitempty"`
	// BackupDir, BackupLocal and BackupKeep are the attributes backup, backup_local and backup_keep of <rm>.
	BackupDir   string `json:"backup_dir,omitempty"`
	BackupLocal bool   `json:"backup_local,omitempty"`
	BackupKeep  int    `json:"backup_keep,omitempty"`
	// KeptRecords lists the VMs that have a record but are not in cluster.conf, by service name. The value is the
	// absent node that the VM would wait for if it were added, or 0. Only cmand's own validator sees this field.
	KeptRecords map[string]NodeID `json:"-"`
}

// Link is one of corosync's links to a node.
type Link struct {
	Node   NodeID `json:"node"`
	Number int    `json:"number"`
}

// Info identifies the cluster.
type Info struct {
	Name          string `json:"name"`
	ID            uint32 `json:"id"`         // cluster ID, derived from the name (docs/dev/rhcs/cman.md, "Cluster id")
	Generation    uint64 `json:"generation"` // sequence number of the current corosync membership
	ConfigVersion int    `json:"config_version"`
}

// Manager is the state of the resource manager.
type Manager struct {
	Running        bool   `json:"running"`
	ServiceRefusal Result `json:"service_refusal"`
	MemberRefusal  Result `json:"member_refusal"`
	Locked         bool   `json:"locked,omitempty"` // clusvcadm -l: nothing is started
	// Maintenance is set by clusvcadm --maintenance.
	Maintenance Maintenance `json:"maintenance,omitempty"`
	// Stopping is set while nodes are leaving and the remaining nodes would have no quorum without them.
	Stopping bool `json:"stopping,omitempty"`
	// StopMigrates is set if the VMs of a node migrate when its cmand stops.
	StopMigrates bool `json:"stop_migrates,omitempty"`
	// MixedReleases is set if a member runs an older release than this node.
	MixedReleases bool `json:"mixed_releases,omitempty"`
}

// NodeName returns the name of node id. If the node is not listed, it returns the fallback text that the
// caller passed as unknown.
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

// Service returns the service with the given full name. If there is none, only Name is set in the result.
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
	Known        bool   `json:"known"`                  // corosync knows the node, or knew it earlier
	Online       bool   `json:"online"`                 // in the current corosync membership
	Local        bool   `json:"local"`                  //
	Manager      bool   `json:"manager"`                // its cmand has joined and is not leaving, fabric-fenced or awaiting unfencing
	Master       bool   `json:"master"`                 // event master of RHCS's central processing mode; cmand never sets it
	QuorumDevice bool   `json:"quorum_device"`          //
	Drained      bool   `json:"drained,omitempty"`      // clusvcadm --drain: nothing is started there
	ClockOffset  *int64 `json:"clock_offset,omitempty"` // offset from the clock of most members, in ms; nil if unknown
	// ManagerStopped is set after `service rgmanager stop`. The node is a member, and takes no services.
	ManagerStopped bool `json:"rgmanager_stopped,omitempty"`
	// Flapping is set if the node has been lost three times in the last hour, without being fenced.
	Flapping bool `json:"flapping,omitempty"`
	// Damage has the events that this node has found, and that may have harmed the data of a VM.
	Damage []Damage `json:"damage,omitempty"`
	// BootConflicts is the node's latest report, also while it is offline.
	BootConflicts BootConflicts `json:"boot_conflicts,omitempty"`
	// OlderConfig is the node's latest report, until the next update.
	OlderConfig OlderConfig `json:"older_config,omitzero"`
	// Restarting is set while the members wait for the node's cmand to restart. Its services keep running.
	Restarting bool `json:"restarting,omitempty"`
	// Problem explains why the node gets no services although its cmand is running, such as failed
	// unfencing.
	Problem string `json:"problem,omitempty"`
	// NeededForQuorum is set if the other members would stop their services when this one left.
	NeededForQuorum bool `json:"needed_for_quorum,omitempty"`
	// LeftRunning lists the services that were removed from cluster.conf while frozen, and prevent the removal of this node.
	LeftRunning []string `json:"left_running,omitempty"`
	// Storage is nil if the node uses no shared storage or its cmand is down.
	Storage *Storage `json:"storage,omitempty"`
	// Capacity is nil until the node has reported its size, and while its cmand is down.
	Capacity *Capacity `json:"capacity,omitempty"`
}

// Service is one line of clustat's service table.
type Service struct {
	Name           string `json:"name"`  // including the type, e.g. vm:web
	State          State  `json:"state"` // encoded as a number
	Flags          Flags  `json:"flags"`
	Owner          NodeID `json:"owner"`      // 0 if none
	LastOwner      NodeID `json:"last_owner"` // 0 if none
	Restarts       int    `json:"restarts"`
	LastTransition int64  `json:"last_transition"` // seconds since the epoch; 0 means never
	// Failure is the latest failure of the service, or nil. A start clears it, unless the start is a
	// recovery or a retry.
	Failure     *ResourceFailure `json:"failure,omitempty"`
	Manual      bool             `json:"manual,omitempty"`       // autostart is 0
	MaxRestarts int              `json:"max_restarts,omitempty"` // restarts in place before relocation; 0 is unlimited
	// Domain is the name of the service's failover domain, if it has one.
	Domain string `json:"domain,omitempty"`
	// Incident is set while the service should be running, but is down, impaired or in an unknown state.
	Incident *Incident `json:"incident,omitempty"`
	// Suspended is set while an administrator has paused the VM, for example with virsh suspend.
	Suspended bool `json:"suspended,omitempty"`
	// Discrepancy is set if libvirt or a path is wrong about the running VM. Incident has the details.
	Discrepancy DiscrepancyKind `json:"discrepancy,omitempty"`
	// Record is the replication status of the VM's record, which holds its definition, UEFI variables and
	// similar state. It is nil if there is no record.
	Record *RecordStatus `json:"record,omitempty"`
	// DuplicateOn lists the nodes on which the VM was found active at the same time (split brain). Until
	// the condition is cleared, the VM is neither started nor migrated.
	DuplicateOn NodeIDs `json:"seen,omitempty"`
	// NoFailoverTarget is set for a started VM that no other node could start now. It is
	// never set if cluster.conf allows the VM on one node only.
	NoFailoverTarget bool `json:"no_failover_target,omitempty"`
	// NotReady lists the nodes on which the VM fails the readiness check. If NoFailoverTarget is set, it also
	// lists the nodes that the placement rules exclude.
	NotReady []NotReady `json:"not_ready,omitempty"`
	// FailedResources names the failed non-critical resources, separated by commas.
	FailedResources string `json:"failed_resources,omitempty"`
	// AwaitsCapacity is set while a lack of memory or strict anti-affinity keeps the service from starting.
	AwaitsCapacity bool `json:"awaits_room,omitempty"`
	// Retrying is set while the cluster repeats the start of a service that is down.
	Retrying bool `json:"retrying,omitempty"`
	// AwaitedNode is set if the service waits only for the fencing of nodes. It is the last owner if that is one of them.
	AwaitedNode NodeID `json:"awaited_node,omitempty"`
	// RestartsAt is when the fencing that the service waits for is expected to end, in seconds since the epoch. It is 0 if
	// that is uncertain, or if the service is Stranded.
	RestartsAt int64 `json:"restarts_at,omitempty"`
	// Stranded is set if the service waits for a fencing, and will not restart afterwards. StrandedBy says why.
	Stranded   bool   `json:"stranded,omitempty"`
	StrandedBy string `json:"stranded_by,omitempty"`
	// FaultFencing is set while fault_fencing is about to fence the service's node because of it.
	FaultFencing *FaultRemedy `json:"fault_fencing,omitempty"`
	// FaultRestart is set while fault_timeout is about to switch the guest off, in order to restart it.
	FaultRestart *FaultRemedy `json:"fault_restart,omitempty"`
	// Size is the memory and CPU count of the VM, or the total of all VMs inside the service.
	Size Size `json:"size,omitzero"`
	// PendingMove is set while the service waits to leave its node, or to return to the node that it had to leave.
	PendingMove *PendingMove `json:"pending_move,omitempty"`
	// Busy is why planned moves of the VM wait. A libvirt job or a freeze shows only after it has delayed a move.
	Busy string `json:"busy,omitempty"`
	// DiskMove is the latest clusvcadm --move-disk, even if it has ended.
	DiskMove *DiskMove `json:"disk_move,omitempty"`
	// WaitsFor lists the predecessors in the start order that delay the start of the service.
	WaitsFor []string `json:"waits_for,omitempty"`
	// Booting is set from the start of a VM until it is ready, or until its ready_timeout.
	Booting bool `json:"booting,omitempty"`
	// Unready is set from the expiry of ready_timeout until the guest is ready.
	Unready bool `json:"unready,omitempty"`
	// Agent is the state of the guest agent of a started VM with heartbeat="agent". It is empty until it is known.
	Agent AgentState `json:"agent,omitempty"`
	// Mirrors lists the DRBD resources that cmand manages for the VM.
	Mirrors []Mirror `json:"mirrors,omitempty"`
	// VMs names the VMs inside a <service>.
	VMs []string `json:"vms,omitempty"`
	// Backup is zero unless the cluster saves the VM.
	Backup Backup `json:"backup,omitzero"`
}

// FaultRemedy announces that a node will be fenced, or a guest switched off there, if the fault of a service lasts.
type FaultRemedy struct {
	Node NodeID `json:"node_id"`
	// At is the earliest time, in seconds since the epoch. It is 0 with Overdue, and once the node's other services are leaving.
	At int64 `json:"at,omitempty"`
	// Overdue is set if that time has passed beside an idle guest. The remedy follows as soon as the guest stalls.
	Overdue bool `json:"overdue,omitempty"`
	// Command prevents the remedy.
	Command string `json:"command"`
}

// ComingRemedy returns the remedy that will end the guest if its fault lasts, or nil.
func (s Service) ComingRemedy() *FaultRemedy { return cmp.Or(s.FaultFencing, s.FaultRestart) }

// WaitText describes Service.WaitsFor.
func WaitText(predecessors []string) string { return "waits for " + strings.Join(predecessors, ", ") }

// NotReady is the reason why a VM cannot start on a node.
type NotReady struct {
	Node   NodeID `json:"node"`
	Reason string `json:"reason"`
}

// Fencing is one node that is waiting to be fenced or being fenced.
type Fencing struct {
	Node      NodeID `json:"node"`
	By        NodeID `json:"by"`       // the member that is fencing the node; 0 while waiting
	Since     int64  `json:"since"`    // seconds since the epoch
	Attempts  int    `json:"attempts"` // number of failed passes through all of the node's fence methods
	LastError string `json:"last_error,omitempty"`
	// Waiting says what delays the fencing, until when, and how to end the wait.
	Waiting string `json:"waiting,omitempty"`
	// Wait has the facts of Waiting. It is nil if nothing delays the fencing.
	Wait *FencingWait `json:"wait,omitempty"`
	// NoDevice is set if the node has no fence method that fence_node could run.
	NoDevice bool `json:"no_device,omitempty"`
	// Running is set while the latest inquiry has found the node running. fence_ack_manual is then refused.
	Running bool `json:"running,omitempty"`
	// Tried lists the fence agent runs of the latest pass through the node's fence methods, oldest first,
	// whichever member ran them.
	Tried []Attempt `json:"tried,omitempty"`
}

// FencingWait is the delay of a fencing. The times are in seconds since the epoch, and 0 if they are unknown or past.
type FencingWait struct {
	Why    string `json:"why"`
	Remedy string `json:"remedy"`          // how to end the wait, and at what cost
	Alive  bool   `json:"alive,omitempty"` // the node is known to be running
	Until  int64  `json:"until,omitempty"` // the latest end of the wait
	// FencedAt is when the node is fenced if nothing changes. It is 0 unless a watchdog or a responding device can do that.
	FencedAt int64 `json:"fenced_at,omitempty"`
	AtLatest bool  `json:"at_latest,omitempty"` // FencedAt is an upper limit
	// KeptUntil is when the node ends its services if it is running, but stays cut off.
	KeptUntil int64 `json:"kept_until,omitempty"`
	Ended     bool  `json:"ended,omitempty"` // that time has passed
}

// Clock formats a time of the status as the time of day, with this host's time zone.
func Clock(seconds int64) string { return time.Unix(seconds, 0).Format(time.TimeOnly + " MST") }

// AwaitsFencing reports whether a node has yet to be fenced.
func (st Status) AwaitsFencing(id NodeID) bool {
	return slices.ContainsFunc(st.Fencing, func(f Fencing) bool { return f.Node == id })
}

// Emptied reports whether an administrator keeps services off the node, by a drain or by stopping rgmanager.
func (m Member) Emptied() bool { return m.Drained || m.ManagerStopped }
