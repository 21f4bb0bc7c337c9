package daemontest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"fangnetz/internal/admin/simhost"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/host/mirror"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/vmrecord"
	"fangnetz/internal/sys/wait"
	"fangnetz/internal/testing/drbdtest"
)

// mirrorHost is the hypervisor of one cmand in a MirrorPair. It calls the Keeper as package hypervisor does.
type mirrorHost struct {
	simhost.Hypervisor
	pair    *MirrorPair
	drbd    *drbdtest.Host
	keeper  *mirror.Keeper
	process *drbdtest.Process
	alive   context.Context // it ends with the process
}

func (h mirrorHost) guestRuns(vm string) (bool, cluster.Handover) {
	h.pair.mu.Lock()
	handover := h.pair.servers[h.ID-1].handover[vm]
	h.pair.mu.Unlock()
	return h.drbd.Guest(vm) != drbdtest.NoGuest, handover
}

func (h mirrorHost) setHandover(vm string, handover cluster.Handover) {
	h.pair.mu.Lock()
	defer h.pair.mu.Unlock()
	if s := h.pair.servers[h.ID-1]; s.process == h.process {
		s.handover[vm] = handover
	}
}

// work lets an operation take its time, which a host that stands still does not have.
func (h mirrorHost) work(ctx context.Context, d time.Duration) error {
	err := wait.Sleep(ctx, d)
	for err == nil && h.pair.Site().Hosts[h.ID-1].Frozen {
		err = wait.Sleep(ctx, drbdtest.Tick)
	}
	return errors.Join(err, h.alive.Err())
}

func (h mirrorHost) StartFrom(ctx context.Context, svc conf.Service, record vmrecord.Record) error {
	opened, err := h.keeper.Promote(ctx, svc.Name, []string{h.pair.DRBD.Device(svc.Name)})
	if err == nil {
		err = h.work(ctx, time.Second)
	}
	if err == nil && h.drbd.State(svc.Name).Suspended {
		err = errors.New("DRBD has suspended I/O")
	}
	if err == nil {
		defer opened()
		return h.Hypervisor.StartFrom(ctx, svc, record)
	}
	opened()
	_ = h.keeper.Demote(ctx, svc.Name) // the Keeper tries again
	return fmt.Errorf("%w: %w", err, cluster.ErrUnstarted)
}

func (h mirrorHost) Stop(ctx context.Context, svc conf.Service) error {
	return h.Destroy(ctx, svc.Name)
}

// Destroy waits while DRBD holds the guest's writes.
func (h mirrorHost) Destroy(ctx context.Context, name string) error {
	for {
		if err := h.work(ctx, time.Second); err != nil {
			return err
		}
		if h.drbd.SetGuest(name, drbdtest.NoGuest) == nil {
			break
		}
	}
	err := h.Hypervisor.Destroy(ctx, name)
	_ = h.keeper.Demote(ctx, name) // the Keeper tries again
	return err
}

func (h mirrorHost) Migrate(ctx context.Context, svc conf.Service, node string, progress func(cluster.Progress)) (here bool, err error) {
	vm, target := svc.Name, h.pair.DRBD.Host(otherOf(h.ID))
	if !h.drbd.MayMigrate(vm) {
		return true, errors.New("the mirror is not in sync")
	}
	h.setHandover(vm, cluster.HandoverPending)
	defer h.setHandover(vm, "")
	err = h.keeper.Share(ctx, vm, []string{h.pair.DRBD.Device(vm)})
	if err == nil {
		err = target.SetGuest(vm, drbdtest.Paused)
	}
	if err != nil {
		return true, err
	}
	if err = h.work(ctx, 3*time.Second); err != nil || !h.drbd.Reaches(vm) {
		_ = target.SetGuest(vm, drbdtest.NoGuest) // a paused guest can always exit
		return true, errors.Join(errors.New("the migration is aborted"), err)
	}
	_ = h.drbd.SetGuest(vm, drbdtest.NoGuest) // a connected replica holds no writes
	here, err = h.Hypervisor.Migrate(ctx, svc, node, progress)
	_ = h.keeper.Demote(ctx, vm) // the Keeper tries again
	return here, err
}

// blocks is drbd.Blocks.
func (h mirrorHost) blocks(_ context.Context, _ string, exceptManaged bool) bool {
	return !exceptManaged && slices.ContainsFunc(h.pair.VMs, func(vm string) bool {
		s := h.drbd.State(vm)
		return s.Primary && s.Connected && !h.drbd.Reaches(vm)
	})
}

// bmcs is one node's access to the fence devices of a MirrorPair. It implements daemon.Fencer, daemon.FenceRunner and
// daemon.Inquirer.
type bmcs struct {
	*World
	pair *MirrorPair
	self cluster.NodeID
}

const (
	powerMethod = 0 // the other method is the watchdog
	bmcTimeout  = 20 * time.Second
)

// reach returns when the victim's BMC has answered, or has failed to.
func (b bmcs) reach(ctx context.Context, victim cluster.NodeID) error {
	err := wait.Sleep(ctx, time.Second)
	if b.pair.Site().Hosts[victim-1].BMCLate {
		err = wait.Sleep(ctx, time.Minute)
	}
	for err == nil && b.pair.Site().Hosts[victim-1].BMCHangs {
		err = wait.Sleep(ctx, time.Second)
	}
	hosts := b.pair.Site().Hosts
	if own := hosts[b.self-1]; err == nil && (own.SwitchOut || own.Frozen || hosts[victim-1].BMCDead) {
		return errors.Join(errors.New("connection timed out"), wait.Sleep(ctx, bmcTimeout))
	}
	return err
}

func (b bmcs) Fence(ctx context.Context, _ *conf.Config, a rgmanager.Fence) ([]cluster.Attempt, error) {
	var err error
	switch {
	case a.Method == powerMethod:
		err = b.reach(ctx, a.Victim)
	case a.SelfFence <= 0:
		err = errors.New("it had no armed watchdog")
	default:
		err = wait.Sleep(ctx, a.SelfFence)
	}
	if err != nil {
		return []cluster.Attempt{{Error: err.Error()}}, err
	}
	b.pair.DRBD.Trace("node %d is fenced by method %d", a.Victim, a.Method)
	if a.Method == powerMethod {
		b.pair.Cut(a.Victim)
	}
	return []cluster.Attempt{{}}, nil
}

func (b bmcs) Method(ctx context.Context, c *conf.Config, node cluster.NodeID, index int, selfFence time.Duration) ([]cluster.Attempt, error) {
	return b.Fence(ctx, c, rgmanager.Fence{Victim: node, Method: index, SelfFence: selfFence})
}

func (b bmcs) Unfence(context.Context, *conf.Config, cluster.NodeID) ([]cluster.Attempt, error) {
	return nil, errors.ErrUnsupported
}

func (b bmcs) Evict(context.Context, cluster.NodeID) error { return nil }

func (b bmcs) Ask(context.Context, *conf.Config, cluster.NodeID) rgmanager.Finding {
	return rgmanager.FindingNone
}

func (b bmcs) Status(ctx context.Context, _ *conf.Config, node cluster.NodeID, method int) ([]cluster.DeviceState, error) {
	if method != powerMethod {
		return nil, errors.ErrUnsupported
	}
	err := b.reach(ctx, node)
	return []cluster.DeviceState{{On: b.pair.DRBD.Host(node).On()}}, err
}
