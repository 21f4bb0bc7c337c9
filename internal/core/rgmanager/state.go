package rgmanager

import (
	"fangnetz/internal/core/clock"
	"fangnetz/internal/core/epoch"
	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// state is all that replicas must agree on, and what a Snapshot carries.
type state struct {
	// Config is the text of cluster.conf in force.
	Config string
	// Ring is that of the latest view.
	Ring cluster.RingID
	// Quorate: the members may decide. It is less than the ring's quorum, see
	// lacksOwnQuorum.
	Quorate bool
	// ExpectedByHand is how many votes are expected by cman_tool expected -e; 0: as many
	// as cluster.conf says.
	ExpectedByHand int `json:"Forced,omitempty"`
	// Formed: there is a quorum, or was. Before, there is nothing to tell.
	Formed bool
	// Tracker holds the epochs and the roster.
	epoch.Tracker
	// Locked: nothing is started (clusvcadm -l).
	Locked bool
	// Stopping: the nodes that stay would have no quorum, see clusterstop.go.
	Stopping bool `json:",omitempty"`
	// Maintenance is the state of maintenance mode, and Switch the pending request to change it.
	Maintenance Maintenance        `json:",omitzero"`
	Switch      *maintenanceSwitch `json:",omitempty"`
	// Revision is that of the Intent.
	Revision Revision `json:",omitzero"`

	// Nodes has those of cluster.conf, and those that were removed from it while
	// they took part. It is read through Manager.node.
	Nodes map[cluster.NodeID]*node
	// Services are the records, by full name as in Config.
	Services map[string]*service
	// Timers are those that count, by Op.N.
	Timers map[uint64]*timer
	// Queued names the services that wait for a slot, in their order.
	Queued []string `json:",omitempty"`
	// Removed are services that are not in Config any more, and may still run.
	Removed []conf.Service `json:",omitempty"`
	// Orphans are unmanaged services that may still run, by full name.
	Orphans map[string]orphan `json:",omitempty"`
	// RemovedCutOff has the nodes that Config lost while they may have been cut off from
	// their storage. One that is added again is still cut off, unless its host was booted.
	RemovedCutOff map[cluster.NodeID]storage `json:",omitempty"`
	// Reboots are the fence methods after which a node may have to be switched on.
	Reboots []*reboot `json:",omitempty"`
	// VMRecords has the newest version of each VM record, by service name.
	VMRecords map[string]vmRecord `json:",omitempty"`
	// RecordKeys has the keys with which records are encrypted for the members.
	RecordKeys map[cluster.NodeID]recordKey `json:",omitempty"`
	// Rebalance is the clusvcadm --rebalance in progress.
	Rebalance *rebalance `json:",omitempty"`
	// Update is the new cluster.conf that is being distributed; nil: none is.
	Update *update `json:",omitempty"`

	// LastOp is the latest number that was given: an Op.N, or an incarnation.
	LastOp uint64
	// Shared is the cluster time.
	clock.Shared
}

// node is what is known of one clusternode.
type node struct {
	// State is changed by Manager.move alone.
	State Lifecycle
	// Online: it is in the ring, whether or not its cmand takes part.
	Online bool
	// Departed: its cmand has left gracefully, and its corosync is about to end.
	Departed bool `json:",omitempty"`
	// Lingers: its cmand has left gracefully, and its corosync keeps voting (View.CorosyncStays).
	Lingers bool `json:",omitempty"`
	// DeviceLost: the quorum device does not vote for it.
	DeviceLost bool `json:",omitempty"`
	// SaidOff: it is down because it was said to be off, by a fence device, an
	// administrator or clean_start.
	SaidOff bool `json:",omitempty"`
	// Incarnation is that of the latest cmand that took part; 0: none has.
	Incarnation uint64
	// Probe is the operation of the latest Probe sent to it.
	Probe Op
	// Probed: it has said what it runs since there is a quorum. Only used while
	// leaving and released; every ready node has.
	Probed bool `json:",omitempty"`
	// VMsUnknown: it has reported only the services that contain no VM. Only used while it answers.
	VMsUnknown bool `json:",omitempty"`
	// Policy is what becomes of its services because its host is shut down, one of
	// conf's ShutdownPolicy; empty: they are stopped. Until is when their migration
	// must have ended. Only used while leaving, released or condemned.
	Policy string `json:",omitempty"`
	Until  Time   `json:",omitempty"`
	// Victim says how far its fencing is. Only used while it is a victim.
	Victim victim `json:",omitzero"`
	// ByHand is the latest fence_node, until it is confirmed or refuted.
	ByHand *byHand `json:",omitempty"`

	// Drained: an administrator wants nothing to run here.
	Drained bool `json:",omitempty"`
	// Stored is the revision of the Intent that this incarnation has written to disk.
	Stored Revision `json:",omitzero"`
	// Drain is the request to drain it, or to end that, which awaits its answer.
	Drain *drain `json:",omitempty"`

	storage
	// Shared is the state of its DLM, shared volume groups and GFS2 mounts.
	Shared sharedStorage `json:",omitzero"`
	// Unfence is the operation of the Unfence that is under way; zero: none is.
	Unfence Op
	// Problem is why it is given nothing, for clustat.
	Problem reason.Reason `json:",omitzero"`
	// Watchdog is how many milliseconds after its last feeding the armed watchdog
	// resets the host; 0: it has none.
	Watchdog int64 `json:",omitempty"`
	// Health is the latest report of its cmand.
	Health health `json:",omitzero"`
	// FenceCheck is nil until a member has queried its fence devices.
	FenceCheck *fenceCheck `json:",omitempty"`
	// Failed: failback_delay has not passed since it last failed.
	Failed bool `json:",omitempty"`
	// Condemned is set while fault_fencing empties and evicts it. Only used while ready.
	Condemned *condemnation `json:",omitempty"`
	// Spared is why fault_fencing has last left it alone.
	Spared string `json:",omitempty"`
	// Size is zero until the node has reported it.
	Size HostSize `json:",omitzero"`
	// Clock is what is known of its clock; nil: no stamp of it has come.
	Clock *clock.Node `json:",omitempty"`
}
