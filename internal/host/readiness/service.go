package readiness

import (
	"context"

	"fangnetz/internal/host/storage"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/domxml"
)

// SoftwareCheck is the value of Problem.Check for a missing agent or script.
const SoftwareCheck = "software"

// service checks a <service>. Its devices and links share the probes of the VMs.
func (c *vmCheck) service(ctx context.Context) {
	if c.Requirements == nil {
		return
	}
	c.subject = "resources"
	r, err := c.Requirements(ctx, c.req.Config, c.svc)
	whole := need("resources of", c.svc.FullName())
	if !c.require(err, whole, "ccs_tool check") {
		return
	}
	for _, text := range r.Missing {
		c.note(causeNoSoftware.problem(whole, cluster.StartBlocker, SoftwareCheck, "", text))
	}
	for _, text := range r.Obstacles {
		c.add(whole, cluster.StartBlocker, "ccs --lsservices", causeResourceObstacle, text)
	}
	for _, text := range r.Advice {
		c.add(whole, cluster.Unchecked, "man cluster-resources", causeResourceAdvice, text)
	}
	locate := func(path string) (l storage.Location) {
		c.onStorage(ctx, func() { l = c.survey.Locate(ctx, domxml.Disk{Type: "block", Source: domxml.Source{Dev: path}}) })
		return l
	}
	for i, d := range r.Disks {
		l := locate(d.Path)
		r.Disks[i].ID, r.Disks[i].Local, r.Disks[i].Size = string(l.Device), l.Local != "", l.ImageStorage().Size
		c.watchSize(d.Path)
	}
	for _, path := range r.Devices {
		l := locate(path)
		if c.use(l.Targets...); !c.isOutage(l.Err) {
			c.requireAs(cluster.StartBlocker, lookupError(l.Err), need("disk", path), missingRemedy(path))
		}
	}
	for _, name := range r.Links {
		t := uplinkTarget("interface", name)
		c.use(t)
		if links, err := c.links(); err == nil {
			c.note(probeLink(links, t))
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.facts = &r.ServiceFacts
}
