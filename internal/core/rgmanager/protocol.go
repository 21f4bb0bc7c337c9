package rgmanager

// OldestProtocol and NewestProtocol are the range of protocol versions that this release supports. A version
// defines the events, the replicated state and the decisions made from them. The cluster uses the newest
// version that all members support (View.Protocol).
const (
	OldestProtocol = 12 // release 0.5.0
	NewestProtocol = 13 // release 0.6.0
)

// The features of protocol 13 that correct what the manager concludes and reports.
const (
	featureKeepCopies    = 13 // the end of a migration rules out no third node
	featureIdleGuests    = 13 // fault_fencing spares an idle guest on other storage, and records each guest that it ends
	featureAskLateNode   = 13 // the restarted target of a failed migration is asked again at once
	featureRestoredOwner = 13 // an owner that was restored from a backup before its fencing is no longer the holder
	featureOldBackup     = 13 // the quorum disk rejects a node that has lost changes which it had stored
	featureLateTakeover  = 13 // the node of a two_node pair that left last spares a silent peer too
	featureUnknownResult = 13 // a loss of quorum does not refuse the requests that were accepted
	featureLiveReturn    = 13 // only a VM that can migrate returns after a shutdown that met its restart
	featureStopOwed      = 13 // a new quorum completes a disable whose node was lost
	featureOwnersRecord  = 13 // a second copy of a VM that is stopped last does not replace the record
	featureOwnSuccessor  = 13 // a record that only its holder had gives way to that holder's next one
	featureFrozenGuests  = 13 // a host shutdown shuts down its frozen guests
	featureNameOffline   = 13 // a reboot that would cost quorum names the nodes that are offline
)

// The features of protocol 13 for nodes that lose contact with each other.
const (
	featureAbsence   = 13 // members that hung need the same proof as ones that have started
	featureSplitRank = 13 // the loser of a two_node split delays its fencing
	featureRefuseAck = 13 // fence_ack_manual is refused for a node that answers
)

// speak switches to the protocol version of a view. 0 keeps the current version.
func (m *Manager) speak(protocol int) {
	if protocol > m.protocol {
		m.note(0, "notice", "all members are upgraded; the cluster now uses protocol version %d", protocol)
	}
	if protocol != 0 {
		m.protocol = protocol
	}
	if !m.KnowsOtherTools() {
		m.forgetOtherTools()
	}
	m.downgradeAudits()
	if m.protocol < featureRestoredOwner {
		for name, r := range m.VMRecords {
			r.HolderHad = 0
			m.VMRecords[name] = r
		}
	}
	if m.protocol < featureOldBackup {
		m.Revision, m.RaisedSerial, m.Stale.DiskSerial = m.RevisionToStore(), 0, 0
	}
	for _, s := range m.order {
		if s.Want == wantStopped && m.protocol < featureStopOwed {
			s.Want = wantDisabled
		}
	}
	for _, n := range m.Nodes {
		n.HostShutdown = n.HostShutdown && m.protocol >= featureFrozenGuests
	}
	if !m.KnowsGuests() {
		m.forgetGuests()
	}
	if m.protocol < featureAbsence {
		m.LapsedInPlace = false
		for _, id := range m.nodeIDs() {
			m.stopTimer(absenceTimer, id)
		}
	}
}
