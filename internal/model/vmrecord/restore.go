package vmrecord

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/sys/blockdev"
)

// Forget selects what a restore does not take over from the newest record, or from the copy.
type Forget struct {
	// CopiedDisks stands for the writable disks, snapshots and checkpoints of the copy. Those of the newest record stay.
	CopiedDisks bool

	Disks   bool // the images that the VM last ran on
	Storage bool // the kind of storage that holds each image, and its device's identity
	// Replaced has the identities that take the place of recorded ones, by image.
	Replaced map[string]blockdev.ID
	// Shrunk has the sizes that take the place of recorded ones, by image.
	Shrunk map[string]int64
}

// Restore reads the stored copy `id` of a VM's record, and returns it encoded, to be proposed as the newest
// generation. The result keeps the disks that the VM last ran on and their places, because restoring a record
// does not roll back their content.
func (k Keeper) Restore(ctx context.Context, svc *conf.Service, id string, forget Forget) ([]byte, error) {
	c, err := Read(k.Store.files, svc.FullName(), id)
	if err != nil {
		return nil, err
	}
	newest := k.newest(svc)
	if forget.CopiedDisks && newest.Definition != "" {
		c.Metadata = newest.Metadata
		c.Definition, err = withDisksOf(newest.Definition, c.Definition)
		if err != nil {
			return nil, err
		}
	}
	if c.Storage = nil; !forget.Storage {
		c.Storage = maps.Clone(newest.Storage)
	}
	for image, place := range c.Storage {
		if id := forget.Replaced[image]; id != "" {
			place.Device, place.Size = id, 0
		}
		place.Size = cmp.Or(forget.Shrunk[image], place.Size)
		c.Storage[image] = place
	}
	c.Disks, c.Drives, c.File, c.Chains = newest.Disks, newest.Drives, newest.File, newest.Chains
	if forget.Disks {
		c.Disks, c.Drives, c.File = nil, nil, FileState{}
	}
	if forget.Disks || forget.Storage {
		c.Chains = Chains{Accepted: true}
	}
	if forget.Storage { // the administrator has looked at this node's devices, and not at the holder's
		c.Storage = StorageMap{}
		k.claimLocalImages(ctx, *svc, c.Record, c.Storage)
		k.learnDevices(ctx, *svc, &c.Record)
		if err := k.checkNoWitness(ctx, *svc, c.Storage); err != nil {
			return nil, err
		}
	}
	if id != Current {
		if err := checkRestorable(svc.Name, c.Record); err != nil {
			return nil, err
		}
	}
	// Clear the inode numbers and birth times of the UEFI and TPM files, so that the next start overwrites
	// these files even on the node from which they were recorded.
	return c.withoutIdentity().Encode()
}

// withDisksOf returns a definition with the writable disks of the present one. A disk that both have keeps its address.
func withDisksOf(present, definition string) (string, error) {
	from, fromErr := domxml.Open(present)
	to, toErr := domxml.Open(definition)
	if err := cmp.Or(fromErr, toErr); err != nil {
		return "", err
	}
	for i, d := range slices.Backward(to.Disks) {
		j := from.DiskIndex(d.Target.Dev)
		if hasNow := j >= 0 && from.Disks[j].Durable(); hasNow != d.Durable() {
			to.DetachDisk(i)
		}
	}
	for j, d := range from.Disks {
		var err error
		switch i := to.DiskIndex(d.Target.Dev); {
		case !d.Durable():
		case i < 0:
			err = to.AttachDisk(from.DiskXML(j))
		default:
			err = to.ReplaceImage(i, from.DiskXML(j))
		}
		if err != nil {
			return "", err
		}
	}
	return to.String(), nil
}

// checkNoWitness returns an error if a name of the VM's disks leads to the quorum disk on this node.
func (k Keeper) checkNoWitness(ctx context.Context, svc conf.Service, storage StorageMap) error {
	if k.Conf == nil || k.Conf.QuorumDisk == nil || !cluster.InDev(k.Conf.QuorumDisk.Device) {
		return nil
	}
	witness, _ := k.Host.Locate(ctx, svc, k.Conf.QuorumDisk.Device) // an unknown identity overlaps nothing
	for _, image := range slices.Sorted(maps.Keys(storage)) {
		if witness.Device.Overlaps(storage[image].Device) {
			return fmt.Errorf("on this node, %s is the cluster's witness or quorum disk; name the disk as in /dev/disk/by-id", image)
		}
	}
	return nil
}

// checkRestorable returns an error if r.Definition has another VM's name, or would start the VM on other
// images than r.Disks.
func checkRestorable(name string, r Record) error {
	domain, err := domxml.Open(r.Definition)
	if err != nil {
		return err
	}
	if domain.Name != "" && domain.Name != name {
		return fmt.Errorf("the copy belongs to the VM %q", domain.Name)
	}
	// The error is ignored, because the loop below reports a backing file conflict.
	ApplyDisks(domain, r.Disks, Unresolved)
	for _, e := range domain.Disks {
		if i := slices.IndexFunc(r.Disks, func(d Disk) bool { return d.Target == e.Target.Dev && d.Source != e.Image() }); i >= 0 && e.Durable() {
			return fmt.Errorf("the copy uses %s as disk %s, but the VM last ran on %s; add --keep-disks to stay on that image, "+
				"or --forget-disks to return to the other", e.Image(), e.Target.Dev, r.Disks[i].Source)
		}
	}
	return nil
}
