package daemon

import (
	"cmp"
	"context"
	"time"

	"fangnetz/internal/core/replica"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// Status returns the status that clustat shows, from this node's replica.
func (d *Daemon) Status(ctx context.Context) (cluster.Status, error) {
	var st cluster.Status
	if !d.query(ctx, func() { st = d.status() }) {
		return st, errStopping
	}
	return st, nil
}

// status returns the manager's status. Before there is a manager, it uses the view and cluster.conf. It runs
// on the loop.
func (d *Daemon) status() cluster.Status {
	if m := d.core.Manager(); m != nil {
		st := m.Status(d.self)
		st.Device, st.Manager.MixedReleases = d.device, d.mixedReleases()
		listNestedVMs(st.Services, m.Conf())
		if !st.Quorate && d.core.Disarmed() {
			st.Manager.Maintenance = cluster.InMaintenance
		}
		d.core.SetAge(&st, time.Now())
		d.core.ExplainWaits(&st, time.Now())
		m.ShowBackups(&st, time.Now())
		d.showLeftOut(st.Services)
		d.alarms.addTo(&st)
		return st
	}
	c, v := d.conf(), d.core.View()
	st := cluster.Status{
		Cluster: cluster.Info{Name: c.Name, ID: c.ClusterID, Generation: v.Ring.Seq, ConfigVersion: c.Version},
		Local:   d.self, Quorate: v.Quorate, Members: []cluster.Member{}, ConfigReadable: true, Device: d.device,
		Manager: cluster.Manager{Running: true, ServiceRefusal: cluster.NoQuorum, MemberRefusal: cluster.NoQuorum},
	}
	for _, n := range c.Nodes {
		st.Members = append(st.Members, cluster.Member{Name: n.Name, ID: n.ID, Configured: true, Known: true,
			Online: v.Online.Has(n.ID), Local: n.ID == d.self})
	}
	d.core.ExplainWaits(&st, time.Now())
	return st
}

// mixedReleases reports whether the newest protocol version that all members support is older than this
// release's newest version. It runs on the event loop.
func (l *link) mixedReleases() bool {
	protocol := l.core.CommonVersions().Newest
	return protocol != 0 && protocol < rgmanager.NewestProtocol
}

func listNestedVMs(services []cluster.Service, c *conf.Config) {
	nested := map[string][]string{}
	for i := range c.Services {
		if svc := &c.Services[i]; len(svc.VMs) > 0 {
			nested[svc.FullName()] = svc.VMs
		}
	}
	for i := range services {
		services[i].VMs = nested[services[i].Name]
	}
}

// Spoken returns the protocol versions that all members support. If the loop does not answer within a second,
// or this node has not joined a cluster yet, it returns the versions that this release supports.
func (d *Daemon) Spoken(ctx context.Context) replica.Versions {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	var spoken replica.Versions
	d.query(ctx, func() { spoken = d.core.CommonVersions() })
	return cmp.Or(spoken, replica.Spoken())
}
