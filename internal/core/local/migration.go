package local

import (
	"fmt"
	"maps"
	"slices"

	"fangnetz/internal/core/rgmanager"
)

// abortMigrations ends the migrations from this node to one that is to be fenced: a VM
// would arrive there although the node is cut off from its storage. It also ends those to
// a node that is being emptied, where the VM could not stay.
func (c *Core) abortMigrations() {
	m := c.replica.Manager()
	if m == nil {
		return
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
