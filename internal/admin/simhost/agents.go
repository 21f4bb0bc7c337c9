package simhost

import (
	"context"
	"strings"

	"fangnetz/internal/model/cluster"
)

// Agents run a host's <service>s, as package daemon wants it. Each is one thing that
// is there or not, or left half-way by an agent that failed (Anyway).
type Agents struct{ *Host }

// Settle does nothing: nothing else starts services.
func (a Agents) Settle(context.Context, string) error { return nil }

// Running are those that are there, also half-way.
func (a Agents) Running() []string {
	a.w.Lock()
	defer a.w.Unlock()
	var names []string
	for _, name := range a.Names() {
		if !strings.HasPrefix(name, machine) {
			names = append(names, name)
		}
	}
	return names
}

// Whole reports whether the agents of a service do not fail.
func (a Agents) Whole(name string) bool {
	a.w.Lock()
	defer a.w.Unlock()
	return a.How("start", name) == Works && a.How("stop", name) == Works
}

// Start takes its time, and no definition.
func (a Agents) Start(_ context.Context, _, name string) error {
	a.w.pass()
	return a.Host.Start(name, definition(name))
}

// Stop takes its time, unless it is hard.
func (a Agents) Stop(_ context.Context, name string, hard bool) error {
	if !hard {
		a.w.pass()
	}
	return a.Host.Stop(name)
}

// Check is the status check.
func (a Agents) Check(_ context.Context, _, name string) (cluster.Health, error) {
	return a.check(name, false)
}

// Convalesce makes a service well.
func (a Agents) Convalesce(_ context.Context, _, name string) error {
	a.w.Lock()
	defer a.w.Unlock()
	return a.How("convalesce", name).Do(func() {
		if r := a.Runs[name]; r != nil {
			r.Health = cluster.Health{OK: true}
		}
	})
}
