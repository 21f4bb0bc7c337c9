package rgmanager

import (
	"fmt"
	"slices"

	"fangnetz/internal/model/cluster"
)

// transitions lists the states that may follow each service state. In addition, quorum loss
// takes every state to uninitialized. The diagram is in README.md.
var transitions = map[cluster.State][]cluster.State{
	cluster.Uninitialized: {cluster.Stopped, cluster.Disabled, cluster.Starting, cluster.Started, cluster.Stopping, cluster.Recovering},
	cluster.Stopped:       {cluster.Starting, cluster.Started, cluster.Stopping, cluster.Recovering, cluster.Disabled},
	cluster.Starting:      {cluster.Started, cluster.Recoverable, cluster.Stopped, cluster.Stopping},
	cluster.Started:       {cluster.Stopping, cluster.Recoverable, cluster.Stopped},
	cluster.Stopping:      {cluster.Stopped, cluster.Failed, cluster.Started, cluster.Recoverable, cluster.Disabled},
	cluster.Recoverable:   {cluster.Stopped, cluster.Recovering, cluster.Failed, cluster.Started, cluster.Starting, cluster.Stopping},
	cluster.Recovering:    {cluster.Starting, cluster.Started, cluster.Stopped, cluster.Disabled, cluster.Stopping},
	cluster.Failed:        {cluster.Stopping, cluster.Disabled, cluster.Stopped},
	cluster.Disabled:      {cluster.Starting, cluster.Started, cluster.Stopping, cluster.Recovering},
	cluster.Migrating:     {cluster.Stopping}, // this state occurs only in a status loaded from RHEL 5
}

// transition changes the state of a service. When the service is started or disabled, it also records whether
// the service should run (service.Want). A transition that is missing from the table is still made, because a
// panic would crash every cmand at once. Manager.CheckInvariants reports such a transition to the tests.
func (m *Manager) transition(s *service, to cluster.State) {
	listed := to == s.State || to == cluster.Uninitialized || slices.Contains(transitions[s.State], to)
	if !listed && m.violation == nil {
		m.violation = fmt.Errorf("%s: unexpected transition from %s to %s", s.name, s.State, to)
	}
	m.markActive(s)
	if to != s.State {
		s.Impairment, s.Agent, s.ProgramExcusedUntil, s.SpareFeatures = impairment{}, "", 0, nil
		s.endBusy()
	}
	if to == cluster.Disabled {
		s.Hold = ""
	} else if to == cluster.Starting {
		s.followHold()
	}
	if to == cluster.Started || to == cluster.Disabled {
		s.Starts = failedStarts{}
	}
	if to == cluster.Started {
		s.Added = false
		m.markAsked(s, s.Unasked...)
	}
	s.StopRequested = s.StopRequested && to == cluster.Failed
	switch s.State = to; to {
	case cluster.Starting, cluster.Started, cluster.Recovering:
		m.setWant(s, wantEnabled)
	case cluster.Disabled:
		if byAutostart := s.Job == nil && s.offByDefault(); !byAutostart && !s.removed && !s.Want.disabled() {
			m.setWant(s, wantDisabled)
		}
	}
}

// disown clears the owner of a service, sets its LastOwner, and changes its state.
func (m *Manager) disown(s *service, lastOwner cluster.NodeID, to cluster.State) {
	s.Owner, s.LastOwner = 0, lastOwner
	m.transition(s, to)
}

// reinitialize treats a service as newly added to cluster.conf.
func (m *Manager) reinitialize(s *service) {
	m.transition(s, cluster.Uninitialized)
	m.setWant(s, wantDefault)
	s.Changed = 0
}

// forgetObserved resets a service to uninitialized and drops its work in progress. It keeps the
// administrator's settings and the list of nodes that may be running the service.
func (m *Manager) forgetObserved(s *service) {
	m.transition(s, cluster.Uninitialized)
	s.forgetExceptLocation()
	m.cancelTimers(s)
	s.activity = activity{}
}
