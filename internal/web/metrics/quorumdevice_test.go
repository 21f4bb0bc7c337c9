package metrics

import (
	"fmt"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"fangnetz/internal/model/cluster"
)

func TestQuorumDeviceMetrics(t *testing.T) {
	got := map[metric]string{}
	quorumDevice(cluster.Status{Local: 1, Device: &cluster.QuorumDevice{Kind: cluster.DeviceDisk, Voting: true,
		Disk: &cluster.DiskStatus{Master: 2, Score: 2, MinScore: 1, MaxScore: 3, Latency: 250, Errors: 4, Heuristics: []cluster.HeuristicStatus{{}, {Up: true}}}}},
		func(m metric, value float64, labels ...string) {
			prometheus.MustNewConstMetric(m.Desc, m.kind, value, labels...)
			got[m] += fmt.Sprintf("%v%v", labels, value)
		})
	for m, want := range map[metric]string{deviceVoting: "[disk]1", diskMaster: "[]0", diskScore: "[current]2[required]1[maximum]3",
		heuristicUp: "[1]0[2]1", diskLatency: "[]0.25", diskErrors: "[]4"} {
		if got[m] != want {
			t.Errorf("%v = %s; want %s", m, got[m], want)
		}
	}
}
