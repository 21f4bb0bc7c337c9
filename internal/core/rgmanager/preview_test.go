package rgmanager_test

import (
	"math/rand/v2"
	"strings"
	"testing"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

func pairWithWitness(t *testing.T) forecastSite {
	return newForecastSite(t, rand.New(rand.NewPCG(3, 18)), 2)
}

// The real request waits for the witness's stamp, which a dry run has to supply.
func TestPreviewOfMaintenanceOnAPair(t *testing.T) {
	s := pairWithWitness(t)
	preview, _, _ := s.Manager().Try(rgmanager.Request{Verb: cluster.MaintenanceOn}, nil)
	s.do("maintenance-on")
	if mode := s.Status().Manager.Maintenance; preview != cluster.Success || mode == "" {
		t.Errorf("the preview says %q, and the mode is %q", preview, mode)
	}
}

func TestPreviewBlamesALostNodeOnlyForItsServices(t *testing.T) {
	s := pairWithWitness(t)
	before := s.Status()
	s.do("manual")
	s.do("down node2")
	for name, owner := range map[string]cluster.NodeID{"vm:v0": 2, "vm:v2": 1} {
		_, _, preview := s.Manager().Try(rgmanager.Request{Verb: cluster.Restart, Service: name}, nil)
		blamed := strings.Contains(preview.Problem, "may be running on node2")
		if before.Service(name).Owner != owner || blamed != (owner == 2) || !strings.Contains(preview.Problem, "node2") {
			t.Errorf("%s of node %d: %s", name, before.Service(name).Owner, preview.Problem)
		}
	}
}
