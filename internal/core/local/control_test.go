package local

import (
	"testing"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// A new quorum does not know of a disk move until the owner's next report.
func TestOwnerRefusesResumeDuringDiskMove(t *testing.T) {
	const name = "vm:m0000"
	r := newRig(t, 2, 1)
	r.view(nil, 1, 2)
	c := r.cores[1]
	c.busy.moves[name] = &diskMove{DiskMove: cluster.DiskMove{Phase: cluster.DiskStoring}, service: name}
	c.execute(rgmanager.Control{On: 1, Service: name, Verb: cluster.Resume})
	if effects := c.end(); len(effects) != 1 || effects[0].(*Task).Busy == "" {
		t.Errorf("the effects are %+v; want a task that the executor refuses", effects)
	}
}
