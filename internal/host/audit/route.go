// Package audit says which migration paths and networks of a configuration must be tested. Package hypervisor tests
// the paths.
package audit

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"fangnetz/internal/host/readiness"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/wait"
)

// Route is a way on which VMs migrate from one node to another.
type Route struct {
	From, To     string
	Mapping, URI string // empty for the default
	Memory       conf.MemoryPath
}

// VM returns the attributes of a VM that takes the route.
func (r Route) VM() *conf.VM {
	return &conf.VM{Mapping: r.Mapping, MigrationURI: r.URI, Memory: r.Memory}
}

// Routes returns the distinct routes from a node. Without VMs, they are those that a first VM would take.
func Routes(c *conf.Config, from cluster.NodeID) (all []Route) {
	vms := readiness.VMsOf(c, from)
	if !hasVMs(c) {
		vms = []conf.Service{{VM: &conf.VM{Memory: c.Memory}}}
	}
	for _, svc := range vms {
		for _, to := range c.AllowedNodes(svc.Domain) {
			r := Route{From: c.NodeName(from), To: c.NodeName(to), Mapping: svc.VM.Mapping}
			if svc.VM.MigrationURI != "auto" {
				r.URI = svc.VM.MigrationURI
			}
			if svc.VM.Memory.Direct {
				r.Memory = svc.VM.Memory
			}
			if to != from && !slices.Contains(all, r) {
				all = append(all, r)
			}
		}
	}
	return all
}

func hasVMs(c *conf.Config) bool {
	return slices.ContainsFunc(c.Services, func(s conf.Service) bool { return s.VM != nil })
}

// Essential returns the routes whose failure is a defect. A cluster that only restarts its VMs needs no SSH.
func Essential(c *conf.Config, from cluster.NodeID) []Route {
	needsSSH := hasVMs(c) && c.ShutdownPolicy == conf.ShutdownMigrate
	return slices.DeleteFunc(Routes(c, from), func(r Route) bool { return !r.Memory.Direct && !needsSSH })
}

// NewRoutes returns the routes that an update adds.
func NewRoutes(active, next *conf.Config, from cluster.NodeID) []Route {
	known := Routes(active, from)
	return slices.DeleteFunc(Routes(next, from), func(r Route) bool {
		unused := !r.Memory.Direct && !hasVMs(next)
		return unused || slices.Contains(known, r)
	})
}

// RoutesCommand is the subcommand of cmand that runs TryRoutes.
const RoutesCommand = "migration-routes"

// routeTime limits the test of one route.
const routeTime = 30 * time.Second

// TryRoutes tests routes, and returns a value for cluster.Audit.Paths.
func TryRoutes(ctx context.Context, routes []Route, try func(context.Context, Route) error) map[string]string {
	problems := map[string]string{}
	for i, err := range wait.Map(routes, 4, func(r Route) error {
		ctx, cancel := context.WithTimeoutCause(ctx, routeTime, fmt.Errorf("timed out after %v", routeTime))
		defer cancel()
		_, err := wait.Call(ctx, func(ctx context.Context) (any, error) { return nil, try(ctx, r) })
		return err
	}) {
		r, format := routes[i], "VMs cannot migrate from %s to %s: %.400v"
		if errors.As(err, new(cluster.Detour)) {
			if problems[r.To] != "" {
				continue
			}
			format = "the migration path from %s to %s does not work: %.400v"
		}
		if err != nil {
			problems[r.To] = strings.ToValidUTF8(fmt.Sprintf(format, r.From, r.To, err), "")
		}
	}
	return problems
}
