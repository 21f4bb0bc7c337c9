package daemon

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/host/diskuse"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/wait"
)

// A VM starts only while no member itself writes to its disks. Each member says so in the search before a start, and
// in a question before a restart or a start by another program.

const (
	// surveyTime limits a member's search for writers. One that cannot tell in time reports none, so that it prevents no failover.
	surveyTime = 3 * time.Second
	// flushTime is how long its answer then waits until it has written what it has cached of a VM's devices.
	flushTime = 2 * time.Second
)

// hostUses returns how this node still writes to the disks of some VMs, by service. With `flush`, it first writes
// its cache, which can hold the writes of a killed QEMU or of a restore.
func (g *startGuard) hostUses(ctx context.Context, c *conf.Config, flush bool, services ...string) map[string][]cluster.DeviceUse {
	vms := wait.Map(services, len(services), func(service string) diskuse.VM { return g.use.Of(ctx, c, service) })
	limited, cancel := context.WithTimeout(ctx, surveyTime)
	defer cancel()
	writers, _ := wait.Call(limited, func(context.Context) (map[string][]diskuse.HostUse, error) { return g.survey.Of(vms, true), nil })
	found := map[string][]cluster.DeviceUse{}
	for service, uses := range writers {
		for _, u := range uses {
			if u.Point != "" {
				u.By += " (umount " + cluster.ShellWord(u.Point) + ")"
			}
			found[service] = append(found[service], u.DeviceUse)
		}
	}
	for i, pending := range wait.Map(vms, len(vms), func(vm diskuse.VM) bool { return flush && !g.flushes(ctx, vm) }) {
		if pending {
			found[services[i]] = append(found[services[i]], cluster.Flushing)
		}
	}
	return found
}

// flushes reports whether the cache of a VM's devices was written within flushTime. One flush runs at a time.
func (g *startGuard) flushes(ctx context.Context, vm diskuse.VM) bool {
	ctx, cancel := context.WithTimeout(ctx, flushTime)
	defer cancel()
	turn, _ := g.flushing.LoadOrStore(vm.Service, make(chan struct{}, 1))
	select {
	case turn.(chan struct{}) <- struct{}{}:
	case <-ctx.Done():
		return false
	}
	_, late := wait.Call(ctx, func(context.Context) (error, error) {
		defer func() { <-turn.(chan struct{}) }()
		return vm.FlushCaches(), nil
	})
	return late == nil
}

// vmUses is startGuard.hostUses for the VMs of a search that are not known to run here.
func (x *Executor) vmUses(ctx context.Context, a rgmanager.Find, c *conf.Config, vms map[string]cluster.VM) map[string][]cluster.DeviceUse {
	var idle []string
	for _, q := range a.Services {
		if name, isVM := strings.CutPrefix(q.Service, "vm:"); isVM && !vms[name].Running {
			idle = append(idle, q.Service)
		}
	}
	if x.guard == nil || len(idle) == 0 {
		return nil
	}
	return x.guard.hostUses(ctx, c, true, idle...)
}

// noteUses adds the uses of a VM's disks to the answer of a search. Unwritten data counts like a guest that may still run,
// so that a recovery waits for the VM's last node, and for no other.
func noteUses(seen *rgmanager.FindResult, uses []cluster.DeviceUse) {
	seen.DeviceUses = uses
	if slices.Contains(uses, cluster.Flushing) {
		seen.Error = cluster.Flushing.Path + " is " + cluster.Flushing.By
	}
}

// usedByMember returns why a member's use of a VM's disks forbids its start, or "". A VM that `runs` continues beside a passive use.
func (g *startGuard) usedByMember(ctx context.Context, service string, runs bool) string {
	var members cluster.NodeIDs
	var c *conf.Config
	g.query(ctx, func() { members, c = g.core.View().Members, g.core.Conf() })
	ctx, cancel := context.WithTimeout(ctx, surveyTime+time.Second) // less than the hook of a manual start waits
	defer cancel()
	return cmp.Or(wait.Map(members, len(members), func(id cluster.NodeID) string {
		a := g.askMember(ctx, id, findTime, func(q *question) unreplicated {
			return unreplicated{HostUses: &usesQuestion{vmQuestion{*q, service}, runs}}
		})
		if i := slices.IndexFunc(a.Uses, func(u cluster.DeviceUse) bool { return !runs || !u.Passive }); i >= 0 {
			return "on " + c.NodeName(id) + ", " + a.Uses[i].Path + " is " + a.Uses[i].By
		}
		return ""
	})...)
}

// usesQuestion asks a member for its hostUses.
type usesQuestion struct {
	vmQuestion
	Runs bool `json:",omitempty"` // the VM is running, so no cache is flushed
}

func (g *startGuard) answerHostUses(ctx context.Context, q usesQuestion) {
	if c, err := g.ActiveConfig(ctx); err == nil {
		g.broadcastUnreplicated(ctx, unreplicated{Answer: &answer{ID: q.ID, Uses: g.hostUses(ctx, c, !q.Runs, q.Service)[q.Service]}})
	}
}
