package daemon

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"fangnetz/internal/host/diskuse"
	"fangnetz/internal/host/health"
	"fangnetz/internal/host/overwrite"
	"fangnetz/internal/host/readiness"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/blockdev"
	"fangnetz/internal/sys/wait"
)

// targetStep is the point of a disk move at which the members are asked.
type targetStep string

const (
	targetPlanned targetStep = "planned" // is the target there, and unused?
	targetWritten targetStep = "written" // does the device begin with Probe?
	targetCopied  targetStep = "copied"  // can the member store the VM's next record?
)

// targetQuestion asks a member for its objection to a disk move.
type targetQuestion struct {
	question
	Step    targetStep
	Service string
	Move    cluster.DiskMove
	// Probe is what the VM's owner has written: the path of a file beside the target, or a text on the device.
	Probe string `json:",omitempty"`
}

// askTarget returns the first objection of a member. It asks one at a time, because hosts with a common kernel can
// open a device exclusively only once. The advice to erase the target's data is given only if no member objects otherwise.
func (d *diskMoves) askTarget(ctx context.Context, q targetQuestion) error {
	var c *conf.Config
	var members cluster.NodeIDs
	if !d.query(ctx, func() { c, members = d.conf(), d.core.View().Members }) {
		return cmp.Or[error](context.Cause(ctx), errStopping)
	}
	var hasData error
	for _, id := range members {
		a := d.askMember(ctx, id, checkTime, func(asked *question) unreplicated {
			q.question = *asked
			return unreplicated{DiskTarget: new(q)}
		})
		if a.Problem == "" {
			continue
		}
		objection := fmt.Errorf("on %s, %s", c.NodeName(id), a.Problem)
		if !a.HasData {
			return objection
		}
		hasData = cmp.Or(hasData, objection)
	}
	return hasData
}

func (d *diskMoves) answerTarget(ctx context.Context, q targetQuestion) {
	d.answerFromStorage(ctx, q.question, func(ctx context.Context) (answer, error) {
		err := d.objection(ctx, q)
		if errors.Is(err, overwrite.ErrHasData) {
			return answer{Problem: err.Error(), HasData: true}, nil
		}
		return answer{}, err
	})
}

// answerFromStorage answers a question with the result of a call that can hang on storage.
func (d *diskMoves) answerFromStorage(ctx context.Context, q question, find func(context.Context) (answer, error)) {
	a := d.askLibvirt(ctx, q.Time, func(ctx context.Context) (answer, error) {
		ctx, cancel := context.WithTimeoutCause(ctx, q.Time*9/10, errors.New("the storage did not respond in time"))
		defer cancel()
		return wait.Call(ctx, find)
	})
	a.ID = q.ID
	d.broadcastUnreplicated(ctx, unreplicated{Answer: &a})
}

func (d *diskMoves) objection(ctx context.Context, q targetQuestion) error {
	c, err := d.ActiveConfig(ctx)
	if err != nil || c.Service(q.Service) == nil {
		return cmp.Or(err, errRemoved)
	}
	mv := q.Move
	needsTarget := mv.Node == d.self || slices.Contains(c.AllowedNodes(c.Service(q.Service).Domain), d.self)
	otherDevice := fmt.Errorf("%s is another device than on %s; use a name in /dev/disk/by-id", mv.To, c.NodeName(mv.Node))
	switch {
	case q.Step == targetCopied:
		return d.use.Records.CheckWritable(q.Service)
	case q.Step == targetWritten:
		// A DRBD secondary and an inactive shared volume cannot be read. The readiness check has covered them.
		if needsTarget && errors.Is(overwrite.Probe{Path: mv.To}.Expect(q.Probe), overwrite.ErrDiffers) {
			return otherDevice
		}
		return nil
	case !needsTarget:
		return d.users(ctx, c).CheckUnusedAs(mv.To, blockdev.ID(mv.Device))
	case q.Probe != "":
		if _, err := os.Lstat(q.Probe); err != nil {
			return fmt.Errorf("%s is not the directory that %s has; mount the same shared storage there", filepath.Dir(mv.To), c.NodeName(mv.Node))
		}
	case blockdev.ID(mv.Device).Differs(blockdev.Numbered("", blockdev.Number(mv.To)).ID()):
		return otherDevice
	}
	err = d.users(ctx, c).Check(ctx, mv.To)
	if errors.Is(err, overwrite.ErrUnreadable) && mv.Node != d.self {
		return nil
	}
	return err
}

func (d *diskMoves) users(ctx context.Context, c *conf.Config) overwrite.Users {
	u := overwrite.Users{VMs: d.use.All(ctx, c, diskuse.Cached), Services: conf.StorageUsesOf([]byte(d.checks.activeText(ctx)))}
	if c.QuorumDisk != nil {
		u.QuorumDisk = c.QuorumDisk.Device
	}
	return u
}

// checkTarget returns an error unless every node that may run the VM reaches the target, and no member uses it.
func (d *diskMoves) checkTarget(ctx context.Context, c *conf.Config, svc *conf.Service, mv cluster.DiskMove, probe, probeXML string) error {
	service, isDevice, rival := svc.FullName(), probe == mv.To, ""
	d.query(ctx, func() { // the data on a device may be the copy of another move
		if m := d.core.Manager(); m != nil {
			rival = m.TargetRival("", mv)
		}
	})
	if rival != "" {
		return errors.New(rival)
	}
	q := targetQuestion{Step: targetPlanned, Service: service, Move: mv}
	if !isDevice {
		q.Probe = probe
	}
	if err := d.askTarget(ctx, q); err != nil {
		return err
	}
	nodes := append(c.AllowedNodes(svc.Domain), d.self)
	questions := map[cluster.NodeID]health.Question{}
	for _, id := range nodes {
		questions[id] = health.Question{Services: []string{service}, Live: probeXML}
	}
	reports := d.checks.askChecks(ctx, checkTime, questions)
	for _, id := range nodes {
		report := reports[id].Ready
		if report == nil || slices.ContainsFunc(report.Problems[service], readiness.Problem.EndedEarly) {
			return fmt.Errorf("%s may run the VM, but cannot check the target: %s", c.NodeName(id), cmp.Or(reports[id].Problem, "its cmand or libvirtd does not respond"))
		}
		found := report.ForMigration(service, cluster.NodeHealth{})
		found.Hooks = false // a hook would not know the new name
		if why := found.MoveObstacles(service, cluster.Move{Live: true, FromLocal: !isDevice}); why != "" {
			return fmt.Errorf("on %s, %s", c.NodeName(id), strings.ReplaceAll(why, probe, mv.To))
		}
	}
	return nil
}

// ProveTarget returns an error unless the target device of a move is still unused, and the other nodes read what this
// one writes there. It runs when the manager has reserved the device, so that it cannot write into another move's copy.
func (d *diskMoves) ProveTarget(ctx context.Context, service string, mv cluster.DiskMove) error {
	q := targetQuestion{Step: targetPlanned, Service: service, Move: mv}
	if err := d.askTarget(ctx, q); err != nil {
		return err
	}
	q.Step, q.Probe = targetWritten, "fangnetz disk move probe "+rand.Text()
	// These calls are not abandoned if they hang, because the reservation must outlast the writes.
	probe := overwrite.Probe{Path: mv.To}
	before, err := probe.Read()
	if err == nil {
		err = probe.Write([]byte(q.Probe), 0)
	}
	if err != nil {
		return err
	}
	return errors.Join(d.askTarget(ctx, q), probe.Write(before, 0))
}

// checkSwitch returns an error if the guest would stay paused after the switch to its copy.
func (d *diskMoves) checkSwitch(ctx context.Context, service string, mv cluster.DiskMove) error {
	if err := d.askTarget(ctx, targetQuestion{Step: targetCopied, Service: service, Move: mv}); err != nil {
		return err
	}
	obstacle := "this node is not a member"
	d.query(ctx, func() {
		if m := d.core.Manager(); m != nil {
			obstacle = m.DiskSwitchObstacle(service)
		}
	})
	if obstacle != "" {
		return errors.New(obstacle)
	}
	return nil
}
