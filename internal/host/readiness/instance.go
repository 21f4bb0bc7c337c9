package readiness

import (
	"context"
	"errors"
	"slices"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/domxml"
)

// instance examines the libvirt domain that has the VM's name on this node. If that domain has a different
// UUID, libvirt refuses the VM's definition. The UUIDs differ when a VM was created separately on each node.
func (c *vmCheck) instance(ctx context.Context) {
	if c.hangs() {
		// Something that the VM needs is hung. libvirtd may then hold the domain's lock, and each call
		// would block one of its workers.
		return
	}
	name := need("VM", c.svc.Name)
	uuid, active, err := c.libvirt.Domain(ctx, c.svc.Name)
	if !c.require(err, name, "") || uuid == "" {
		return
	}
	if c.domain.UUID != "" && !domxml.SameUUID(uuid, c.domain.UUID) {
		c.add(name, cluster.Blocker, "virsh domrename "+quote(c.svc.Name)+" NEWNAME", causeNameTaken, uuid)
	} else if active {
		c.overrulePredictions()
		c.running(ctx)
	}
}

// overrulePredictions turns each predicted refusal by libvirt into a warning, because the VM runs on this node.
func (c *vmCheck) overrulePredictions() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, p := range c.problems {
		if p.leftToLibvirt() && p.Need.Kind != cluster.NeedMedium { // an open image says nothing about the next start
			c.problems[i].Severity = cluster.Caution
		}
	}
}

func (c *vmCheck) hangs() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.ContainsFunc(c.problems, func(p Problem) bool { return p.Severity == cluster.Hung })
}

// liveDocument returns the XML with which the VM runs on this node, or nil. `known` is false if libvirtd
// could not be asked.
func (c *vmCheck) liveDocument(ctx context.Context) (live *domxml.Document, known bool) {
	if c.hangs() {
		return nil, false
	}
	_, active, err := c.libvirt.Domain(ctx, c.svc.Name)
	if !active {
		return nil, err == nil
	}
	text, err := c.libvirt.Definition(ctx, c.svc.Name, true)
	if err == nil {
		live, err = domxml.Open(text)
	}
	return live, err == nil
}

// running adds the networks and storage in a running VM's live XML to the objects that are probed
// continuously, since its definition may lack them. It also reports LVM locks that would prevent a relocation,
// and a libvirt job that would prevent a migration.
func (c *vmCheck) running(ctx context.Context) {
	document, _ := c.liveDocument(ctx)
	if document == nil {
		return // the VM has just stopped
	}
	c.notePassthrough(ctx, &document.Domain)
	live := *c
	live.document, live.domain, live.targetsOnly = document, &document.Domain, true
	live.networks(ctx)
	live.storage(ctx)
	c.plugged(ctx, &document.Domain)
	c.hotplugged(&document.Domain)
	c.insertedMedia(ctx, &document.Domain)
	c.releasable(ctx, document.Domain)
	if _, moves := c.req.MigrateTo[c.svc.FullName()]; !moves {
		return
	}
	c.noteGuest(document)
	job, err := c.libvirt.Job(ctx, c.svc.Name)
	severity := cluster.MigrationBlocker
	if busy, ok := errors.AsType[cluster.BusyError](err); ok {
		job, severity, err = string(busy), Busy, nil
	}
	if n := need("jobs of", c.svc.Name); c.require(err, n, "") && job != "" {
		c.add(n, severity, "virsh domjobinfo "+quote(c.svc.Name), causeJob, job)
	}
}

// Busy is the severity of a libvirt job or a freeze, which fails a requested move and delays an automatic one.
const Busy cluster.Severity = "busy"
