package rgmanager

import (
	"slices"
	"time"

	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// A healthy node can refuse SSH connections for a short time, because of a rate limit or a restart of sshd. A host
// shutdown then pauses and repeats the refused migrations, instead of restarting their guests. It pauses again only
// after a migration has succeeded, so a broken sshd costs one pause.

// loginPause outlasts the 30 s of "ufw limit", which begin again with each refused connection.
const loginPause = 35 * time.Second

var whyAwaitsLogin = reason.Define("awaits-login", "its target has not accepted an SSH connection; the migration is repeated after a pause")

// refusedLogins belongs to a node that is shutting down.
type refusedLogins struct {
	Services []string `json:",omitempty"` // the VMs whose migration could not connect
	Repeated bool     `json:",omitempty"` // no migration has succeeded since the last pause
}

// noteRefusedLogin begins the pause, or begins it again, after a migration that could not connect.
func (m *Manager) noteRefusedLogin(s *service) {
	n := m.node(s.Owner)
	if n.State != leaving || s.Vacated != s.Owner {
		return
	}
	if !slices.Contains(n.Logins.Services, s.name) {
		n.Logins.Services = append(slices.Clip(n.Logins.Services), s.name)
	}
	m.pauseLogins(s.Owner)
}

func (m *Manager) pauseLogins(id cluster.NodeID) {
	if m.evacuationLimit(m.node(id)) > loginPause {
		m.stopTimer(loginTimer, id)
		m.startTimer(loginPause, loginTimer, id)
	}
}

// awaitsLogin reports whether a VM stays on its leaving owner for another attempt. It never does so in a stop of the
// whole cluster, as on battery power.
func (m *Manager) awaitsLogin(s *service) bool {
	id, n := s.Owner, m.node(s.Owner)
	refused := s.Job == nil && s.Vacated == id && slices.Contains(n.Logins.Services, s.name)
	if !refused || !m.timerRuns(loginTimer, id) {
		return false
	}
	migrates := func(o *service) bool { return o.Owner == id && o.Job != nil && o.Job.Kind == migrate }
	promising := !n.Logins.Repeated || slices.ContainsFunc(m.order, migrates)
	hasTime := n.Policy == conf.ShutdownMigrate && !m.Stopping
	movable := !s.Frozen && m.pinned(s, forShutdown) == unpinned && m.hasOtherNode(s)
	return promising && hasTime && movable
}

// loginPauseOver lets Manager.vacate repeat the refused migrations of a node.
func (m *Manager) loginPauseOver(id cluster.NodeID) {
	n := m.node(id)
	waiting := filter(m.order, func(s *service) bool {
		return s.Owner == id && s.Job == nil && slices.Contains(n.Logins.Services, s.name)
	})
	switch {
	case len(waiting) == 0:
	case n.Logins.Repeated: // the result of a running migration decides
		m.pauseLogins(id)
	default:
		n.Logins = refusedLogins{Repeated: true}
		for _, s := range waiting {
			s.Vacated = 0
		}
	}
}
