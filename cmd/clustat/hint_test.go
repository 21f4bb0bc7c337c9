package main

import (
	"strings"
	"testing"

	"fangnetz/internal/model/cluster"
)

func TestRollingRebootIsShown(t *testing.T) {
	st := cluster.Status{Quorate: true, Reboot: &cluster.RebootPlan{State: cluster.PlanRunning, Waiting: "the node has not returned",
		Nodes: []cluster.RebootNode{{Name: "a", Step: cluster.RebootDone}, {Name: "b", Step: cluster.RebootRebooting}}}}
	if got, want := planHint(st), "Rolling reboot, node 2 of 2: b: rebooting (the node has not returned).\n"; got != want {
		t.Errorf("hint = %q; want %q", got, want)
	}
	var b strings.Builder
	if renderJSON(&b, st, options{}); !strings.Contains(b.String(), `"step": "rebooting"`) {
		t.Errorf("the JSON lacks the step:\n%s", &b)
	}
	if st.Reboot.Nodes[1].Step = cluster.RebootDone; planHint(st) != "" {
		t.Errorf("hint after the end = %q", planHint(st))
	}
}
