package daemon

import (
	"testing"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/conf"
)

func TestOnlyAnArmedWatchdogCoversABrokenBMC(t *testing.T) {
	n := conf.Node{Name: "n1", Fence: make([]conf.FenceMethod, 2)}
	runs := []wire.FenceRun{{Node: "n1", Name: "bmc", Agent: "fence_ipmilan", Error: "wrong password"}, {Node: "n1", Method: 1, Agent: "fence_watchdog"}}
	for _, armed := range []bool{false, true} {
		if problem := fenceProblem(&conf.Config{}, n, runs, armed); (problem == "") != armed {
			t.Errorf("armed %t: the problem is %q", armed, problem)
		}
	}
}
