package rgmanager

import (
	"slices"

	"fangnetz/internal/model/cluster"
)

// recordRounds limits how often a search is repeated for a record that keeps changing.
const recordRounds = 3

// searchesAgain reports whether the answers to the search before the start of a VM are only provisional.
func (m *Manager) searchesAgain(s *service) bool {
	j := s.Job
	if m.protocol < featureRepeatedSearch || s.conf.VM == nil || s.removed || len(j.RunningOn) > 0 {
		return false
	}
	// The nodes propose their parts of a first record at once. One with firmware must see the result, to add what that lacks.
	version := m.VMRecords[s.name].Version
	if len(j.Firmware.Without(version.Holder)) > 0 && j.Generation != version.Generation && j.Rounds < recordRounds {
		j.Rounds++
		return true
	}
	// A node answers only after it has waited for its flush for a while.
	awaited := func(id cluster.NodeID) bool {
		matters := !m.wasRunning(s) || j.Request != nil && s.MayRun.Has(id)
		return matters && slices.Contains(j.DeviceUsers[id], cluster.Flushing)
	}
	return m.Now < j.Began+s.conf.VM.StartTimeout.Milliseconds() && slices.ContainsFunc(j.Unknown, awaited)
}

// forgetSearchFacts clears what protocol 19 lacks about searches.
func (m *Manager) forgetSearchFacts() {
	for _, s := range m.order {
		s.Returned = false
		if s.Job != nil {
			s.Job.Generation, s.Job.Undefined, s.Job.Firmware = 0, nil, nil
		}
	}
}
