package readiness

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"fangnetz/internal/host/storage"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/model/vmrecord"
	"fangnetz/internal/sys/mounts"
)

// missingMedium records the problem of a CD image that is not at its path. A VM record lists it as `name`. The image
// counts as deleted unless its share is known to be missing.
func (c *vmCheck) missingMedium(name, path string, r role) {
	share, err := c.missingShare(path, c.recordedStorage().MediumMount(name))
	n := need(r.kind, path)
	if share != "" {
		c.add(n, r.missing, "mount "+quote(share)+" # or: "+c.ejectCommand(r.drive), causeNotMounted, path, share)
		return
	}
	if r.dispensable && err == nil {
		n = cluster.Need{Kind: cluster.NeedMedium, Name: name}
	}
	remedy := c.ejectCommand(r.drive) + " # on the VM's node; omit --live if the drive is empty or the VM is off"
	c.add(n, r.missing, remedy, causeUnmet, r.kind+" "+path, Missing)
}

// missingShare returns the mount point of a missing file's share if that is not mounted. `recorded` is where the file was seen.
func (c *vmCheck) missingShare(path, recorded string) (string, error) {
	table, err := cached(c, "mounts", "", func() (mounts.Table, error) { return mounts.Active(c.Root) })
	if m := table.Of(path); m.Type == "autofs" {
		return m.Point, err
	}
	if mounted := table.Of(recorded); mounted.Point == recorded && mounted.Type != "autofs" {
		return "", err
	}
	return recorded, err
}

// lacksTemporary reports whether this node does not have a disk that is in no definition, and if so records that. The name
// may lead to another disk here. A share that is not mounted still prevents the start.
func (c *vmCheck) lacksTemporary(name string, l storage.Location) bool {
	recorded, share, err := c.recordedStorage(), "", error(nil)
	if place := recorded[name]; place.Kind != vmrecord.LocalStorage {
		share, err = c.missingShare(name, place.Mount)
	}
	found := recorded.Check(name, l.ImageStorage())
	other := errors.As(found, new(vmrecord.LocalCopy)) || errors.As(found, new(vmrecord.OtherDevice))
	if err != nil || share != "" || l.Unmounted != "" || !other && !errors.Is(lookupError(l.Err), Missing) {
		return false
	}
	remedy := "virsh detach-disk " + quote(c.svc.Name) + " " + quote(name) + " --live # on the VM's node, when the guest is done with it"
	c.add(cluster.Need{Kind: cluster.NeedMedium, Name: name}, cluster.Blocker, remedy, causeLeftOut, name)
	return true
}

// brokenMedium reports whether the storage of a CD image hangs or fails, and if so records the problem. After
// fault_timeout, a dispensable image counts as deleted, unless the guest has it open on this node.
func (c *vmCheck) brokenMedium(ctx context.Context, name string, err error, r role) bool {
	outage, broken := errors.AsType[*storage.Outage](err)
	if !broken {
		return false
	}
	target, p := outage.Target, storageProblem(outage.Target, outage)
	if target.Need.ReadOnly {
		p.Command = c.ejectCommand(r.drive) + " # on the VM's node, or repair the storage"
	}
	overdue := slices.Contains(c.req.Overdue[c.svc.FullName()], target.Need)
	if overdue && r.dispensable && !c.targetsOnly && !c.mayHoldOpen(ctx, name) {
		target.Abandoned = []string{name}
		p.Need, p.Severity = cluster.Need{Kind: cluster.NeedMedium, Name: name}, cluster.Blocker
		p.Text = fmt.Sprintf("%s %s counts as deleted, because %s", r.kind, name, p.Text)
	}
	c.use(target)
	c.note(p)
	return true
}

// mayHoldOpen reports whether the VM may be running on this node with an image in a drive.
func (c *vmCheck) mayHoldOpen(ctx context.Context, image string) bool {
	live, known := c.liveDocument(ctx)
	return !known || live != nil && slices.ContainsFunc(live.Disks, func(d domxml.Disk) bool { return d.Image() == image })
}

func (c *vmCheck) ejectCommand(drive string) string {
	return fmt.Sprintf("virsh change-media %s %s --eject --config --live", quote(c.svc.Name), quote(drive))
}

// insertedMedia reports the CD images that a running VM still has open although they have been deleted. The target
// of a migration could not open them.
func (c *vmCheck) insertedMedia(ctx context.Context, live *domxml.Domain) {
	for _, d := range live.Disks {
		needed := d.Device == "cdrom" && d.Source.File != "" && severityOf(d.Source.Policy) == cluster.Blocker
		if needed && errors.Is(c.stat(ctx, d.Source.File), Missing) {
			c.note(causeDeletedImage.problem(need("drive", d.Target.Dev), cluster.MigrationBlocker, diskCheck, c.ejectCommand(d.Target.Dev), d.Target.Dev, d.Source.File))
		}
	}
}
