package hypervisor

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"time"

	"libvirt.org/go/libvirt"

	"fangnetz/internal/host/diskuse"
	"fangnetz/internal/host/qemuproc"
	"fangnetz/internal/host/readiness"
	"fangnetz/internal/host/startguard"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/model/vmrecord"
)

// chainTime limits followChains. Storage that hangs must not delay a record.
const chainTime = time.Second

func (h *Host) chainCheck(domain *domxml.Domain, recorded vmrecord.Chains) readiness.ChainCheck {
	return readiness.ChainCheck{Domain: domain, Recorded: recorded, Managed: startguard.Guard{StateDir: h.stateDir}.Managed}
}

// watchCommits notes each commit that ends early. It has written to a backing file, but leaves the chain as it was.
func (h *Host) watchCommits(c *link) {
	id, err := c.DomainEventBlockJob2Register(nil, func(_ *libvirt.Connect, d *libvirt.Domain, e *libvirt.DomainEventBlockJob) {
		early := e.Status == libvirt.DOMAIN_BLOCK_JOB_CANCELED || e.Status == libvirt.DOMAIN_BLOCK_JOB_FAILED
		if name, err := d.GetName(); err == nil && early && blockJobs[e.Type] == "commit" {
			h.uncommitted.Store(name, time.Now())
		}
	})
	if err == nil { // drivers other than QEMU's have no such event
		c.events = append(c.events, id)
	}
}

// followChains sets the Chains of a VM that runs here. A fingerprint is taken again only when the guest itself may have
// changed the file, as with a commit, and only from the file that it has open.
func (h *Host) followChains(ctx context.Context, c *conn, live *domxml.Domain, local *vmrecord.Local, base vmrecord.Record) {
	ctx, cancel := withLimit(ctx, chainTime)
	defer cancel()
	pid, known, running := h.run(c, live.Name).QEMU, base.Chains, local.Record
	abortedAt, aborted := h.uncommitted.Load(live.Name)
	now, err := onStorage(ctx, h, "chains of "+live.Name, func() (vmrecord.Chains, error) {
		now := vmrecord.Chains{Backing: map[string]string{}, Overlays: map[string]int64{}}
		for _, d := range live.Disks {
			if !d.Durable() {
				continue
			}
			overlay, written := h.chainCheck(live, known).NewestOverlay(d)
			if noted, seen := known.Overlays[d.Image()]; seen && (overlay == "" || noted > written) {
				written = noted
			}
			now.Overlays[d.Image()] = written
			for _, b := range d.Chain()[1:] {
				path, files := b.Image(), qemuproc.OpenFiles(pid)
				recorded := known.Backing[path]
				switch verdict := files.Compare(path); {
				case files.Writes(diskuse.Resolve(path)):
					recorded = ""
				case verdict == qemuproc.Other, verdict == qemuproc.NoPath:
				case recorded == "", pid != known.QEMU, aborted, running.MayHaveWritten(path, base):
					recorded = readiness.Fingerprint(path)
				}
				if recorded != "" {
					now.Backing[path], now.QEMU = recorded, pid
				}
			}
		}
		return now, nil
	})
	if err != nil {
		now, local.Unexamined = known, true
	} else if aborted && maps.Equal(now.Backing, known.Backing) {
		h.uncommitted.CompareAndDelete(live.Name, abortedAt)
	}
	local.Chains = now
}

// CheckChains returns an error if the image files of a domain that is about to start do not fit together.
func (h *Host) CheckChains(ctx context.Context, domain domxml.Domain, recorded vmrecord.Chains) error {
	refusal, err := onStorage(ctx, h, "images of "+domain.Name, func() (refusal, _ error) {
		for _, d := range domain.Disks {
			refusal = cmp.Or(refusal, h.chainCheck(&domain, recorded).Disk(d))
		}
		return refusal, nil
	})
	if refusal != nil {
		return fmt.Errorf("%w; %s", refusal, vmrecord.Remedy("vm:"+domain.Name, refusal))
	}
	return err
}
