package storage

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"fangnetz/internal/host/drbd"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/sys/blockdev"
)

// drbdDriver probes the DRBD devices that other drivers find below their disks. It reads DRBD's state instead
// of the device, because reading the device proves nothing: a read fails on a healthy node in the Secondary
// role, and succeeds on stale data.
type drbdDriver struct{}

func (drbdDriver) name() string { return "drbd" }

func (drbdDriver) locate(context.Context, *Survey, domxml.Disk) (Location, bool) {
	return Location{}, false
}

func (drbdDriver) probe(ctx context.Context, _ string, t Target) error {
	all, err := drbd.Read(ctx)
	if err != nil {
		return err
	}
	_, err = judgeReplica(all, t)
	return err
}

// replicasOf returns the DRBD devices at or below a device.
func replicasOf(d blockdev.Device) (all []Target) {
	switch path := "/dev/" + d.Name(); {
	case d == "":
	case d.Attribute("partition") != "":
		return replicasOf(blockdev.Device(filepath.Dir(string(d))))
	case strings.HasPrefix(d.Name(), "drbd"):
		return []Target{{Need: cluster.Need{Kind: cluster.NeedReplica, Name: path}, Driver: "drbd", Path: path}}
	default:
		for _, b := range d.Slaves() {
			all = append(all, replicasOf(b)...)
		}
	}
	return all
}

// judgeReplica returns the DRBD device at t.Path, and an *Outage if a VM should not start on it. A replica is
// isolated if a disconnected peer may have newer data. Only that outage has the severity StartBlocker, which
// still lets a VM arrive by migration.
func judgeReplica(all []drbd.Device, t Target) (drbd.Device, error) {
	outage := func(s cluster.Severity, format string, args ...any) error {
		return &Outage{Target: t, Severity: s, Reason: fmt.Sprintf(format, args...)}
	}
	i := slices.IndexFunc(all, func(d drbd.Device) bool { return d.Path == t.Path })
	if i < 0 {
		return drbd.Device{}, outage(cluster.Blocker, "is not configured; run drbdadm up for its resource")
	}
	switch d := all[i]; {
	case d.IsPrimary() && !d.HasData():
		return d, outage(cluster.Failing, "(resource %s) has no current data here or on a peer; repair the disk or the replication link", d.Resource)
	case !d.Current():
		return d, outage(cluster.Blocker, "(resource %s) is not up to date; connect it, and wait until drbdadm status shows UpToDate", d.Resource)
	case d.Suspended:
		return d, outage(cluster.Blocker, "(resource %s) has suspended I/O; restore the replication link, or wait until the peer is fenced", d.Resource)
	case d.Mark != nil && d.Mark.Objection != "":
		return d, outage(cluster.Blocker, "(resource %s) %s", d.Resource, d.Mark.Objection)
	case d.Isolated() && d.Mark == nil: // the peer of a managed replica outdates it before it writes alone
		return d, outage(cluster.StartBlocker, "(resource %s) is disconnected from its peer, so this copy may be old; run drbdadm connect %[1]s on both nodes", d.Resource)
	}
	return all[i], nil
}

// IsIsolation reports whether a problem of severity s with the storage n means that a DRBD replica does not
// know the state of its peer.
func IsIsolation(n cluster.Need, s cluster.Severity) bool {
	return n.Kind == cluster.NeedReplica && s == cluster.StartBlocker
}

const (
	replicaTimeout = 20 * time.Second
	// resumeTimeout is how long a start waits for suspended I/O to resume. After a failover, DRBD's
	// fence-peer handler and the VM's start are unblocked by the same event, so either may come first.
	resumeTimeout = 5 * time.Second
)

// Replicas are the DRBD devices below the disks of a VM.
type Replicas []Target

func (r Replicas) String() string {
	var names []string
	for i, t := range r {
		if slices.IndexFunc(r, t.same) == i {
			names = append(names, t.String())
		}
	}
	return strings.Join(names, ", ")
}

// Unreadable is the error of a check that could not read DRBD's state. The replicas may be healthy.
type Unreadable struct{ Err error }

func (e Unreadable) Error() string { return e.Err.Error() }

func (e Unreadable) Unwrap() error { return e.Err }

// FindReplicas returns the DRBD devices below the given paths. Logical volumes must already be active. On
// a node without DRBD it accesses no storage.
func FindReplicas(ctx context.Context, paths []string) (all Replicas) {
	if !drbd.Loaded("") {
		return nil
	}
	s := &Survey{Limit: replicaTimeout}
	for _, path := range paths {
		d, ok := s.device(ctx, path)
		if !ok {
			d = blockdev.Numbered(s.Root, s.lookUp(ctx, path).mount.Number)
		}
		all = append(all, replicasOf(d)...)
	}
	return all
}

// each reads the current DRBD state, calls check once for each device, and joins the errors.
func (r Replicas) each(ctx context.Context, check func(d drbd.Device, outage error) error) (err error) {
	if len(r) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeoutCause(ctx, replicaTimeout, errTimeout)
	defer cancel()
	all, err := drbd.Read(ctx)
	if err != nil {
		return Unreadable{fmt.Errorf("cannot check %s: %w", r, err)}
	}
	for i, t := range r {
		if slices.IndexFunc(r, t.same) == i {
			err = errors.Join(err, check(judgeReplica(all, t)))
		}
	}
	return err
}

// CheckStart returns an error if a VM must not start on the replicas. An isolated replica is accepted as the
// newest remaining copy unless `rivals` returns an error, which means that another node also has an isolated
// replica.
func (r Replicas) CheckStart(ctx context.Context, rivals func() error) (err error) {
	var isolation error
	_ = await(ctx, resumeTimeout, func() bool {
		suspended := false
		isolation = nil
		err = r.each(ctx, func(d drbd.Device, err error) error {
			suspended = suspended || d.Suspended
			if o, ok := errors.AsType[*Outage](err); ok && IsIsolation(o.Target.Need, o.Severity) {
				isolation, err = err, nil
			}
			return err
		})
		return !suspended
	})
	if err == nil && isolation != nil {
		if err = rivals(); err != nil {
			err = fmt.Errorf("%v, and %w", err, isolation)
		}
	}
	return err
}

// CheckMigration returns an error if a VM on the replicas cannot currently be live-migrated to node.
func (r Replicas) CheckMigration(ctx context.Context, node string) error {
	return r.each(ctx, func(d drbd.Device, outage error) error {
		if d.Path == "" {
			return outage
		}
		return d.CheckMigration(node)
	})
}

// CheckReplicas returns an error if the DRBD devices in l, the storage of one disk, currently prevent a live
// migration to node.
func (s *Survey) CheckReplicas(ctx context.Context, l Location, node string) error {
	for _, t := range l.Targets {
		if t.Need.Kind != cluster.NeedReplica {
			continue
		}
		if _, err := once(s, [2]string{t.Path, node}, func() (any, error) { return nil, Replicas{t}.CheckMigration(ctx, node) }); err != nil {
			return err
		}
	}
	return nil
}
