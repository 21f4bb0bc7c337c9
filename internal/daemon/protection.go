package daemon

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"fangnetz/internal/cluster"
	"fangnetz/internal/rgmanager"
	"fangnetz/internal/wire"
)

// protectionMaxAge bounds the delay for inputs that change without an event, such as the quorum device.
const protectionMaxAge = 30 * time.Second

// protectionCache lets all clients share one report until something changes.
type protectionCache struct {
	current atomic.Bool // cleared by the loop

	mu     sync.Mutex // held while a report is computed
	report cluster.Protection
	at     time.Time
}

// Protection predicts the effect of each node's failure. The loop only copies the state.
func (d *Daemon) Protection(ctx context.Context) (report cluster.Protection, err error) {
	cache := &d.protection
	cache.mu.Lock()
	defer cache.mu.Unlock()
	if !cache.current.Swap(true) || time.Since(cache.at) > protectionMaxAge {
		cache.at = time.Now()
		if cache.report, err = d.forecast(ctx); err != nil {
			cache.current.Store(false)
		}
	}
	return cache.report, err
}

func (d *Daemon) forecast(ctx context.Context) (cluster.Protection, error) {
	seen := rgmanager.Observations{NotReady: map[cluster.NodeID]map[string]string{}, FenceProblems: map[cluster.NodeID]string{}}
	var st cluster.Status
	m, err := d.managerCopy(ctx, func() {
		st = d.status()
		for id, result := range d.fenceHealth {
			seen.FenceProblems[id] = result.problem
		}
	})
	if err != nil || m == nil || !m.Quorate {
		return cluster.Protection{}, cmp.Or[error](err, &wire.Refusal{Code: wire.NoQuorum, Message: cluster.NoQuorum.String()})
	}
	var unchecked []string
	for _, n := range st.Members {
		seen.NotReady[n.ID] = map[string]string{}
		if _, checked := seen.FenceProblems[n.ID]; !checked && n.Online && len(st.Members) > 1 {
			unchecked = append(unchecked, n.Name)
		}
	}
	for _, s := range st.Services {
		for _, n := range s.NotReady {
			seen.NotReady[n.Node][s.Name] = n.Reason
		}
		if r := s.Record; r != nil && r.Problem != "" {
			for _, reasons := range seen.NotReady {
				reasons[s.Name] = "the VM record is stale: " + r.Problem
			}
		}
	}
	if device := st.Device; device != nil && !device.Voting {
		seen.DeviceProblem = cmp.Or(device.Problem, "it casts no vote")
	}
	report, err := m.Protection(seen)
	report.FenceUnchecked = unchecked
	return report, err
}
