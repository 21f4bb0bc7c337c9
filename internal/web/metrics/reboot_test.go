package metrics

import (
	"fmt"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"fangnetz/internal/model/cluster"
)

func TestRebootMetrics(t *testing.T) {
	plan := &cluster.RebootPlan{State: cluster.PlanStopped, Nodes: []cluster.RebootNode{
		{ID: 1, Name: "a", Step: cluster.RebootDone}, {ID: 2, Name: "b", Step: cluster.RebootRebooting}, {ID: 3, Name: "c", Step: cluster.RebootQueued}}}
	for p, want := range map[*cluster.RebootPlan]string{
		nil:  "[running]0[cancelling]0[stopped]0",
		plan: "[running]0[cancelling]0[stopped]1[b rebooting]1[c queued]1",
	} {
		got := ""
		rollingReboot(p, func(m metric, value float64, labels ...string) {
			prometheus.MustNewConstMetric(m.Desc, m.kind, value, labels...)
			got += fmt.Sprintf("%v%v", labels, value)
		})
		if got != want {
			t.Errorf("metrics = %s; want %s", got, want)
		}
	}
}
