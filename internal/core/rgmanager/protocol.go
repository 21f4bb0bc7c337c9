package rgmanager

import "fangnetz/internal/core/epoch"

// OldestProtocol and NewestProtocol are the range of protocol versions that this release supports. A version
// defines the events, the replicated state and the decisions made from them. The cluster uses the newest
// version that all members support (View.Protocol).
const (
	OldestProtocol = 13 // release 0.6.0
	NewestProtocol = 14 // release 0.7.0
)

// The features of protocol 14.
const (
	featureFenceKinds = 14 // fence_watchdog is recognized in any directory
	featureDisarm     = 14 // a node that leaves services behind first has a quorum store that it has no watchdog
	featureReadStamp  = 14 // every new quorum reads the stamp, also one of all nodes
	featureMiswired   = 14 // a fence method that is known not to end its node is skipped

	featureQuietMaintenance = 14 // a failed migration starts no VM in maintenance mode
	featureOutage           = 14 // outage_timeout, and the delays of fencing after an outage
	featureKilled           = 14 // a kill by the watchdog process is no failure of the guest
	featureServices         = 14 // retries, readiness and fault_fencing cover <service>s, and a reboot clears a failed stop
	featureDisks            = 14 // kept locks, common disks, refusals before a restart, and interrupted holds
	featureUnready          = 14 // a guest is still probed after its ready_timeout
	featureCleanExit        = 14 // a node that has not reported its services is down only after a clean exit
	featureEarlyDuplicate   = 14 // two copies on members are reported while another node awaits fencing
	featureFailedRemoval    = 14 // a removed VM that could not be stopped is no reason for fault_fencing, and its record is unwatched
)

// TracksDisks reports whether all members support featureDisks.
func (m *Manager) TracksDisks() bool { return m.protocol >= featureDisks }

// speak switches to the protocol version of a view. 0 keeps the current version.
func (m *Manager) speak(protocol int) {
	if protocol > m.protocol {
		m.note(0, "notice", "all members are upgraded; the cluster now uses protocol version %d", protocol)
	}
	if protocol != 0 {
		m.protocol = protocol
	}
	if m.protocol < featureOutage {
		m.RepairedAt = 0
		for _, n := range m.allNodes {
			n.Victim.Unreached, n.Victim.WatchdogOnly, n.Shared.Merged = false, false, false
			n.FormerOutageLimit = 0
		}
	}
	if m.protocol < featureServices {
		for _, s := range m.order {
			s.Trials = trials{}
		}
		for _, n := range m.allNodes {
			n.Health.Services = nil
		}
	}
	if m.protocol < featureDisks {
		for _, s := range m.order {
			s.Hold = ""
		}
		for _, n := range m.allNodes {
			n.Health.Locked, n.Health.Rivals, n.Health.Degraded = nil, nil, nil
		}
	}
	if m.protocol < featureUnready {
		for _, s := range m.order {
			s.Unready = false
		}
	}
	if m.protocol < featureReadStamp {
		m.Stale.ByStamp, m.Stale.Unreadable = epoch.Current, false
		for _, n := range m.allNodes {
			n.Brought, n.Restored, n.Rebooted = 0, false, false
		}
		for name, r := range m.VMRecords {
			r.HolderLacks = false
			m.VMRecords[name] = r
		}
	}
}
