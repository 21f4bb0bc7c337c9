package local

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"fangnetz/internal/core/rgmanager"
)

var errQuorumLost = errors.New("this node has lost quorum")

// abortMigrations cancels migrations to a node that must be fenced, because the VM could arrive after that
// node has lost access to its storage. It also cancels migrations to a node that is stopping its services,
// where the VM could not stay.
func (c *Core) abortMigrations() {
	m := c.replica.Manager()
	if m == nil {
		return
	}
	if !m.Quorate && m.OutageLimit(c.local) > 0 {
		c.holdStill()
	}
	for _, service := range slices.Sorted(maps.Keys(c.work)) {
		t := c.work[service][0]
		switch a, migrates := t.Action.(rgmanager.Migrate); {
		case !migrates || t.aborted:
		case m.MustBeFenced(a.To):
			t.aborted = true
			c.emit(Cancel{t, fmt.Errorf("%s is awaiting fencing", c.Conf().NodeName(a.To))})
		case m.Empties(a.To):
			t.aborted = true
			c.emit(Cancel{t, fmt.Errorf("%s is stopping its services", c.Conf().NodeName(a.To))})
		}
	}
}
