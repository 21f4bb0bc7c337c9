package hypervisor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"libvirt.org/go/libvirt"

	"fangnetz/internal/host/storage"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/domxml"
)

const (
	migrateTimeout = 600 * time.Second // default of the RHCS vm agent
)

// Migrate moves the VM of svc to the named cluster node without stopping it. With migrate="pause", the
// guest is paused during the transfer. Migrate returns nil only if the VM is running on the target and its
// local QEMU has exited. Every error is a *MigrateError, which reports where the VM is.
//
// cmand coordinates the migration (see switchover), and tunnels the control and data connections through
// its own SSH connection. The migration is aborted if ctx is canceled, if the first byte is not sent
// within two minutes, if nothing is transferred for 30 s, if it cannot converge, if it exceeds an
// explicitly configured svc.VM.MigrateTimeout, or if a condition of its guard fails.
//
// If ctx is canceled (as opposed to timing out), Migrate returns within a second. If the cause is
// cluster.ErrMigrationAborted, Migrate waits for a switchover in progress. If the VM's location is still
// unknown after that, the outcome is Uncertain. A copy that stays paused here is resumed or ended in the background.
//
// `progress`, if not nil, is called at the start, four times a second during the transfer, and at the end with the
// guest's downtime. It is also called once with Progress.Detour, if the usual network is unreachable.
func (h *Host) Migrate(ctx context.Context, svc conf.Service, node string, progress func(cluster.Progress)) error {
	if svc.VM == nil {
		return &MigrateError{svc.Name, node, NoVM, fmt.Errorf("%s is not a virtual machine", svc.FullName())}
	}
	after, cancel := h.cleanupContext(ctx)
	defer cancel()
	if progress != nil {
		progress(cluster.Progress{})
	}
	ended := h.residents.migrate(svc.Name)
	var outcome Outcome
	var err error
	if fault := recovered(func() { outcome, err = h.migrate(ctx, after, svc, node, progress) }); fault != nil {
		outcome, err = Uncertain, fault
	}
	stayed := err != nil && outcome == StillHere
	if ended(stayed); stayed && ctx.Err() == nil && !errors.As(err, new(cluster.BusyError)) && !isUnanswered(err) {
		if busy, _ := h.Busy(ctx, svc.Name); busy != "" { // the job has begun after the check
			err = fmt.Errorf("%w; %w", err, cluster.BusyError(busy))
		}
	}
	if err != nil {
		return &MigrateError{VM: svc.Name, Node: node, Outcome: outcome, Err: err}
	}
	return nil
}

// migrate implements Migrate. The context `after` is for cleanup that must run even if ctx has ended.
func (h *Host) migrate(ctx, after context.Context, svc conf.Service, node string, progress func(cluster.Progress)) (Outcome, error) {
	transfer := ctx
	ctx, cancel := withLimit(ctx, orDefault(svc.VM.MigrateTimeout, migrateTimeout))
	defer cancel()
	if svc.VM.MigrateTimeoutSet {
		transfer = ctx
	}
	m, here, err := h.findVM(ctx, svc.Name)
	switch {
	case err != nil:
		return StillHere, err // the migration has not begun
	case here == nil:
		return NoVM, errors.New("the VM does not exist in libvirt")
	case !m.Running:
		return NotRunning, fmt.Errorf("the VM is %s (%s)", m.State, m.Reason)
	case m.Forgotten():
		return StillHere, errForgotten
	}
	if err := h.checkOpenDisks(ctx, here, svc.Name); err != nil {
		return StillHere, err
	}
	if err := migrationObstacle(ctx, here, svc.Name); err != nil { // fail early: libvirt would refuse only after 30 s
		return StillHere, err
	}
	flags, params, err := migration(svc.VM, m.Defined && h.definitionMoves(ctx, svc))
	if err = cmp.Or(err, conf.Migratable(here.uri)); err != nil {
		return StillHere, err
	}
	to, err := target(svc.VM, node)
	if err != nil {
		return StillHere, err
	}
	t, err := h.openTunnel(ctx, after, to, m.Name, h.streamsFor(svc, wantedStreams(flags, params)))
	if err != nil {
		return StillHere, err
	}
	j := &job{conn: here, name: m.Name, progress: progress, sent: &t.sent, policy: newConvergence(svc.VM.DowntimeLimit()), tunnelled: !svc.VM.Memory.Direct}
	defer h.closeTunnel(after, t, j)
	if err := checkTargetHost(ctx, t.ssh, h.dialer, node); err != nil {
		return StillHere, err
	}
	if flags, err = h.chooseRoute(ctx, t, j, svc, to, flags, params); err != nil {
		return StillHere, err
	}
	// `there` connects to the target's libvirtd through the same tunnel.
	there := newConn("qemu+unix:///system?socket="+t.virt, h.limits)
	defer there.Close()
	if err := checkTargetFree(ctx, there, m); err != nil {
		return StillHere, err
	}
	checked, err := h.prepareTarget(ctx, here, there, svc, node)
	if err != nil {
		return StillHere, err
	}
	h.refreshVolumes(ctx, remoteShell(t.ssh), m.Name, imagesOf(checked.live))
	unshare, err := h.shareVolumes(ctx, here, t.ssh, m.Name)
	defer func() { unshare(after, t.arrived) }()
	if err != nil {
		return StillHere, err
	}
	defer h.demoteMirrors(after, m.Name, volumeTimeout)
	if err := h.shareMirrors(ctx, m.Name, checked); err != nil {
		return StillHere, err
	}
	reattach, err := h.detachMetadata(ctx, here, there, m)
	defer func() { reattach(after, t.arrived) }()
	if err != nil {
		return StillHere, fmt.Errorf("cannot prepare the snapshots for the migration: %w", err)
	}
	g, err := h.newGuard(ctx, here, svc, node, checked)
	if err != nil {
		return StillHere, err
	}
	outcome, err := h.transfer(transfer, after, j, t, there, g, m, flags, params)
	if domain, _ := domxml.Parse(checked.live); err == nil && domain.AgentConnected() {
		h.thaw(after, there, m.Name, h.limits.monitor) // the target's cmand also does that, if it runs
	}
	return outcome, err
}

// migrationObstacle returns the result of blockingJob as an error. A failed query is no obstacle.
func migrationObstacle(ctx context.Context, c *conn, name string) error {
	pause, err := blockingJob(ctx, c, name)
	switch {
	case pause != "":
		return errors.New(pause)
	case errors.As(err, new(cluster.BusyError)):
		return err
	}
	return nil
}

// definitionMoves reports whether libvirt's persistent definition of the VM may move with it.
func (h *Host) definitionMoves(ctx context.Context, svc conf.Service) bool {
	if svc.VM.XMLFile+svc.VM.Path == "" {
		return true
	}
	own, hung := onStorage(ctx, h, svc.FullName()+" definition", func() (bool, error) { return namesLibvirtFile(svc), nil })
	return !own && hung == nil
}

// TargetCheck returns an error if node cannot take over the VM with the given live definition.
type TargetCheck func(ctx context.Context, service, node, live string) error

// BeforeMigration installs a check that can refuse migrations. Call it before the first migration.
func (h *Host) BeforeMigration(check TargetCheck) { h.checkTarget = check }

// DuringMigration installs a check that runs periodically during a migration and at its switchover, and can abort it.
// Call it before the first migration.
func (h *Host) DuringMigration(check TargetCheck) { h.watchTarget = check }

// checkedVM is the VM as the checks before a migration saw it.
type checkedVM struct {
	live     string // its XML
	replicas storage.Replicas
}

// newGuard returns the guard that repeats the checks of prepareTarget.
func (h *Host) newGuard(ctx context.Context, here *conn, svc conf.Service, node string, vm checkedVM) (*guard, error) {
	conditions, err := h.replicaCondition(ctx, here, svc.Name, node, vm.replicas)
	sameImages := func(ctx context.Context) error { return h.checkOpenDisks(ctx, here, svc.Name) }
	conditions = append(conditions, condition{subject: "the images", check: sameImages, decisive: true})
	if h.watchTarget != nil {
		orders := cluster.OrdersOf(ctx) // the tunnel calls the check with a context of its own
		check := func(ctx context.Context) error {
			return h.watchTarget(cluster.WithOrders(ctx, orders), svc.FullName(), node, vm.live)
		}
		conditions = append(conditions, condition{subject: node, check: check, decisive: true})
	}
	return &guard{conditions: conditions, limits: h.limits}, err
}

func (h *Host) liveDefinition(ctx context.Context, here *conn, name string) (string, error) {
	return onDomain(ctx, here, h.limits.ask, name, func(d *libvirt.Domain) (string, error) { return d.GetXMLDesc(0) })
}

// prepareTarget checks the VM's DRBD devices, starts its libvirt storage pools and networks on the target,
// refreshes the pools, and runs the check installed by BeforeMigration. It uses the live definition, which
// includes hot-plugged disks.
func (h *Host) prepareTarget(ctx context.Context, here, there *conn, svc conf.Service, node string) (checkedVM, error) {
	live, err := h.liveDefinition(ctx, here, svc.Name)
	if err != nil {
		return checkedVM{}, fmt.Errorf("cannot list the VM's disks to check the target: %w", err)
	}
	images := imagesOf(live)
	vm := checkedVM{live, h.findReplicas(ctx, here, images)}
	if err := vm.replicas.CheckMigration(ctx, node); err != nil {
		return vm, err
	}
	// Errors are ignored, because a libvirt hook may supply the missing pool or network.
	_ = cmp.Or(h.startPools(ctx, there, images), startNetworks(ctx, there, live))
	findVolumes(ctx, there, images)
	if h.checkTarget == nil {
		return vm, nil
	}
	return vm, h.checkTarget(ctx, svc.FullName(), node, live)
}

// checkTargetFree returns an error if the target has a different VM with the same name, or is already
// running this one.
func checkTargetFree(ctx context.Context, there *conn, m cluster.VM) error {
	o, found, err := there.lookup(ctx, m.Name)
	switch {
	case err != nil:
		return fmt.Errorf("cannot query libvirtd on the target: %w", err)
	case found && !domxml.SameUUID(o.UUID, m.UUID):
		return fmt.Errorf("the target has a different VM with the same name (UUID %s, expected %s); rename or undefine it", o.UUID, m.UUID)
	case found && o.Running:
		return fmt.Errorf("the VM is already active on the target: %s (%s)", o.State, o.Reason)
	}
	return nil
}
