package rgmanager

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"fangnetz/internal/model/cluster"
)

// Action is an output of the manager: an instruction for a node to carry out.
type Action interface {
	// Node returns the node that carries out the action. 0 means every node.
	Node() cluster.NodeID
	// String formats the action for scenario files and the log.
	String() string
}

type (
	// Probe asks a node which services it runs. The node answers with Probed.
	Probe struct {
		Op Op
		On cluster.NodeID
		// VMsOptional allows the node to answer without its VMs (Probed.VMsUnknown) if libvirtd does not
		// respond.
		VMsOptional bool `json:",omitempty"`
		// ByProcess asks for Probed.OffVMs in that case. The node sets it when libvirtd has been silent for a while.
		ByProcess bool `json:",omitempty"`
		// BesideStops lets the node answer while it stops VMs on request.
		BesideStops bool `json:",omitempty"`
	}

	// Find asks a node which of the listed services it runs. All such queries that one event causes for a
	// node are batched into one Find. The node answers with Found.
	Find struct {
		On       cluster.NodeID
		Services []FindQuery
		Silent   bool `json:",omitempty"` // libvirtd is known not to respond, so the process table is asked first
		Quiet    bool // part of an endless retry, so the daemon does not log it
	}

	// Start starts a service. It succeeds if the service is already running. Definition is the libvirt XML
	// to use if the VM is not defined on the node. The node answers with Done.
	Start struct {
		Op         Op
		On         cluster.NodeID
		Service    string
		Definition string
		Record     StartRecord
		// Awaits tells the node only to wait for the result of a start that its former cmand has requested.
		Awaits bool `json:",omitempty"`
		// Enables tells the node to set Done.Declined instead of overruling an edit of the VM's disks.
		Enables bool `json:",omitempty"`
		// Resumes is that field of cluster.Orders.
		Resumes bool `json:",omitempty"`
		// MayEject lets a VM start with an empty drive in the place of a deleted CD image.
		MayEject bool `json:",omitempty"`
		// InPlace, Devices and Sizes are those fields of cluster.Orders, for a <service>.
		InPlace bool              `json:",omitempty"`
		Devices map[string]string `json:",omitempty"`
		Sizes   map[string]int64  `json:",omitempty"`
		Quiet   bool              // part of an endless retry, so the daemon does not log it
	}

	// Stop stops a service. It succeeds if the service is not running. Hard skips the graceful shutdown.
	// The node answers with Done.
	Stop struct {
		Op      Op
		On      cluster.NodeID
		Service string
		Hard    bool
		// Guarded tells the node to do nothing, and to set Done.Unstarted, if the VM's storage hangs, because
		// the stop would then block libvirtd. A hard stop is also skipped if libvirtd does not respond.
		Guarded bool
		// IfIdle tells the node to do nothing, and to set Done.Busy, if the VM is busy.
		IfIdle bool `json:",omitempty"`
		// IfHung tells the node to do nothing, and to set Done.Unstarted, unless the guest is still hung.
		IfHung bool `json:",omitempty"`
		// Forced is set if an administrator has asked for the hard stop.
		Forced bool `json:",omitempty"`
		// Requested and EndsUsers are those fields of cluster.Orders, for a <service>.
		Requested, EndsUsers bool `json:",omitempty"`
		// Restarts tells the node to do nothing, and to set Done.Declined, if a guard would refuse the next start.
		Restarts bool `json:",omitempty"`
		// Releases makes the stop fail if the node keeps a lock on the VM's disks.
		Releases bool `json:",omitempty"`
		// For lists the nodes to which a guarded stop relocates a running VM. The node asks them to check
		// themselves, and refuses the stop if none is fit for the VM.
		For   cluster.NodeIDs `json:",omitempty"`
		Quiet bool            // part of an endless retry, so the daemon does not log it
	}

	// Resume resumes a VM that an I/O error has paused. The node sends no answer.
	Resume struct {
		On      cluster.NodeID
		Service string
	}

	// Migrate live-migrates a VM to the node To. The source node answers with Done.
	Migrate struct {
		Op      Op
		On      cluster.NodeID
		Service string
		To      cluster.NodeID
		// Within is the timeout of the migration. 0 means that the configured timeout applies.
		Within time.Duration
		// Force disregards holds and ends libvirt jobs. Otherwise the node refuses a busy VM with Done.Busy.
		Force bool `json:",omitempty"`
		// Unthrottled makes the migration fail rather than slow the guest's CPUs.
		Unthrottled bool `json:",omitempty"`
		// WithoutUplink is that field of cluster.Orders.
		WithoutUplink bool `json:",omitempty"`
	}

	// Convalesce restarts the failed non-critical resources of a running service. The node answers with
	// Done.
	Convalesce struct {
		Op      Op
		On      cluster.NodeID
		Service string
	}

	// Fence runs one fence method against Victim. Method is its zero-based index. SelfFence is the time from
	// the loss of the victim until its watchdog is certain to have reset it, or 0 if no watchdog can be
	// relied on. The fencing node answers with Fenced.
	Fence struct {
		Op     Op
		On     cluster.NodeID
		Victim cluster.NodeID
		Method int
		// Fabric is set if the method revokes the victim's storage access and leaves it powered on.
		Fabric    bool
		SelfFence time.Duration
		// Split allows the agent to run only the power-off half of a reboot, because a PowerOn follows.
		Split bool
		// Witness allows the method to end as soon as the witness shows that the victim's watchdog has acted.
		Witness bool
		// Outage is the time from the loss of the victim before which the witness proves nothing. SelfFence includes it.
		Outage time.Duration
		// AsksFirst asks for Fenced.WasOff.
		AsksFirst bool
	}

	// Unfence runs all devices in a node's <unfence> section. The node answers with Unfenced.
	Unfence struct {
		Op Op
		On cluster.NodeID
	}

	// Evict makes the victim's corosync exit, if the victim is in the corosync membership.
	Evict struct {
		On     cluster.NodeID
		Victim cluster.NodeID
		// Reset tells the victim to reset its own host instead, so that its cmand cannot rejoin before the fencing.
		Reset bool `json:",omitempty"`
	}

	// StopFencing cancels a Fence or PowerOn whose result is not needed.
	StopFencing struct {
		Op     Op
		On     cluster.NodeID
		Victim cluster.NodeID
	}

	// Stage writes a new cluster.conf durably next to the active one. If Text is empty, it discards the
	// staged file instead. The node answers with Done.
	Stage struct {
		Op   Op
		On   cluster.NodeID
		Text string
	}

	// Activate installs Text as the active cluster.conf. The node answers with Done.
	Activate struct {
		Op      Op
		On      cluster.NodeID
		Text    string
		Version int
	}

	// Wait starts a timer on a node. The node sends Elapsed when the timer expires.
	Wait struct {
		ID  Op
		On  cluster.NodeID
		For time.Duration
		// Backoff is set for two kinds of timer: the delay before retrying an operation or resuming a paused
		// VM, and the time that a VM must run to count as stable.
		Backoff BackoffKind
		// ReadyTimeout marks the timer of that attribute, for the scenario runner.
		ReadyTimeout bool `json:",omitempty"`
	}

	// Depart allows the cmand of a leaving node to exit, because no managed service runs there.
	Depart struct {
		On cluster.NodeID
		// Disarm is set if no quorum will rely on the node's watchdog, so that services may stay behind.
		Disarm bool
	}

	// Reply returns the result of a Request, Proposed or Acknowledged event, or of fence_node, to the
	// client.
	Reply struct {
		On     cluster.NodeID
		ID     string
		Result cluster.Result
		// Owner is the node that runs the service, or 0 if no node does.
		Owner cluster.NodeID
		// From and To are the old and the new config_version. They are set only in a reply to Proposed.
		From, To int
		// Problem explains a failure. It is empty if Result needs no explanation.
		Problem string
		// Declined is set if a guard that RHCS lacks has refused the request, so that scripts get Problem too.
		Declined bool `json:",omitempty"`
		// Errors holds the errors of individual members. It is set only in a reply to Proposed.
		Errors map[cluster.NodeID]string
	}

	// History appends an entry to the cluster history, of which every node keeps a copy.
	History struct {
		Entry cluster.Entry
	}

	// Note writes a line to a node's log. It uses the RHCS wording where RHCS has an equivalent message
	// (docs/dev/rhcs/rgmanager.md, "Log texts").
	Note struct {
		On    cluster.NodeID
		Level string // syslog level: info, notice, warning, err, crit, alert or emerg
		Text  string
		// Everywhere marks a cluster-wide message, which the other members log too.
		Everywhere bool `json:"-"`
		// ForMonitors marks an RHCS message that is logged for the sake of log monitoring tools. The output
		// of scenarios omits it, so that existing scenario files still match.
		ForMonitors bool `json:"-"`
	}
)

// FindQuery is one of the services that a Find asks about.
type FindQuery struct {
	Op      Op
	Service string // full name
	// Devices has the identities of a <service>'s devices by path, because a node can use one under another name.
	Devices map[string]string `json:",omitempty"`
	// ByProcess lets the node answer from its process table that a VM is off, if libvirtd does not respond.
	// Unrecorded withdraws that if the node has UEFI variables or a TPM of the VM, because no VM record has them.
	ByProcess, Unrecorded bool `json:",omitempty"`
	// Saved asks for the saved memory of a VM whose record shows no run. With Added, earlier runs do not count.
	Saved, Added bool `json:",omitempty"`
	// Returned asks for FindResult.Undefined.
	Returned bool `json:",omitempty"`
}

func (a Probe) Node() cluster.NodeID       { return a.On }
func (a Find) Node() cluster.NodeID        { return a.On }
func (a Start) Node() cluster.NodeID       { return a.On }
func (a Stop) Node() cluster.NodeID        { return a.On }
func (a Resume) Node() cluster.NodeID      { return a.On }
func (a Migrate) Node() cluster.NodeID     { return a.On }
func (a Convalesce) Node() cluster.NodeID  { return a.On }
func (a Fence) Node() cluster.NodeID       { return a.On }
func (a Unfence) Node() cluster.NodeID     { return a.On }
func (a Evict) Node() cluster.NodeID       { return a.On }
func (a StopFencing) Node() cluster.NodeID { return a.On }
func (a Stage) Node() cluster.NodeID       { return a.On }
func (a Activate) Node() cluster.NodeID    { return a.On }
func (a Wait) Node() cluster.NodeID        { return a.On }
func (a Depart) Node() cluster.NodeID      { return a.On }
func (a Reply) Node() cluster.NodeID       { return a.On }
func (a History) Node() cluster.NodeID     { return 0 }
func (a Note) Node() cluster.NodeID        { return a.On }

func (a Probe) String() string { return fmt.Sprintf("probe %d", a.On) }
func (a Find) String() string {
	names := make([]string, len(a.Services))
	for i, s := range a.Services {
		names[i] = s.Service
	}
	return fmt.Sprintf("find %s on %d", strings.Join(names, " "), a.On)
}
func (a Start) String() string { return fmt.Sprintf("start %s on %d", a.Service, a.On) }
func (a Stop) String() string {
	if a.Hard {
		return fmt.Sprintf("destroy %s on %d", a.Service, a.On)
	}
	return fmt.Sprintf("stop %s on %d", a.Service, a.On)
}
func (a Resume) String() string { return fmt.Sprintf("resume %s on %d", a.Service, a.On) }
func (a Migrate) String() string {
	return fmt.Sprintf("migrate %s from %d to %d", a.Service, a.On, a.To)
}
func (a Convalesce) String() string { return fmt.Sprintf("convalesce %s on %d", a.Service, a.On) }
func (a Fence) String() string {
	s := fmt.Sprintf("fence %d by %d", a.Victim, a.On)
	if a.Method > 0 {
		s += fmt.Sprintf(", method no. %d", a.Method+1)
	}
	return s
}
func (a Unfence) String() string     { return fmt.Sprintf("unfence %d", a.On) }
func (a Evict) String() string       { return fmt.Sprintf("evict %d by %d", a.Victim, a.On) }
func (a StopFencing) String() string { return fmt.Sprintf("stop fencing %d by %d", a.Victim, a.On) }
func (a Stage) String() string {
	if a.Text == "" {
		return fmt.Sprintf("discard configuration on %d", a.On)
	}
	return fmt.Sprintf("stage configuration on %d", a.On)
}
func (a Activate) String() string {
	return fmt.Sprintf("activate configuration %d on %d", a.Version, a.On)
}
func (a Wait) String() string   { return fmt.Sprintf("wait %s", a.For) }
func (a Depart) String() string { return fmt.Sprintf("depart %d", a.On) }
func (a Reply) String() string {
	s := fmt.Sprintf("reply to %d: %s", a.On, a.Result)
	if a.Owner != 0 {
		s += fmt.Sprintf(" on %d", a.Owner)
	}
	if a.Problem != "" {
		s += ": " + a.Problem
	}
	for _, id := range slices.Sorted(maps.Keys(a.Errors)) {
		s += fmt.Sprintf(", on %d: %s", id, a.Errors[id])
	}
	return s
}
func (a History) String() string {
	e := a.Entry
	s := "history: " + string(e.What)
	if e.Service != "" {
		s += " " + e.Service
	}
	if e.From != 0 {
		s += fmt.Sprintf(" from %d", e.From)
	}
	if e.To != 0 {
		s += fmt.Sprintf(" to %d", e.To)
	}
	if e.By != "" {
		s += " by " + e.By
	}
	s += ": " + e.Result.String()
	if e.Reason != "" {
		s += ": " + e.Reason
	}
	return s
}
func (a Note) String() string { return fmt.Sprintf("log on %d: %s", a.On, a.Text) }
