package local

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/core/replica"
	"fangnetz/internal/model/cluster"
)

func TestHangNeedsAllItsConditions(t *testing.T) {
	samples := map[rune]cluster.GuestSample{
		'a': {Agent: cluster.AgentAnswering},
		'd': {Agent: cluster.AgentDisconnected},
		's': {Agent: cluster.AgentSilent, Activity: "1"},
		'w': {Agent: cluster.AgentSilent, Activity: "2"}, // the guest has written
		'j': {Agent: cluster.AgentSilent},                // the VM has a job
		'?': {},
	}
	// Each letter lasts 18 s. With R, cmand forgets what it has seen.
	for series, hung := range map[string]bool{
		"assss": true, "as?ssss": true, "assRssss": true,
		"asss": false, "ssssss": false, "adsssss": false, "assswww": false, "asss?sss": false, "ajjjjj": false,
		"assssa": false, "assssw": false, "assss?": false, "assssRs": false,
	} {
		r := newRig(t, 2, 1)
		text := strings.Replace(bigConfig(2, 1, 1), "<vm ", `<vm heartbeat="agent" `, 1)
		for id := range r.cores {
			r.cores[id] = NewCore(Self{Node: id, RunID: fmt.Sprint("run", id)}, text, replica.NewCodec(), r.now)
		}
		r.view(nil, 1, 2)
		for _, letter := range series {
			if r.guest = samples[letter]; letter == 'R' {
				clear(r.cores[1].guests)
			} else {
				r.pass(18 * time.Second)
			}
		}
		if fault := r.cores[2].Manager().Fault("vm:m0000"); (fault == cluster.FaultHung) != hung {
			t.Errorf("%s: the fault is %q; want hung = %v", series, fault, hung)
		}
	}
}
