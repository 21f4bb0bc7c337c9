package rgmanager

// OldestProtocol and NewestProtocol are the range of protocol versions that this release supports. A version
// defines the events, the replicated state and the decisions made from them. The cluster uses the newest
// version that all members support (View.Protocol).
const (
	OldestProtocol = 11 // release 0.4.0
	NewestProtocol = 12 // release 0.5.0
)

// Each feature is the protocol version that introduces a changed rule. A cluster with an older member keeps the
// old rule.
const (
	// FeatureNewestData covers the rules that keep a VM on its newest data and record.
	FeatureNewestData = 12
)

// speak switches to the protocol version of a view. 0 keeps the current version.
func (m *Manager) speak(protocol int) {
	if protocol > m.protocol {
		m.note(0, "notice", "all members are upgraded; the cluster now uses protocol version %d", protocol)
	}
	if protocol != 0 {
		m.protocol = protocol
	}
	for _, n := range m.Nodes {
		n.Health.NodeHealth = m.Shareable(n.Health.NodeHealth)
	}
	if m.protocol < featureGuestEvidence {
		m.forgetOverdue()
	}
	if m.protocol < FeatureAbsence {
		m.forgetAbsence()
	}
	if m.protocol < featureRollingReboot {
		m.forgetRolling()
	}
	if m.protocol < featureDrainGoal {
		m.forgetDrainGoals()
	}
	if m.protocol < featureReleasedVM {
		m.abortRelease()
	}
	if m.protocol < featureDisableHolds {
		m.forgetAsFound()
	}
	if m.protocol < FeatureNewestData {
		m.Unwatched = nil
		for _, n := range m.Nodes {
			n.DeviceUnreported, n.CatchUpBy = false, 0
		}
	}
}
