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
	"fangnetz/internal/sys/mounts"
	"fangnetz/internal/sys/wait"
)

// A VM starts only while no member's own kernel writes to its disks. Each member says so in the search before a start, and
// in a question before a start by another program.

// flushTime is how long a member may take to write what it has cached of a VM's devices.
const flushTime = 2 * time.Second

// HostMounts reads the mount table of this host.
func HostMounts() diskuse.Mounts {
	table, _ := mounts.Active("") // /proc is always there
	return diskuse.MountsIn(table)
}

// hostUses returns how this node still writes to the disks of some VMs that it does not run, by service. It first flushes
// its cache, which can hold the writes of a killed QEMU or of a restore. A flush that does not end is a passive use.
func (g *startGuard) hostUses(ctx context.Context, c *conf.Config, services ...string) map[string][]cluster.DeviceUse {
	mounted, found := g.mounts(), map[string][]cluster.DeviceUse{}
	for i, uses := range wait.Map(services, len(services), func(service string) (uses []cluster.DeviceUse) {
		vm := g.use.Of(ctx, c, service)
		for _, d := range mounted.Of(vm) {
			uses = append(uses, cluster.DeviceUse{Path: d.Path, By: "mounted on " + d.MountedOn + " (umount " + cluster.ShellWord(d.MountedOn) + ")"})
		}
		ctx, cancel := context.WithTimeout(ctx, flushTime)
		defer cancel()
		if _, err := wait.Call(ctx, func(context.Context) (error, error) { return vm.FlushCaches(), nil }); err != nil {
			uses = append(uses, cluster.DeviceUse{Path: "a disk", By: "still being written from the page cache (sync)", Passive: true})
		}
		return uses
	}) {
		found[services[i]] = uses
	}
	return found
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
	return x.guard.hostUses(ctx, c, idle...)
}

// noteUses adds the uses of a VM's disks to the answer of a search. Unwritten data counts like a guest that may still run,
// so that a recovery waits for the VM's last node, and for no other.
func noteUses(seen *rgmanager.FindResult, uses []cluster.DeviceUse) {
	seen.DeviceUses = uses
	if i := slices.IndexFunc(uses, func(u cluster.DeviceUse) bool { return u.Passive }); i >= 0 {
		seen.Error = uses[i].Path + " is " + uses[i].By
	}
}

// usedByMember returns why a member's use of a VM's disks forbids its start, or "".
func (g *startGuard) usedByMember(ctx context.Context, service string) string {
	var members cluster.NodeIDs
	var c *conf.Config
	g.query(ctx, func() { members, c = g.core.View().Members, g.core.Conf() })
	ctx, cancel := context.WithTimeout(ctx, flushTime+time.Second)
	defer cancel()
	return cmp.Or(wait.Map(members, len(members), func(id cluster.NodeID) string {
		a := g.askMember(ctx, id, findTime, func(q *question) unreplicated { return unreplicated{HostUses: &vmQuestion{*q, service}} })
		if len(a.Uses) == 0 {
			return ""
		}
		return "on " + c.NodeName(id) + ", " + a.Uses[0].Path + " is " + a.Uses[0].By
	})...)
}

func (g *startGuard) answerHostUses(ctx context.Context, q vmQuestion) {
	if c, err := g.ActiveConfig(ctx); err == nil {
		g.broadcastUnreplicated(ctx, unreplicated{Answer: &answer{ID: q.ID, Uses: g.hostUses(ctx, c, q.Service)[q.Service]}})
	}
}
