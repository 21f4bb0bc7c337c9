package rgmanager

import "fangnetz/internal/core/fencewait"

// OldestProtocol and NewestProtocol are the range of protocol versions that this release supports. A version
// defines the events, the replicated state and the decisions made from them. The cluster uses the newest
// version that all members support (View.Protocol).
const (
	OldestProtocol = 15 // release 0.8.0
	NewestProtocol = 16 // release 0.9.0
)

// The features of protocol 16.
const (
	featureSettles         = 16 // a VM whose migration has an unknown result is searched for until it is found, and never failed
	featureMethodOrder     = 16 // a round begins with the first fence method, and skips one that calls its running node off
	featureSizes           = 16 // a <service> starts only where its devices have their full size
	featureSickHosts       = 16 // a member with a silent libvirtd or an unwritable disk holds back only its own services
	featureLeaverWaits     = 16 // a leaving node keeps its vote while a lost node may return
	featureWriteProof      = 16 // the members prove a write before a disk move pauses its guest
	featureFenceRetry      = 16 // a failed power method is repeated while fence_watchdog waits, and a failed round by the next member
	featureDetours         = 16 // the history says when a migration has used another network
	featureHostUUIDs       = 16 // the members compare the host UUIDs of their libvirtd
	featureRebootOrder     = 16 // a rolling reboot shuts guests down in the reverse of their start order
	featureHolderContinues = 16 // a returning holder's later record wins unless another node has used the VM
	featureServiceRetry    = 16 // a <service> without an exclusive disk is retried, and one that cannot move restarts in place
	featurePowerUnknown    = 16 // the wait for a lost node says why its fence devices have reported no state
	featureExitSettled     = 16 // no request changes a service that an exiting cmand leaves behind
	featureBlankJoin       = 16 // a node that rejoins without what it had stored is no source of state
	featureMarkedVersion   = 16 // a new quorum knows the version in the mark of an unwatched record
)

// speak switches to the protocol version of a view. 0 keeps the current version.
func (m *Manager) speak(protocol int) {
	if protocol > m.protocol {
		m.note(0, "notice", "all members are upgraded; the cluster now uses protocol version %d", protocol)
	}
	if protocol != 0 {
		m.protocol = protocol
	}
	if m.protocol < NewestProtocol {
		m.dropProtocol16()
	}
}

// ComparesSizes reports whether all members support featureSizes.
func (m *Manager) ComparesSizes() bool { return m.protocol >= featureSizes }

// ComparesHosts reports whether all members support featureHostUUIDs.
func (m *Manager) ComparesHosts() bool { return m.protocol >= featureHostUUIDs }

// RecordsDetours reports whether all members support featureDetours.
func (m *Manager) RecordsDetours() bool { return m.protocol >= featureDetours }

// BypassesSickHosts reports whether all members support featureSickHosts.
func (m *Manager) BypassesSickHosts() bool { return m.protocol >= featureSickHosts }

// dropProtocol16 clears the state that protocol 15 cannot represent.
func (m *Manager) dropProtocol16() {
	for _, s := range m.Services {
		s.Trials.Sizes = nil
	}
	for _, n := range m.allNodes {
		n.Health.NodeHealth, n.SaysOff = n.Health.Protocol15(), nil
		n.OffVMs, n.Unsaved, n.WasExpelled = nil, false, false
		if n.Audit != nil && n.Audit.HostUUID != "" {
			audit := *n.Audit
			audit.HostUUID, n.Audit = "", &audit
		}
		if w := &n.Victim.Wait; w.Cause == fencewait.LoginRejected || w.Cause == fencewait.NoPowerStatus {
			w.Cause = fencewait.Powered
		}
	}
}
