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

// Status is what clustat shows, from this node's replica.
func (d *Daemon) Status(ctx context.Context) (cluster.Status, error) {
	var st cluster.Status
	if !d.query(ctx, func() { st = d.status() }) {
		return st, errStopping
	}
	return st, nil
}

// status is the replica's picture, or what is known before it has one.
func (d *Daemon) status() cluster.Status {
	if m := d.replica.Manager(); m != nil {
		st := m.Status(d.local)
		st.Device, st.Manager.MixedReleases = d.device, d.mixedReleases()
		listNestedVMs(st.Services, m.Conf())
		if !st.Quorate && d.core.Disarmed() {
			st.Manager.Maintenance = cluster.InMaintenance
		}
		d.core.date(&st, time.Now())
		return st
	}
	c, v := d.conf(), d.replica.View()
	st := cluster.Status{
		Cluster: cluster.Info{Name: c.Name, ID: c.ClusterID, Generation: v.Ring.Seq, ConfigVersion: c.Version},
		Local:   d.local, Quorate: v.Quorate, Members: []cluster.Member{}, ConfigReadable: true, Device: d.device,
		Manager: cluster.Manager{Running: true, ServiceRefusal: cluster.NoQuorum, MemberRefusal: cluster.NoQuorum},
	}
	for _, n := range c.Nodes {
		st.Members = append(st.Members, cluster.Member{Name: n.Name, ID: n.ID, Configured: true, Known: true,
			Online: v.Online.Has(n.ID), Local: n.ID == d.local})
	}
	return st
}

// mixedReleases reports whether a member runs an older release. It runs on the loop.
func (l *link) mixedReleases() bool {
	protocol := l.replica.Protocol()
	return protocol != 0 && protocol < rgmanager.NewestProtocol
}

func listNestedVMs(services []cluster.Service, c *conf.Config) {
	nested := map[string][]string{}
	for i := range c.Services {
		if svc := &c.Services[i]; len(svc.Machines) > 0 {
			nested[svc.FullName()] = svc.Machines
		}
	}
	for i := range services {
		services[i].VMs = nested[services[i].Name]
	}
}

// date says how old a picture of the cluster is. One that is older than a change
// of the ring takes is not passed off as today's: what runs where may have
// changed since.
func (c *Core) date(st *cluster.Status, now time.Time) {
	heard := c.replica.LastHeard(c.local)
	if heard.IsZero() {
		return // before the first view there is no manager either
	}
	st.Age = now.Sub(heard).Milliseconds()
	if !c.hears(now) && st.Manager.ServiceRefusal == cluster.Success {
		st.Manager.ServiceRefusal, st.Manager.MemberRefusal = cluster.TryAgain, cluster.TryAgain
	}
}

// Spoken are the protocol versions that all members speak (replica.Replica.Common).
// While the loop does not answer, or this node is in no cluster yet, they are those
// of this release.
func (d *Daemon) Spoken(ctx context.Context) replica.Versions {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	var spoken replica.Versions
	d.query(ctx, func() { spoken = d.replica.Common() })
	return cmp.Or(spoken, replica.Spoken())
}
