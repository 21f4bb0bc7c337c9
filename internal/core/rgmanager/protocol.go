package rgmanager

import "maps"

// OldestProtocol and NewestProtocol are the range of protocol versions that this release supports. A version
// defines the events, the replicated state and the decisions made from them. The cluster uses the newest
// version that all members support (View.Protocol).
const (
	OldestProtocol = 14 // release 0.7.0
	NewestProtocol = 15 // release 0.8.0
)

// The features of protocol 15.
const (
	featureNarrowRetry         = 15 // a <service> is retried only where its start has lacked a device or a link
	featureDevices             = 15 // a <service> starts neither on another LUN nor while its file system is in use
	featureRequestedStop       = 15 // fault_fencing spares a node after a requested stop, is announced, and stops all <service>s first
	featureStoredWait          = 15 // the state holds the cause and the deadline of a wait for fencing
	featureMigrationTarget     = 15 // the manager chooses the target of a migration that names none
	featureRedfishUUID         = 15 // the UUID that a Redfish BMC reports can show that it belongs to another node
	featureGrace               = 15 // with outage_timeout, the members ask a lost node's fence devices and the witness before they fence it
	featureSlowWatchdog        = 15 // a watchdog device may take twice its timeout
	featureSecondStop          = 15 // fault_fencing repeats a failed stop unless the storage hangs
	featureAddedVM             = 15 // an added VM may be running on a node that only its watchdog has fenced
	featurePortless            = 15 // the nodes report which bridges have an uplink
	featureEmptyDrive          = 15 // a VM starts without a deleted CD image
	featureHugePages           = 15 // unused huge pages are not free for other VMs
	featureBlankPeer           = 15 // a node that could not store the state does not vouch for a reinstalled one
	featureBasis               = 15 // a restored holder knows that its libvirt is older than the VM record
	featurePromptStamp         = 15 // an update of cluster.conf is stamped at once, and so is the end of a catch-up on a VM record
	featureRepairedTimer       = 15 // the end of an outage restarts a running fault_timeout
	featureUnconfirmedWatchdog = 15 // a node that is lost before it has reported has no watchdog, unless one was stored
	featureSparedGuests        = 15 // a lost node is not fenced once it is found to have left with its guests
)

// FeatureSilentMember is the protocol from which a member that has not answered a view change is left out of a new quorum.
const FeatureSilentMember = 15

// ComparesDevices reports whether all members support featureDevices.
func (m *Manager) ComparesDevices() bool { return m.protocol >= featureDevices }

// speak switches to the protocol version of a view. 0 keeps the current version.
func (m *Manager) speak(protocol int) {
	if protocol > m.protocol {
		m.note(0, "notice", "all members are upgraded; the cluster now uses protocol version %d", protocol)
	}
	if protocol != 0 {
		m.protocol = protocol
	}
	if m.protocol < featureDevices {
		m.dropProtocol15()
	}
}

// dropProtocol15 clears the state that protocol 14 cannot represent.
func (m *Manager) dropProtocol15() {
	for _, s := range m.Services {
		s.Starts, s.StopRequested, s.Trials.Devices = failedStarts{}, false, nil
		s.Demand.HugePages = 0
		if j := s.Job; j != nil {
			j.FollowsRequest, j.DeviceUsers = false, nil
		}
	}
	for _, n := range m.allNodes {
		n.Health.NodeHealth, n.Victim.Wait = n.Health.Protocol14(), FenceWait{}
		n.Victim.Silent, n.Victim.SilentSince, n.Victim.Urgent, n.Victim.Asker, n.Victim.Answered = false, 0, false, 0, 0
		n.SelfFenced, n.Expelled, n.Losses = false, false, nil
		n.Size = n.Size.withoutHugePages()
	}
	for name, r := range m.VMRecords {
		r.Late, r.CreatedIn = false, ""
		m.VMRecords[name] = r
	}
	for _, w := range m.Timers {
		w.Due = 0
	}
	maps.DeleteFunc(m.Timers, func(_ uint64, w *timer) bool { return w.Purpose == powerTimer })
}
