package daemon

import (
	"strings"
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

func TestFenceFault(t *testing.T) {
	for want, cases := range map[bool][][]string{
		true:  {{"ipmilan error", "watchdog unsupported"}, {"ipmilan on", "apc error"}, {"ipmilan off"}},
		false: {{"ipmilan on", "manual error"}, {"xvm error", "xvm on"}, {"kdump unsupported"}, {"scsi off"}},
	} {
		for _, methods := range cases {
			var runs []wire.FenceRun
			for i, text := range methods {
				agent, result, _ := strings.Cut(text, " ")
				runs = append(runs, wire.FenceRun{Method: i, Name: "d", Agent: "fence_" + agent, Result: "status " + result})
			}
			if got := fenceFault(&conf.Config{}, conf.Node{}, runs); (got != "") != want {
				t.Errorf("fenceFault(%q) = %q", methods, got)
			}
		}
	}
}
