package rgmanager

import (
	"testing"
	"time"

	"fangnetz/internal/model/conf"
)

// refusingPeers shuts node 1 down while the other nodes accept only some SSH connections.
type refusingPeers struct {
	*Manager
	accepted          int // connections that still succeed
	migrated, stopped int
}

func (p *refusingPeers) play(ev Event) {
	var transfers []Event // they end after the refusals
	for pending := p.Step(ev); len(pending) > 0; pending = pending[1:] {
		switch a := pending[0].(type) {
		case Stop:
			p.stopped++
		case Migrate:
			done := Done{Op: a.Op, Node: a.On, At: p.Now}
			if p.accepted > 0 {
				p.accepted, p.migrated, transfers = p.accepted-1, p.migrated+1, append(transfers, done)
				continue
			}
			done.Error, done.Running, done.Unstarted, done.NoConnection = "refused", true, true, true
			pending = append(pending, p.Step(done)...)
		}
	}
	for _, done := range transfers {
		p.play(done)
	}
}

func (p *refusingPeers) endPause() {
	for _, w := range p.Timers {
		if w.Purpose == loginTimer {
			p.Now = w.Due
			p.play(Elapsed{Wait: w.Op})
			return
		}
	}
}

func TestShutdownRepeatsRefusedMigrations(t *testing.T) {
	for name, c := range map[string]struct {
		protocol          int
		timeout           time.Duration
		rounds            []int // the connections that succeed after each pause
		then              Event
		migrated, stopped int
	}{
		"during the pause":        {protocol: NewestProtocol},
		"a short ban":             {protocol: NewestProtocol, rounds: []int{2}, migrated: 2},
		"a second ban":            {protocol: NewestProtocol, rounds: []int{1, 1}, migrated: 2},
		"a broken sshd":           {protocol: NewestProtocol, rounds: []int{0}, stopped: 2},
		"no time for a pause":     {protocol: NewestProtocol, timeout: 30 * time.Second, stopped: 2},
		"time for one pause":      {protocol: NewestProtocol, timeout: time.Minute, rounds: []int{1}, migrated: 1, stopped: 1},
		"the whole cluster stops": {protocol: NewestProtocol, then: Leaving{Node: 2, HostShutdown: true}, stopped: 2},
	} {
		p := refusingPeers{Manager: members(t, c.protocol, "")}
		settings := *p.conf
		settings.ShutdownPolicy, p.conf = conf.ShutdownMigrate, &settings
		if c.timeout > 0 {
			settings.ShutdownTimeout, settings.ShutdownTimeoutSet = c.timeout, true
		}
		for _, s := range p.order {
			p.adopt(s, 1)
		}
		p.play(Leaving{Node: 1, HostShutdown: true})
		for _, p.accepted = range c.rounds {
			p.endPause()
		}
		if c.then != nil {
			p.play(c.then)
		}
		if _, err := p.CheckInvariants(1); p.migrated != c.migrated || p.stopped != c.stopped || err != nil {
			t.Errorf("%s: %d VMs migrate and %d stop, %v; want %d and %d", name, p.migrated, p.stopped, err, c.migrated, c.stopped)
		}
	}
}
