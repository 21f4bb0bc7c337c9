package daemon

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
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

// forecastInputs returns a copy of a quorate manager, and why the quorum device is unreliable.
func (d *Daemon) forecastInputs(ctx context.Context) (m *rgmanager.Manager, deviceProblem string, err error) {
	m, err = d.managerCopy(ctx, func() {
		if d.device != nil && !d.device.Voting {
			deviceProblem = cmp.Or(d.device.Problem, "it casts no vote")
		}
	})
	if err != nil || m == nil || !m.Quorate {
		return nil, "", cmp.Or[error](err, &wire.Refusal{Code: wire.NoQuorum, Message: cluster.NoQuorum.String()})
	}
	return m, deviceProblem, nil
}

// WhatIf implements wire.Inspector.
func (d *Daemon) WhatIf(ctx context.Context, up []string) (cluster.Forecast, error) {
	m, deviceProblem, err := d.forecastInputs(ctx)
	if err != nil {
		return cluster.Forecast{}, err
	}
	var ids cluster.NodeIDs
	for _, name := range up {
		n := m.Conf().NodeByName(name)
		if n == nil {
			return cluster.Forecast{}, &wire.Refusal{Code: wire.UnknownNode, Message: "node " + name + " is not in cluster.conf"}
		}
		ids = ids.With(n.ID)
	}
	return m.WhatIf(ids, deviceProblem)
}

// Forecast implements wire.Forecaster. It ignores config_version. Its errors quote nothing from the text, which has passwords.
func (d *Daemon) Forecast(ctx context.Context, text []byte) ([]cluster.Impact, error) {
	m, _, err := d.forecastInputs(ctx)
	if err != nil {
		return nil, err
	}
	active, _ := conf.Parse("active", []byte(m.Config)) // the manager has parsed it
	next, err := conf.Parse("cluster.conf", conf.Portable(text))
	if err == nil {
		next, err = conf.Parse("cluster.conf", next.WithVersion(m.Conf().Version+1))
	}
	// The manager is made only for the files that an update accepts.
	if err != nil || !append(next.Check().Since(active.Check()), next.Beside(active, nil)...).Pushable() {
		return nil, &wire.Refusal{Code: wire.Invalid, Message: "the configuration has errors; see ccs_tool check"}
	}
	impacts, err := m.Impacts(string(next.Bytes()))
	if err != nil {
		return nil, &wire.Refusal{Code: wire.Invalid, Message: "the cluster would refuse the update now; see ccs_tool check"}
	}
	if slices.ContainsFunc(impacts, func(i cluster.Impact) bool { return i.Released }) {
		st, _ := d.Status(ctx) // a cmand that is stopping gives no advice
		for i, impact := range impacts {
			if impact.Released {
				impacts[i].Advice = st.Service(impact.Service).AfterRelease()
			}
		}
	}
	return impacts, nil
}

func (d *Daemon) forecast(ctx context.Context) (cluster.Protection, error) {
	m, deviceProblem, err := d.forecastInputs(ctx)
	if err != nil {
		return cluster.Protection{}, err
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
