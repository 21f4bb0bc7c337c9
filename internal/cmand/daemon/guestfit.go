package daemon

import (
	"context"
	"maps"
	"slices"
	"time"

	"fangnetz/internal/host/health"
	"fangnetz/internal/model/cluster"
)

// guestCheckTime is the timeout of the check of running guests' hardware, which accesses no storage.
const guestCheckTime = 5 * time.Second

// askGuestFit has the possible targets of migrations check the CPUs and machine types that the sources have
// reported in `answers`. It leaves out the nodes that gave no report.
func (h *healthChecks) askGuestFit(ctx context.Context, answers map[cluster.NodeID]answer) map[cluster.NodeID]answer {
	questions := map[cluster.NodeID]health.Question{}
	for _, source := range slices.Sorted(maps.Keys(answers)) {
		for target, a := range answers {
			if target == source || a.Ready == nil || answers[source].Ready == nil {
				continue
			}
			for _, g := range answers[source].Ready.Guests {
				q := questions[target]
				q.Guests, q.Services = append(q.Guests, g), append(q.Services, g.Services...)
				questions[target] = q
			}
		}
	}
	if len(questions) == 0 {
		return nil
	}
	return h.askChecks(ctx, guestCheckTime, questions)
}
