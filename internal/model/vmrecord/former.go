package vmrecord

import (
	"fmt"
	"slices"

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
		}
	}
	return r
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
