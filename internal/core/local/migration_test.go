package local

import (
	"slices"
	"testing"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

func TestMigrationToALostNodeIsCanceled(t *testing.T) {
	r := newRig(t, 3, 0)
	r.view(nil, 1, 2, 3)
	c := r.cores[1]
	c.execute(rgmanager.Migrate{On: 1, To: 3, Service: "vm:a"})
	migration := c.work["vm:a"][0]
	cancels := func(e Effect) bool {
		cancel, ok := e.(Cancel)
		return ok && cancel.Task == migration
	}
	if c.abortMigrations(); slices.ContainsFunc(c.end(), cancels) {
		t.Fatal("a migration to a healthy node is canceled")
	}
	delete(r.cores, 3)
	if r.view(map[cluster.NodeID]cluster.Reason{3: cluster.NodeDown}); !migration.aborted {
		t.Error("the migration continues although its target must be fenced")
	}
}
