package daemon

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"unicode"

	"fangnetz/internal/api/server"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/core/local"
	"fangnetz/internal/core/replica"
	"fangnetz/internal/host/diskuse"
	"fangnetz/internal/host/health"
	"fangnetz/internal/host/readiness"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/wait"
)

// planTime is how long the owner of a VM may take to check a disk move.
const planTime = time.Minute

// DiskMover checks disk moves and backup checkpoints (package hypervisor).
type DiskMover interface {
	PlanDiskMove(ctx context.Context, name string, mv cluster.DiskMove) (_ cluster.DiskMove, probe, probeXML string, _ error)
	RemoveProbe(ctx context.Context, probe string)
	ExamineTarget(ctx context.Context, path string) (cluster.DiskTarget, error)
	DropBrokenCheckpoints(ctx context.Context, name string) string
}

// moveQuestion asks the owner of a VM to check a disk move, and to begin it.
type moveQuestion struct {
	question
	wire.MoveDisk
	By string
}

// targetQuestion asks a member what it finds at the target of a disk move.
type targetQuestion struct {
	question
	Path string
}

// diskMoves serves clusvcadm --move-disk up to the point at which local.Core takes over.
type diskMoves struct {
	*link
	mover  DiskMover // may be nil
	checks *healthChecks
	use    *diskuse.Tracker
}

// MoveDisk implements wire.ToolBackend.
func (d *diskMoves) MoveDisk(ctx context.Context, r wire.MoveDisk) (wire.DiskMoveAnswer, error) {
	by, supported := server.Caller(ctx), false
	var a wire.DiskMoveAnswer
	var owner cluster.NodeID
	if !d.query(ctx, func() {
		a.Result, owner, a.Problem = d.core.Occupancy(time.Now(), r.Service)
		by, supported = d.userAtNode(by), d.mover != nil && !d.mixedReleases()
	}) {
		return a, errStopping
	}
	switch {
	case !filepath.IsAbs(r.To) || strings.HasSuffix(r.To, "/") || strings.ContainsFunc(r.To, unicode.IsControl):
		return wire.DiskMoveAnswer{Result: cluster.InvalidOperation, Problem: fmt.Sprintf("the target %q is not the absolute path of a file or device", r.To)}, nil
	case r.Bandwidth > wire.MaxBandwidth:
		return wire.DiskMoveAnswer{Result: cluster.InvalidOperation, Problem: fmt.Sprintf("the bandwidth %d exceeds %d MiB/s", r.Bandwidth, wire.MaxBandwidth)}, nil
	case a.Result != cluster.Success && a.Result != cluster.Forward:
		return a, nil
	case !supported:
		return wire.DiskMoveAnswer{Result: cluster.TryAgain, Problem: replica.ErrNotYet.Error()}, nil
	}
	r.To = filepath.Clean(r.To)
	reply := d.askMember(ctx, owner, planTime, func(q *question) unreplicated { return unreplicated{MoveDisk: &moveQuestion{*q, r, by}} })
	if reply.Move == nil {
		return wire.DiskMoveAnswer{Result: cluster.TryAgain, Problem: reply.Problem + "; " + unsure}, nil
	}
	return *reply.Move, nil
}

func (d *diskMoves) answerMove(ctx context.Context, q moveQuestion) {
	limited, cancel := context.WithTimeout(ctx, q.Time)
	defer cancel()
	a := wire.DiskMoveAnswer{}
	var err error
	if a.Move, err = d.beginMove(limited, q); err != nil {
		a = wire.DiskMoveAnswer{Result: cluster.Failure, Problem: err.Error()}
	}
	if errors.As(err, new(cluster.BusyError)) {
		a.Result = cluster.TryAgain
	}
	d.runOnLoop(ctx, func() []local.Effect {
		a.Problem = d.conf().Secrets.Redact(a.Problem)
		data, _ := json.Marshal(unreplicated{Answer: &answer{ID: q.ID, Move: &a}}) // strings and numbers cannot fail
		return d.core.SendUnreplicated(time.Now(), data)                           // it must not overtake the announcement of the move
	})
}

func (d *diskMoves) beginMove(ctx context.Context, q moveQuestion) (mv cluster.DiskMove, err error) {
	// ifFree runs `then` on the loop, unless something else occupies the VM.
	ifFree := func(then func(time.Time) []local.Effect) error {
		busy := ""
		a, err := d.whenUnoccupied(ctx, q.Service, 0, func(now time.Time) []local.Effect {
			if busy = d.core.Busy(q.Service); busy != "" {
				return nil
			}
			return then(now)
		})
		if why := cmp.Or(busy, a.Problem); why != "" {
			return cluster.BusyError(why)
		}
		return err
	}
	var c *conf.Config
	if err := ifFree(func(time.Time) []local.Effect { c = d.conf(); return nil }); err != nil {
		return mv, err
	}
	svc := c.Service(q.Service)
	mv, probe, probeXML, err := d.mover.PlanDiskMove(ctx, svc.Name,
		cluster.DiskMove{ID: rand.Text(), Node: d.self, By: q.By, Disk: q.Disk, To: q.To, Bandwidth: q.Bandwidth})
	defer d.mover.RemoveProbe(context.WithoutCancel(ctx), probe)
	if err == nil {
		err = d.checkTarget(ctx, c, svc, mv, probe, probeXML)
	}
	if err != nil || q.DryRun {
		return mv, err
	}
	return mv, ifFree(func(now time.Time) []local.Effect { return d.core.MoveDisk(now, q.Service, mv) })
}

// checkTarget returns an error unless every node that may run the VM reaches the same, unused target.
func (d *diskMoves) checkTarget(ctx context.Context, c *conf.Config, svc *conf.Service, mv cluster.DiskMove, probe, probeXML string) error {
	service, isDevice := svc.FullName(), probe == mv.To
	nodes := cluster.NodeIDs{d.self}
	questions := map[cluster.NodeID]health.Question{}
	for _, id := range readiness.AllowedNodes(c, svc.Domain) {
		nodes = nodes.With(id)
	}
	for _, id := range nodes {
		questions[id] = health.Question{Services: []string{service}, Live: probeXML}
	}
	reports := d.checks.askChecks(ctx, checkTime, questions)
	return cmp.Or(wait.Map(nodes, len(nodes), func(id cluster.NodeID) error {
		report := reports[id].Ready
		if report == nil || slices.ContainsFunc(report.Problems[service], readiness.Problem.EndedEarly) {
			return fmt.Errorf("%s may run the VM, but cannot check the target: %s", c.NodeName(id), cmp.Or(reports[id].Problem, "its cmand or libvirtd does not respond"))
		}
		a := d.askMember(ctx, id, checkTime, func(q *question) unreplicated { return unreplicated{DiskTarget: &targetQuestion{*q, probe}} })
		found := report.ForMigration(service, cluster.NodeHealth{})
		found.Hooks = false // a hook would not know the new name
		why := found.MoveObstacles(service, cluster.Move{Live: true, FromLocal: !isDevice})
		switch t := a.Target; {
		case t == nil:
			why = a.Problem
		case !isDevice && !t.Exists:
			why = fmt.Sprintf("%s is not the directory that %s has; mount the same shared storage there", filepath.Dir(mv.To), c.NodeName(d.self))
		case t.User != "":
			why = t.User
		case isDevice && t.Exists && (!t.IsDevice || t.Device != mv.Device):
			why = fmt.Sprintf("%s is another device than on %s; use a name in /dev/disk/by-id", mv.To, c.NodeName(d.self))
		}
		if why == "" {
			return nil
		}
		return fmt.Errorf("on %s, %s", c.NodeName(id), strings.ReplaceAll(why, probe, mv.To))
	})...)
}

func (d *diskMoves) answerTarget(ctx context.Context, q targetQuestion) {
	a := d.askLibvirt(ctx, q.Time, func(ctx context.Context) (answer, error) {
		c, err := d.ActiveConfig(ctx)
		if err != nil || d.mover == nil {
			return answer{}, cmp.Or(err, errNoHypervisor)
		}
		t, err := d.mover.ExamineTarget(ctx, q.Path)
		if t.IsDevice {
			d.query(ctx, func() { // the data on the device may be the copy of another move
				if m := d.core.Manager(); m != nil {
					t.User = cmp.Or(m.TargetRival("", cluster.DiskMove{To: q.Path, Device: t.Device}), t.User)
				}
			})
			vms := slices.Concat(d.use.All(ctx, c, diskuse.Cached), d.use.Unmanaged(ctx, c))
			target := diskuse.VM{Images: []diskuse.Image{{Names: []string{diskuse.Resolve(q.Path)}}}}
			if i := slices.IndexFunc(vms, target.Conflicts()); i >= 0 {
				t.User = q.Path + " is a disk of the VM " + vms[i].Name
			}
		}
		return answer{Target: &t}, err
	})
	a.ID = q.ID
	d.broadcastUnreplicated(ctx, unreplicated{Answer: &a})
}
