package rgmanager

// OldestProtocol and NewestProtocol are the range of protocol versions that this release
// supports. A version fixes the events, the replicated state and the decisions made from
// them. The cluster uses the newest version that all members support (View.Protocol).
const (
	OldestProtocol = 10 // release 0.3.0
	NewestProtocol = 11 // release 0.4.0
)

// feature is a difference from OldestProtocol. Its value is the version that introduced it.
type feature int

// The table of features. Rules test them with Manager.has and never compare versions.
const (
	// featureHealth: nodes report their problems, which affect placement and recovery.
	featureHealth feature = 11
	// featurePlannedStop: leaving nodes keep their votes while others need them, and stop services in order.
	featurePlannedStop feature = 11
	// featureRecordOrder: the term of a VM record follows the epoch, and a record in use wins against a joining node.
	featureRecordOrder feature = 11
	// featureStamp: nodes wait for newer state only if they can have missed a change, and then give up the device's vote.
	featureStamp feature = 11
	// featureVMsUnknown: a node whose libvirtd does not answer may run services that contain no VM.
	featureVMsUnknown feature = 11
	// featureImpliedUnfence: a node registers with a fence_scsi device that its <unfence> does not list.
	featureImpliedUnfence feature = 11
	// featureSteadyClock: heartbeats that corosync has held back count once, also after a clock was stepped.
	featureSteadyClock feature = 11
	// featureSplitReboot: recovery begins between the power-off and the power-on of a reboot.
	featureSplitReboot feature = 11
	// featureSmallMigrations: without max_migrations, the migration of a small VM takes half a slot.
	featureSmallMigrations feature = 11
	// featureMovePriority: the first moves of a drain, an undrain or a failback follow priority, like the queued ones.
	featureMovePriority feature = 11
)

// has reports whether all members support a feature.
func (m *Manager) has(f feature) bool { return m.protocol >= int(f) }

// speak has the manager go by another protocol version; 0: it stays.
func (m *Manager) speak(protocol int) {
	switch {
	case protocol == 0 || protocol == m.protocol:
		return
	case protocol < m.protocol:
		if m.Stopping {
			m.later(m.evaluate)
		}
		m.forget(protocol)
	default:
		m.note(0, "notice", "all members are upgraded; the cluster now uses protocol version %d", protocol)
		if !m.has(featureImpliedUnfence) {
			m.later(m.unfenceImplied)
		}
	}
	m.protocol = protocol
}

// forget clears the fields that a protocol version lacks, when a member of the older
// release joins.
func (st *state) forget(protocol int) {
	if protocol < int(featureHealth) {
		st.forgetHealth()
	}
	if protocol < int(featurePlannedStop) {
		st.forgetPlannedStop()
	}
	if protocol < int(featureRecordOrder) {
		st.closeBranches()
	}
	if protocol < int(featureStamp) {
		st.forgetStamp()
	}
	if protocol < int(featureSplitReboot) {
		st.Reboots = nil
	}
	if protocol < int(featureVMsUnknown) {
		for _, n := range st.Nodes {
			n.VMsUnknown = false // MayRun still has the node, and its probe is still outstanding
		}
	}
}
