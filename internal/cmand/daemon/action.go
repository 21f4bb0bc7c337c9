package daemon

import (
	"context"
	"log/slog"
	"strings"
	"time"

	"fangnetz/internal/core/local"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/wait"
)

// carryOut performs one effect that local.Core has requested, such as sending a message or starting a task.
// An error stops the event loop.
func (d *Daemon) carryOut(ctx context.Context, e local.Effect) error {
	switch e := e.(type) {
	case local.Send:
		d.send(ctx, e.Data)
	case local.Applied:
		d.hardStops.noteEvent(e.Event)
		d.rescanGrown(ctx, e.Event)
		d.followFault(ctx, e.Event)
		if _, routine := e.Event.(rgmanager.LoadSampled); routine {
			d.statusChanged() // the protection report stays valid
			break
		}
		switch e.Event.(type) {
		case rgmanager.RecordsReported, rgmanager.Inquired: // routine
		default:
			if !rgmanager.Quiet(e.Event) {
				d.log.Info("event", "what", e.Event.String())
			}
		}
		if _, measured := e.Event.(rgmanager.Measured); measured {
			wait.Wake(d.startGuard.moved)
		}
		d.changed()
	case *local.Task:
		switch e.Action.(type) {
		case local.Poll, local.ProbeBusy, local.ProbeReady, local.PingGuest, local.DiskStep, local.CheckReachable, local.Check, local.Compute, local.StoreIntent, local.RefreshRecord, rgmanager.StoreRecords, rgmanager.Inquire:
			// These tasks are too frequent to log.
		default:
			if !rgmanager.Quiet(e.Action) {
				d.log.Info("action", "what", e.Action.String())
			}
		}
		d.begin(ctx, e)
	case local.Cancel:
		if cancel := d.cancels[e.Task]; cancel != nil {
			cancel(e.Why)
		}
	case rgmanager.History:
		// Redact the reason again, because a node with an older release may not have masked its secrets.
		e.Entry = d.hardStops.backdate(e.Entry).Redacted(d.conf().Secrets.Redact)
		d.log.Info("history", "what", strings.TrimPrefix(e.String(), "history: "))
		if n := d.conf().NodeByID(e.Entry.To); n != nil && e.Entry.Service == "" {
			e.Entry.NodeName = n.Name
		}
		d.history.add(e.Entry)
		d.hardStops.noteEntry(e.Entry)
	case rgmanager.Note:
		d.note(ctx, e)
	case rgmanager.Reply:
		d.log.Info("action", "what", e.String())
		if ch := d.replies[e.ID]; ch != nil {
			ch <- e
			delete(d.replies, e.ID)
		}
	case local.ConfigActivated:
		d.configActivated(ctx, e)
	case local.Keep:
		if d.o.Keep != nil {
			d.o.Keep(e.Until)
		}
	case local.Progress:
		d.migrations[e.Migration.Service] = e.Migration
		d.changed()
	case local.LeaveRing:
		d.wg.Go(func() {
			if err := d.o.Ring.Leave(ctx); err != nil {
				d.log.Error("cannot leave the cluster membership", "err", err)
			}
		})
	case local.Unreplicated:
		d.receiveUnreplicated(ctx, e)
	case local.Log:
		d.log.Log(ctx, slog.Level(e.Level), e.Text, e.Args...)
	case local.Exit:
		return e.Err
	}
	return nil
}

func (d *Daemon) configActivated(ctx context.Context, e local.ConfigActivated) {
	d.keepConfig(&d.files)
	d.monitor.RecheckAll()
	wait.Wake(d.startGuard.changes)
	d.auditSoon()
	d.remeasure()
	d.reconfiguring.run(&d.files, func() {
		if err := d.o.Reconfigure(ctx, e.Conf, e.Expected); err != nil {
			d.log.Error("cannot apply the new configuration to corosync or the watchdog", "version", e.Conf.Version, "err", err)
		}
	})
}

// begin runs a task in its own goroutine, and reports the result to the core.
func (d *Daemon) begin(ctx context.Context, t *local.Task) {
	inner, cancel := context.WithCancelCause(ctx)
	d.cancels[t] = cancel
	switch t.Action.(type) {
	case rgmanager.Fence, rgmanager.PowerOn:
		d.monitor.YieldFenceDevices()
	}
	d.wg.Go(func() {
		defer cancel(nil)
		end := d.perform(inner, t)
		switch t.Action.(type) {
		case local.Poll, local.Check:
			d.takeKills(ctx)
		}
		if done, ok := end.(rgmanager.Done); ok && done.Error != "" && done.Busy == "" {
			d.recheckAfter(ctx, t.Action)
		} else if a, starts := t.Action.(rgmanager.Start); starts && cluster.IsTree(a.Service) {
			d.monitor.Recheck(a.Service) // its report tells the manager which devices are mounted
		}
		d.runOnLoop(ctx, func() []local.Effect {
			delete(d.cancels, t)
			if a, migrates := t.Action.(rgmanager.Migrate); migrates { // it may have found a replaced image
				d.core.Doubt(a.Service)
			}
			return d.core.Ended(time.Now(), t, end)
		})
	})
}

// perform runs a task. The daemon itself handles the tasks that write cluster.conf or state files, and the
// Executor handles all others.
func (d *Daemon) perform(ctx context.Context, t *local.Task) rgmanager.Event {
	switch a := t.Action.(type) {
	case rgmanager.Stage:
		if a.Text != "" {
			if against := d.objections(ctx, t.Conf, a.Text); len(against) > 0 {
				return rgmanager.Done{Error: strings.Join(against, "; ")}
			}
			d.persistRemoved(ctx, t.Conf, a.Text)
		}
		err := d.stage(ctx, a.Text)
		if a.Text == "" && err != nil {
			d.log.Warn("cannot remove the refused configuration", "err", err)
		}
		return done(err)
	case rgmanager.Activate:
		return done(d.writeInOrder(ctx, stageTime, func() error {
			d.keepEdit([]byte(a.Text))
			if err := d.o.Disk.Activate(d.o.Config, []byte(a.Text)); err != nil {
				return err
			}
			d.dropMarker()
			if err := d.remember(func(r *StoredClaim) { r.Version = a.Version }); err != nil {
				d.log.Warn("cannot record the active version of cluster.conf", "err", err)
			}
			return nil
		}))
	case rgmanager.RebootTask:
		return d.performRebootTask(ctx, a)
	case local.StoreIntent:
		return done(d.writeIntent(ctx, a.SavedIntent))
	case local.Persist:
		return done(d.persist(ctx, a))
	}
	d.awaitRecord(ctx, t)
	return d.executor.Execute(ctx, t)
}

// followFault begins what this node does about a fault of a service, wherever that runs.
func (d *Daemon) followFault(ctx context.Context, ev rgmanager.Event) {
	switch ev := ev.(type) {
	case rgmanager.Broken:
		d.followCheck(ctx, ev)
	case rgmanager.Impaired:
		if ev.Discrepancy.Kind.Replaced() { // a replaced backing file prevents the failover
			d.monitor.Recheck(ev.Service)
		}
	}
}
