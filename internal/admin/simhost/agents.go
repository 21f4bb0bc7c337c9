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

// Whole reports whether a service counts as completely started. It does not while the injected failure
// lasts that has interrupted its start or stop.
func (a Agents) Whole(name string) bool {
	a.w.Lock()
	defer a.w.Unlock()
	r := a.Runs[name]
	return r != nil && !r.interrupted || a.How("start", name) == Works && a.How("stop", name) == Works
}

// DeviceUses returns the file systems that an administrator has mounted.
func (a Agents) DeviceUses(_ context.Context, _ string, services map[string]cluster.Orders) map[string][]cluster.DeviceUse {
	a.w.Lock()
	defer a.w.Unlock()
	uses := map[string][]cluster.DeviceUse{}
	for name := range services {
		uses[name] = a.Host.DeviceUses(name)
	}
	return uses
}

func (a Agents) ended(name string, err error) error {
	a.w.Lock()
	defer a.w.Unlock()
	if r := a.Runs[name]; r != nil {
		r.interrupted = err != nil
	}
	return err
}

// Start starts a service after the simulated delay. It needs no definition.
func (a Agents) Start(_ context.Context, _, name string) error {
	a.w.pass()
	return a.ended(name, a.Host.Start(name, definition(name)))
}

// Stop stops a service. It skips the simulated delay if hard is set.
func (a Agents) Stop(_ context.Context, name string, hard bool) error {
	if !hard {
		a.w.pass()
	}
	return a.ended(name, a.Host.Stop(name))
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
