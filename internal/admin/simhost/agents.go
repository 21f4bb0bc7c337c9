package simhost

import (
	"context"
	"strings"

	"fangnetz/internal/model/cluster"
)

// Agents simulates the resource agents of a host, for package daemon. Each <service> is a single unit that is
// running, stopped, or partly started. It is partly started if an injected failure lets its start take effect
// but report an error (see [Anyway]).
type Agents struct{ *Host }

// Settle does nothing. On a real host it stops resources that were started outside the cluster, such as at
// boot.
func (a Agents) Settle(context.Context, string) error { return nil }

// Running returns the services that are fully or partly started, excluding VMs.
func (a Agents) Running() []string {
	a.w.Lock()
	defer a.w.Unlock()
	var names []string
	for _, name := range a.Names() {
		if !strings.HasPrefix(name, vmPrefix) {
			names = append(names, name)
		}
	}
	return names
}

// Whole reports whether a service counts as completely started. In the simulation, that means that no failure
// is injected for its start or its stop.
func (a Agents) Whole(name string) bool {
	a.w.Lock()
	defer a.w.Unlock()
	return a.How("start", name) == Works && a.How("stop", name) == Works
}

// Start starts a service after the simulated delay. It needs no definition.
func (a Agents) Start(_ context.Context, _, name string) error {
	a.w.pass()
	return a.Host.Start(name, definition(name))
}

// Stop stops a service. It skips the simulated delay if hard is set.
func (a Agents) Stop(_ context.Context, name string, hard bool) error {
	if !hard {
		a.w.pass()
	}
	return a.Host.Stop(name)
}

// Check runs the status check of a service.
func (a Agents) Check(_ context.Context, _, name string) (cluster.Health, error) {
	return a.check(name, false)
}

// Convalesce marks a running service as healthy, subject to injected failures. On a real host it restarts the
// service's failed resources.
func (a Agents) Convalesce(_ context.Context, _, name string) error {
	a.w.Lock()
	defer a.w.Unlock()
	return a.How("convalesce", name).Do(func() {
		if r := a.Runs[name]; r != nil {
			r.Health = cluster.Health{OK: true}
		}
	})
}
