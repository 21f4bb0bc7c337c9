package daemon

import (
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
func (g *startGuard) hostUses(ctx context.Context, flush bool, vms ...diskuse.VM) map[string][]cluster.DeviceUse {
	found := map[string][]cluster.DeviceUse{}
	for service, uses := range g.writers(ctx, vms) {
		for _, u := range uses {
			if u.Point != "" {
				u.By += " (umount " + cluster.ShellWord(u.Point) + ")"
			}
			found[service] = append(found[service], u.DeviceUse)
		}
	}
	for i, pending := range wait.Map(vms, len(vms), func(vm diskuse.VM) bool { return flush && !g.flushes(ctx, vm) }) {
		if pending {
			found[vms[i].Service] = append(found[vms[i].Service], cluster.Flushing)
		}
	}
	return found
}

// writers looks twice if it finds something, because a program such as smartd opens a disk for writing for a moment.
func (g *startGuard) writers(ctx context.Context, vms []diskuse.VM) map[string][]diskuse.HostUse {
	ctx, cancel := context.WithTimeout(ctx, surveyTime)
	defer cancel()
	look := func(context.Context) (map[string][]diskuse.HostUse, error) { return g.survey.Of(vms, true), nil }
	first, _ := wait.Call(ctx, look)
	if len(first) == 0 || wait.Sleep(ctx, surveyTime/6) != nil {
		return first
	}
	if second, late := wait.Call(ctx, look); late == nil {
		return second
	}
	return first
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
	return x.guard.hostUses(ctx, true, wait.Map(idle, len(idle), func(service string) diskuse.VM { return x.guard.use.Of(ctx, c, service) })...)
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
// See usesQuestion for `detached`.
func (g *startGuard) usedByMember(ctx context.Context, service string, runs bool, detached string) (why string) {
	var members cluster.NodeIDs
	var c *conf.Config
	g.query(ctx, func() { members, c = g.core.View().Members, g.core.Conf() })
	ctx, cancel := context.WithTimeout(ctx, surveyTime+time.Second) // less than the hook of a manual start waits
	defer cancel()
	for i, a := range wait.Map(members, len(members), func(id cluster.NodeID) answer {
		return g.askMember(ctx, id, findTime, func(q *question) unreplicated {
			return unreplicated{HostUses: &usesQuestion{vmQuestion{*q, service}, runs, detached}}
		})
	}) {
		for _, u := range a.Uses {
			if runs && u.Passive {
				continue
			}
			why = "on " + c.NodeName(members[i]) + ", " + u.Path + " is " + u.By
			if !u.Vague() {
				return why
			}
		}
		if a.Problem != "" && detached != "" {
			why = c.NodeName(members[i]) + " does not answer"
		}
	}
	return why
}

// whyStaysOut returns why a VM must not get back a disk that its guest has lost, or "".
func (g *startGuard) whyStaysOut(ctx context.Context, service, element string) string {
	mixed := true
	g.query(ctx, func() { mixed = g.mixedReleases() })
	if mixed {
		return "a member with an older release cannot tell whether it uses the disk"
	}
	return g.usedByMember(ctx, service, false, element)
}

// usesQuestion asks a member for its hostUses.
type usesQuestion struct {
	vmQuestion
	Runs bool `json:",omitempty"` // the VM is running, so no cache is flushed
	// Detached is the <disk> element of a disk that the VM would get back. The question then concerns only that disk.
	Detached string `json:",omitempty"`
}

func (g *startGuard) answerHostUses(ctx context.Context, q usesQuestion) {
	c, err := g.ActiveConfig(ctx)
	if err != nil {
		return
	}
	vm, a := g.use.Of(ctx, c, q.Service), answer{ID: q.ID}
	if q.Detached != "" {
		var user string
		vm, user = g.use.Detached(ctx, c, q.Service, q.Detached)
		if user != "" {
			a.Uses = []cluster.DeviceUse{{Path: "it", By: "a disk of " + user}}
		}
	}
	a.Uses = append(a.Uses, g.hostUses(ctx, !q.Runs, vm)[q.Service]...)
	g.broadcastUnreplicated(ctx, unreplicated{Answer: &a})
}
