package daemon

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"fangnetz/internal/host/damage"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/vmrecord"
	"fangnetz/internal/sys/wait"
)

// damageWatch finds the pivots that this node's guests have lost (see package vmrecord), and publishes the node's reports
// of damage.
type damageWatch struct {
	*link
	reports *damage.Reports
	keeper  func(*conf.Config) vmrecord.Keeper
	publish func(context.Context, func(*cluster.Audit)) (shared bool)

	changed   sync.Map // the names of the VMs with a notification from libvirt since the last round
	wasCutOff bool
	published []cluster.Damage
	shared    bool // the cluster has the published reports
}

// run repeats its round until ctx is canceled. It can block on the system disk.
func (w *damageWatch) run(ctx context.Context) {
	for pause := alarmInterval; wait.Sleep(ctx, wait.Aligned(pause)) == nil; {
		var c *conf.Config
		var cutOff bool
		if !w.query(ctx, func() { c, cutOff = w.conf(), w.isCutOff() }) {
			return
		}
		w.followPivots(ctx, c, cutOff)
		store := w.keeper(c).Store
		pivoted := store.Pivoted()
		for _, service := range pivoted {
			w.judgePivots(ctx, c, store, service)
		}
		w.publishReports(ctx)
		for _, service := range pivoted {
			_ = store.SavePivots(service) // the next round tries again, and the VM records report a failing disk
		}
		pause = alarmInterval
		if cutOff { // the host can be switched off at any time
			pause = time.Second
		}
	}
}

// isCutOff reports whether the records of this node's VMs may stand still. It runs on the loop.
func (w *damageWatch) isCutOff() bool {
	m := w.core.Manager()
	return m == nil || !m.Quorate || !w.core.Feeds(time.Now())
}

func (w *damageWatch) followPivots(ctx context.Context, c *conf.Config, cutOff bool) {
	var due []conf.Service
	for _, svc := range c.Services {
		if _, changed := w.changed.LoadAndDelete(svc.Name); svc.VM != nil && cutOff && (changed || !w.wasCutOff) {
			due = append(due, svc)
		}
	}
	w.wasCutOff = cutOff
	ctx, cancel := context.WithTimeout(ctx, refreshTime)
	defer cancel()
	wait.Map(due, maxQueriesByName, func(svc conf.Service) (none struct{}) {
		w.keeper(c).FollowPivots(ctx, svc)
		return none
	})
}

func (w *damageWatch) judgePivots(ctx context.Context, c *conf.Config, store *vmrecord.Store, service string) {
	var durable cluster.RecordVersion
	w.query(ctx, func() {
		if m := w.core.Manager(); !w.isCutOff() && (m.RecordDurable(service) || m.RecordSurvives(service)) {
			// Until the VM's next start, this node can still bring the pivot into the record.
			role, _ := m.RecordRole(service, w.self)
			if now, _ := m.Ownership(service); now.Started || !role.Holder && role.Version.Holder != 0 {
				durable = role.Version
			}
		}
	})
	if durable.IsZero() {
		return
	}
	if newest, err := store.Newest(service); err == nil && newest.Version == durable {
		for _, p := range store.TakeLostPivots(service, newest.Record) {
			w.reports.Add(cluster.Damage{Service: service, Text: c.Secrets.Redact(fmt.Sprintf("disk %s was switched to %s while %s was cut off, but the VM continues on %s; keep both images",
				p.Target, p.Written, c.NodeName(w.self), p.Recorded))})
		}
	}
}

func (w *damageWatch) publishReports(ctx context.Context) {
	reports := w.reports.List()
	if len(reports)+len(w.published) == 0 && w.shared {
		return
	}
	for _, d := range reports {
		if !slices.Contains(w.published, d) {
			w.log.Error("the data of a VM may be damaged", "service", d.Service, "cause", d.Text)
		}
	}
	w.published = reports
	w.shared = w.publish(ctx, func(own *cluster.Audit) { own.Damage = reports })
}
