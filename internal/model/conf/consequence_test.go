package conf

import (
	"testing"

	"fangnetz/internal/model/cluster"
)

func TestServiceOfAnUnfencedNodeMayStillBeRunning(t *testing.T) {
	st := cluster.Status{Members: []cluster.Member{{Name: "node2", ID: 2}}, Services: []cluster.Service{{Name: "vm:a", State: cluster.Recoverable, LastOwner: 2}}}
	if got := Consequences(&Config{}, st)(Change{Service: "vm:a", Effect: Removed}); got != "may still be running on node2" {
		t.Errorf("the preview says %q", got)
	}
}
