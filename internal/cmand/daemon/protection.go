package daemon

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/wiring"
)

// protectionMaxAge is the maximum age of the cached result of Daemon.Protection. It is needed because some
// inputs, such as the quorum device, change without an event.
const protectionMaxAge = 30 * time.Second

// protectionCache lets all clients share one report until something changes.
type protectionCache struct {
	current atomic.Bool // whether the report is up to date; the event loop clears it after a change

	mu     sync.Mutex // held while a report is computed
	report cluster.Protection
	at     time.Time
}

// Protection predicts the effect of each node's failure. It works on a copy of the replicated state, so that
// the computation does not delay the event loop.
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
	deviceProblem := ""
	m, err := d.managerCopy(ctx, func() {
		if d.device != nil && !d.device.Voting {
			deviceProblem = cmp.Or(d.device.Problem, "it casts no vote")
		}
	})
	if err != nil || m == nil || !m.Quorate {
		return cluster.Protection{}, cmp.Or[error](err, &wire.Refusal{Code: wire.NoQuorum, Message: cluster.NoQuorum.String()})
	}
	report, err := m.Protection(deviceProblem)
	wiring.Results(m.Audits()).Complete(m.Conf(), &report)
	for _, name := range m.Names() {
		if s := m.Services[name]; s.State == cluster.Disabled && s.MayRun.Has(s.UnmanagedOn) {
			report.RunningDisabled = append(report.RunningDisabled, name)
		}
	}
	return report, err
}
