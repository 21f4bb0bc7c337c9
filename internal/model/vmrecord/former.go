package vmrecord

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/domxml"
)

// A definition can be older than the VM's disks, as when a playbook defines the VM again after a disk move. The
// record therefore lists the images that the VM has left (FileState.Former). A start replaces such an image with
// the one that the VM last ran on, until an administrator restores the record with Forget.Disks.

// ForgetCommand returns the command with which an administrator lets a VM return to an image that it has left.
func ForgetCommand(service string) string {
	return "cmand record restore --forget-disks " + service + " current"
}

// namedImages returns the images in the definition from which the VM starts, by target.
func (r Record) namedImages() map[string]string {
	if r.File.Named != nil {
		return r.File.Named
	}
	domain, err := domxml.Open(r.Definition)
	if err != nil {
		return nil
	}
	return durableImages(domain)
}

// avoidingFormer returns the record with Disk.Outdated set where the definition names a former image. It leaves
// out backing files, because ApplyDisks refuses them: the administrator may mean to discard the overlay.
func (r Record) avoidingFormer() Record {
	if len(r.File.Former) == 0 {
		return r
	}
	named := r.namedImages()
	r.Disks = slices.Clone(r.Disks)
	for i, d := range r.Disks {
		if image := named[d.Target]; slices.Contains(r.File.Former, image) && !slices.Contains(d.Backing, image) {
			r.Disks[i].Outdated, r.Disks[i].Hotplugged = image, false
			r.Disks[i].Reverted = d.Reverted || d.Outdated != image
		}
	}
	return r
}

// Replaced returns the disks for which a start uses another image than the definition names.
func (r Record) Replaced() []Disk {
	return slices.DeleteFunc(slices.Clone(r.Disks), func(d Disk) bool {
		return d.Outdated == "" || !slices.Contains(slices.Collect(maps.Values(r.namedImages())), d.Outdated)
	})
}

// Following returns the record for a start on a former image that is newer again than the one that the VM last ran on. A nightly
// snapshot often has the same name each time.
func (r Record) Following(image string) Record {
	r.File.Former = slices.DeleteFunc(slices.Clone(r.File.Former), func(former string) bool { return former == image })
	r.Disks = slices.Clone(r.Disks)
	for i, d := range r.Disks {
		if d.Outdated == image {
			r.Disks[i].Outdated, r.Disks[i].Reverted = "", false
		}
	}
	return r
}

// CheckEdits returns an error if a start would overrule an edit that names a former image. The administrator who
// has asked for that start might then delete the image that is in use.
func (r Record) CheckEdits(service string) error {
	for _, d := range r.Replaced() {
		if d.Reverted {
			return fmt.Errorf("the definition names %s as disk %s, but the VM last ran on %s; name that image, or disable the VM and accept the other with '%s'",
				d.Outdated, d.Target, d.Source, ForgetCommand(service))
		}
	}
	return nil
}

// CheckRestart returns the error with which the record would refuse a requested start of a VM that runs on this
// node. It ignores what cannot be read. The devices count only if the VM is to start `here`.
func (k Keeper) CheckRestart(ctx context.Context, svc conf.Service, here bool) error {
	r, _ := k.forFile(ctx, svc, k.newest(&svc))
	if local, err := k.read(ctx, svc, r); err == nil && local.Running && !local.InTransition {
		r = local.Record
	}
	file, _ := k.Host.DefinitionFile(ctx, svc)
	domain, err := domxml.Open(cmp.Or(file.Text, r.Definition))
	if err != nil || r.File.Other {
		return nil
	}
	if _, err := r.Apply(domain, Unresolved); err != nil {
		return fmt.Errorf("%w; correct the definition, or disable the VM and run '%s'", err, ForgetCommand(svc.FullName()))
	}
	for _, d := range domain.Images() {
		if here && r.Storage.Guarded(d.Image()) {
			found, _ := k.Host.Locate(ctx, svc, d.Image())
			if err := r.Storage.Check(d.Image(), found); err != nil {
				return fmt.Errorf("%w; %s", err, Remedy(svc.FullName(), err))
			}
		}
	}
	return r.CheckEdits(svc.FullName())
}

// CheckFormer returns an error if a domain has a former image in the place of one that the VM last ran on, under
// whichever name and target. A former image beside all current ones is a disk that was attached again.
func CheckFormer(domain domxml.Domain, disks []Disk, former []string, resolve Resolver) error {
	// Equal names need no lookup, which could hang on storage that has been retired.
	has := func(image string, resolve Resolver) bool {
		return slices.ContainsFunc(domain.Disks, func(e domxml.Disk) bool {
			return e.Durable() && slices.ContainsFunc(e.Chain(), func(b domxml.Disk) bool { return resolve(b.Image()) == resolve(image) })
		})
	}
	for _, d := range disks {
		if len(former) == 0 || d.temporary() || has(d.Source, Unresolved) || has(d.Source, resolve) {
			continue
		}
		for _, e := range domain.Disks {
			if e.Durable() && slices.ContainsFunc(former, func(image string) bool { return resolve(image) == resolve(e.Image()) }) {
				return fmt.Errorf("disk %s would return to %s, but the VM has left that image and last ran on %s", e.Target.Dev, e.Image(), d.Source)
			}
		}
	}
	return nil
}

// Unresolved is the Resolver that compares images by name.
func Unresolved(image string) string { return image }

// guarding returns what a record must keep when a definition with another UUID replaces it, so that Apply refuses
// that definition if it names a backing file or a former image.
func (r Record) guarding(definition string) (disks []Disk, former []string) {
	domain, _ := domxml.Parse(definition) // an invalid definition has no disks
	if CheckFormer(domain, r.Disks, r.File.Former, Unresolved) == nil {
		return endangered(r.Disks, definition), nil
	}
	for _, d := range r.Disks {
		disks = append(disks, Disk{Target: d.Target, Source: d.Source, Backing: d.Backing})
	}
	return disks, r.File.Former
}
