package daemon

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"fangnetz/internal/cluster"
	"fangnetz/internal/conf"
	"fangnetz/internal/readiness"
)

// Each node checks which VMs it could start, and multicasts changes of the result as
// asides. Only the status and dry runs read them, so they cannot delay a recovery.

const (
	readinessInterval = 10 * time.Minute // between checks of all VMs
	readinessRetry    = time.Minute      // between checks of VMs that are not ready, per retryBatch of them
	retryBatch        = 200
	readinessDelay    = 2 * time.Second // collects a burst of changes into one check
	readinessTimeout  = time.Minute
	readinessGrace    = 2 * time.Second // beyond a check's timeout, for starting it and for its report
)

// readinessQueue holds the work of monitorReadiness.
type readinessQueue struct {
	wake chan struct{} // buffered

	mu      sync.Mutex
	pending readinessWork
}

type readinessWork struct {
	all      bool
	services map[string]bool
	announce bool // send all results, because a new member does not know them
}

func (q *readinessQueue) add(change func(*readinessWork)) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.pending.services == nil {
		q.pending.services = map[string]bool{}
	}
	change(&q.pending)
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

func (q *readinessQueue) take() (w readinessWork) {
	q.mu.Lock()
	defer q.mu.Unlock()
	w, q.pending = q.pending, readinessWork{}
	return w
}

// RecheckVM schedules a readiness check of a VM, such as vm:web, whose definition has
// changed on this node. It does not block, and any goroutine may call it.
func (d *Daemon) RecheckVM(service string) {
	d.rechecks.add(func(w *readinessWork) { w.services[service] = true })
}

func (d *Daemon) recheckAllVMs() { d.rechecks.add(func(w *readinessWork) { w.all = true }) }

// readinessViewed runs on the loop after a membership change.
func (d *Daemon) readinessViewed(v cluster.View) {
	d.readiness.Retain(v.Members)
	d.rechecks.add(func(w *readinessWork) { w.announce = true })
}

// heardOfReadiness runs on the loop for every aside.
func (d *Daemon) heardOfReadiness(ctx context.Context, from cluster.NodeID, a *aside) {
	if u := a.Readiness; u != nil {
		d.readiness.Apply(from, *u)
		d.changed()
	}
	if q := a.Preflight; q != nil && q.On == d.local {
		c := d.conf()
		d.wg.Go(func() { d.answerPreflight(ctx, c, *q) })
	}
}

// monitorReadiness keeps this node's results current until ctx ends.
func (d *Daemon) monitorReadiness(ctx context.Context) {
	if d.o.Readiness == nil {
		return
	}
	results := localReadiness{blocked: map[string]string{}, retry: map[string]bool{}}
	periodic := time.NewTicker(readinessInterval)
	defer periodic.Stop()
	var retry <-chan time.Time
	var due <-chan time.Time
	d.recheckAllVMs()
	for {
		select {
		case <-ctx.Done():
			return
		case <-periodic.C:
			d.recheckAllVMs()
		case <-retry:
			retry = nil
			d.rechecks.add(func(w *readinessWork) { maps.Copy(w.services, results.retry) })
		case <-d.rechecks.wake:
			if due == nil {
				due = time.After(readinessDelay)
			}
		case <-due:
			due = nil
			d.remeasure() // the same changes affect sizes
			d.updateReadiness(ctx, &results, d.rechecks.take())
			if n := len(results.retry); n > 0 && retry == nil {
				retry = time.After(readinessRetry * time.Duration(1+n/retryBatch))
			}
		}
	}
}

// localReadiness holds this node's results by service.
type localReadiness struct {
	blocked map[string]string // as the other members know it
	retry   map[string]bool   // blocked or unknown
}

func (d *Daemon) updateReadiness(ctx context.Context, results *localReadiness, work readinessWork) {
	var c *conf.Config
	if !d.query(ctx, func() { c = d.conf() }) {
		return
	}
	if work.announce {
		d.broadcastAside(ctx, aside{Readiness: &readiness.Update{Full: true, Blocked: results.blocked}})
	}
	vms := readiness.VMsOf(c, d.local)
	changes := map[string]string{}
	for service := range results.retry {
		changes[service] = "" // unless the VM is still configured for this node
	}
	for _, svc := range vms {
		delete(changes, svc.FullName())
	}
	for service := range changes {
		delete(results.blocked, service)
		delete(results.retry, service)
	}
	vms = slices.DeleteFunc(vms, func(svc conf.Service) bool { return !work.all && !work.services[svc.FullName()] })
	report, err := d.checkReadiness(ctx, c, readiness.Request{VMs: vms, Timeout: readinessTimeout})
	if err != nil && ctx.Err() == nil {
		d.log.Warn("cannot check whether VMs can start on this node; run cmand doctor", "err", err)
	}
	for _, svc := range vms {
		service := svc.FullName()
		reason := report.Problems[service].Summary(cluster.Blocker)
		unknown := err != nil || report.Problems[service].Summary(cluster.Unknown) != ""
		if results.retry[service] = true; reason == "" && !unknown {
			delete(results.retry, service)
		}
		switch {
		case reason == results.blocked[service], reason == "" && unknown: // the previous result stands
		case reason == "":
			d.log.Info("VM passes the readiness check on this node again", "service", service)
			delete(results.blocked, service)
			changes[service] = ""
		default:
			d.log.Warn("VM would fail to start on this node; run cmand doctor", "service", service, "reason", reason)
			results.blocked[service], changes[service] = reason, reason
		}
	}
	if len(changes) > 0 {
		d.broadcastAside(ctx, aside{Readiness: &readiness.Update{Blocked: changes}})
	}
}

// checkReadiness runs the check on this node, and abandons it if it exceeds its timeout.
func (d *Daemon) checkReadiness(ctx context.Context, c *conf.Config, req readiness.Request) (readiness.Report, error) {
	if len(req.VMs) == 0 || d.o.Readiness == nil {
		return readiness.Report{}, nil
	}
	ctx, cancel := context.WithTimeoutCause(ctx, req.Timeout+readinessGrace, errLate)
	defer cancel()
	report, err := within(ctx, func(ctx context.Context) (readiness.Report, error) { return d.o.Readiness(ctx, req) })
	for _, problems := range report.Problems {
		for i, p := range problems {
			problems[i].Text, problems[i].Command = c.Secrets.Redact(p.Text), "" // only cmand doctor shows commands
		}
	}
	return report, err
}
