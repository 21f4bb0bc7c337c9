package rgmanager

import "fangnetz/internal/model/cluster"

// OldestProtocol and NewestProtocol are the range of protocol versions that this release supports. A version
// defines the events, the replicated state and the decisions made from them. The cluster uses the newest
// version that all members support (View.Protocol).
const (
	OldestProtocol = 16 // release 0.9.0
	NewestProtocol = 17 // release 0.10.0
)

// The features of protocol 17.
const (
	featureDiscrepancies = 17 // the owner reports where libvirt or a path is wrong about a guest, and a stale one is restarted
	featureDamage        = 17 // the members report past events that may have harmed the data of a VM
	featureBootConflicts = 17 // the members report a Pacemaker or corosync that starts at boot
	featureMirrors       = 17 // the members report their DRBD replicas, and a rolling reboot waits for a resynchronization
	featureShrunkDevices = 17 // an explicit enable accepts a smaller size on which the online nodes agree
	featureOpenStarts    = 17 // a restarted cmand waits for a start that libvirtd is still working on
	featureHungStarts    = 17 // fault_fencing does not wait for a start on hung storage
	featureSelfFenced    = 17 // a watchdog rules out no VM that was added in its node's absence, also after a restart of cmand
	featureCutOffWait    = 17 // the deadline for an absent node that is fabric-fenced already includes the end of its guests
	featureLocateStopped = 17 // a stopped service is looked for wherever it may run, also if it could not start
	featureLeftGuests    = 17 // startup fencing spares a silent node that was last known to run guests without cmand
	featureLongOptions   = 17 // the start guard's refusal, which enters the history, names the long option of a move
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
		m.dropProtocol17()
	}
}

// ReportsDiscrepancies reports whether all members support featureDiscrepancies.
func (m *Manager) ReportsDiscrepancies() bool { return m.protocol >= featureDiscrepancies }

// SupportedAudit returns the part of an audit that all members support.
func (m *Manager) SupportedAudit(a cluster.Audit) cluster.Audit {
	if m.protocol < featureDamage {
		a.Damage = nil
	}
	if m.protocol < featureBootConflicts {
		a.BootConflicts = nil
	}
	return a
}

// dropProtocol17 clears the state that protocol 16 cannot represent.
func (m *Manager) dropProtocol17() {
	m.forgetRefusedLogins()
	m.forgetSavedVMs()
	for _, s := range m.Services {
		s.Impairment.Discrepancy = cluster.Discrepancy{}
	}
	for _, n := range m.allNodes {
		n.Health.Replicas, n.LeftGuests = nil, false
		if n.Audit != nil {
			n.Audit = new(m.SupportedAudit(*n.Audit))
		}
	}
	for id, r := range m.LastKnown {
		r.NodeStates.SelfFenced = nil
		m.LastKnown[id] = r
	}
}
