package vmrecord

import (
	"fmt"
	"regexp"
	"slices"

	"fangnetz/internal/model/domxml"
)

// Disk is a writable disk of a running VM.
type Disk struct {
	Target  string   // such as vda
	Source  string   // the image that receives the writes
	Backing []string `json:",omitempty"` // the backing files of Source, nearest first
	// Outdated is the image that the definition still names although the running VM has switched to Source.
	// That happens, for example, after a snapshot of a VM that was started from an XML file.
	Outdated string `json:",omitempty"`
	// Reverted is set if the definition names Outdated because of an edit, and not for lack of one.
	Reverted bool `json:",omitempty"`
	// Sliced is the device that a disk move has limited to the size of the old image, until the VM's next start.
	Sliced string `json:",omitempty"`
	// Hotplugged is set for a disk that was attached without changing the definition.
	Hotplugged bool `json:",omitempty"`
	// Defined is set if a Hotplugged disk is in another node's XML file, and is missing only from this
	// node's.
	Defined bool `json:",omitempty"`
	// XML is the <disk> element. Release 0.3 stored it only if the disk was Outdated or Hotplugged.
	XML string `json:",omitempty"`
}

// temporary reports whether the disk is in no definition. Disabling the VM detaches it.
func (d Disk) temporary() bool { return d.Hotplugged && !d.Defined }

// TemporaryImages returns the images of the disks that are in no definition. A start leaves such a disk out if no node has it.
func (r Record) TemporaryImages() (images []string) {
	for _, d := range r.Disks {
		if d.temporary() {
			images = append(images, d.Source)
		}
	}
	return images
}

// NamesDisk reports whether an error is about an image that the VM last ran on.
func (r Record) NamesDisk(err error) bool {
	return slices.ContainsFunc(r.Disks, func(d Disk) bool {
		return regexp.MustCompile(regexp.QuoteMeta(d.Source) + `($|[]'" :;,)])`).MatchString(err.Error())
	})
}

// Without returns the record for a start that leaves out some CD images and temporary disks.
func (r Record) Without(images []string) Record {
	r.Ejected, r.LeftOut = nil, nil // the latter is from the last run
	for _, image := range images {
		if slices.Contains(r.TemporaryImages(), image) {
			r.LeftOut = append(r.LeftOut, image)
		} else {
			r.Ejected = append(r.Ejected, image)
		}
	}
	r.Disks = slices.DeleteFunc(slices.Clone(r.Disks), func(d Disk) bool { return slices.Contains(r.LeftOut, d.Source) })
	return r
}

// Resolver maps the name of an image to a canonical one, so that a symbolic link or a pool volume
// (domxml.VolumePrefix) compares equal to its file.
type Resolver func(image string) string

// RunningDisks returns the disks in the live XML of a domain. `configured` is the definition for the domain's
// next start, and `previous` holds the disks in the domain's last record. The previous disks distinguish a
// running VM that has switched to another image from an edit that takes effect at the next start.
func RunningDisks(live, configured *domxml.Document, previous []Disk) []Disk {
	named := map[string]string{}
	for _, e := range configured.Disks {
		named[e.Target.Dev] = e.Image()
	}
	var disks []Disk
	for i, e := range live.Disks {
		if !e.Durable() {
			continue
		}
		d := Disk{Target: e.Target.Dev, Source: e.Image(), XML: live.DiskXML(i)}
		for _, b := range e.Chain()[1:] {
			d.Backing = append(d.Backing, b.Image())
		}
		var before Disk
		if i := slices.IndexFunc(previous, func(p Disk) bool { return p.Target == d.Target }); i >= 0 {
			before = previous[i]
		}
		switch image, defined := named[d.Target]; {
		case !defined:
			d.Hotplugged, d.Defined = before.Target == "" || before.Hotplugged, before.Defined
		case image == d.Source:
		case image == before.Source, image == before.Outdated, slices.Contains(d.Backing, image):
			d.Outdated, d.Reverted = image, before.Reverted && image == before.Outdated
		}
		if before.Sliced != "" && live.HasSlice(before.Sliced) {
			d.Sliced = before.Sliced
		}
		disks = append(disks, d)
	}
	return disks
}

// Difference describes how the disk differs from the definition; it is empty if it does not.
func (d Disk) Difference() string {
	switch {
	case d.Defined:
		return fmt.Sprintf("disk %s (%s) is missing from this node's definition", d.Target, d.Source)
	case d.Hotplugged:
		return fmt.Sprintf("disk %s (%s) was hot-plugged and is not in the definition", d.Target, d.Source)
	case d.Outdated != "":
		return fmt.Sprintf("disk %s uses %s, but the definition names %s", d.Target, d.Source, d.Outdated)
	}
	return ""
}

// endangered returns the disks whose backing files a VM started from `definition` would write to. Callers keep
// them in the record even if the definition describes a different VM, so that ApplyDisks refuses it. The
// disks' XML is omitted, so that ApplyDisks cannot attach them.
func endangered(disks []Disk, definition string) (found []Disk) {
	domain, _ := domxml.Parse(definition) // An invalid definition has no disks, so it endangers none.
	for _, d := range disks {
		if slices.ContainsFunc(domain.Disks, func(e domxml.Disk) bool { return e.Durable() && slices.Contains(d.Backing, e.Image()) }) {
			found = append(found, Disk{Target: d.Target, Source: d.Source, Backing: d.Backing})
		}
	}
	return found
}

// Apply is like ApplyDisks for a whole record: it also removes the disks that were detached from the VM, and restores its
// drives and MAC addresses. It returns a description of each change of a disk or drive.
func (r Record) Apply(domain *domxml.Document, resolve Resolver) (differences []string, err error) {
	domain.KeepMACs(r.Cards)
	differences, err = applyDrives(domain, r.Drives)
	if err != nil {
		return nil, err
	}
	for _, image := range r.File.Detached {
		if i := slices.IndexFunc(domain.Disks, func(e domxml.Disk) bool { return e.Durable() && e.Image() == image }); i >= 0 {
			differences = append(differences, fmt.Sprintf("disk %s (%s) was detached, but is still in this node's definition", domain.Disks[i].Target.Dev, image))
			domain.DetachDisk(i)
		}
	}
	changed, err := ApplyDisks(domain, r.Disks, resolve)
	for _, d := range changed {
		differences = append(differences, d.Difference())
	}
	if err == nil {
		err = CheckFormer(domain.Domain, r.Disks, r.File.Former, resolve)
	}
	return differences, err
}

// ApplyDisks changes a definition so that the VM starts on the disks it last ran on, and
// returns the disks that it changed. It fails if the VM would write to one of their backing files.
func ApplyDisks(domain *domxml.Document, disks []Disk, resolve Resolver) (changed []Disk, err error) {
	for _, d := range disks {
		conflicts := func(e domxml.Disk) bool { return e.Target.Dev == d.Target || e.Image() == d.Source }
		outdated := slices.IndexFunc(domain.Disks, func(e domxml.Disk) bool { return e.Durable() && e.Image() == d.Outdated })
		switch {
		case d.XML == "":
			continue
		case d.Hotplugged && !slices.ContainsFunc(domain.Disks, conflicts):
			err = domain.AttachDisk(d.XML)
		case !d.Hotplugged && outdated >= 0:
			err = domain.ReplaceImage(outdated, d.XML)
		default:
			continue
		}
		if err != nil {
			return nil, err
		}
		changed = append(changed, d)
	}
	for _, e := range domain.Disks {
		for _, d := range disks {
			if e.Durable() && slices.ContainsFunc(d.Backing, func(b string) bool { return resolve(b) == resolve(e.Image()) }) {
				return nil, fmt.Errorf("disk %s would write to %s, which is a backing file of %s, the image that the VM last ran on", e.Target.Dev, e.Image(), d.Source)
			}
		}
	}
	return changed, nil
}

// DropSlices lets the disks of a definition use the whole of the devices to which they were moved. It reports
// whether it has changed the definition.
func (r Record) DropSlices(domain *domxml.Document) (changed bool) {
	for _, d := range r.Disks {
		changed = d.Sliced != "" && domain.DropSlice(d.Sliced) || changed
	}
	return changed
}

// WithoutSlices applies DropSlices to the record's own definition.
func (r Record) WithoutSlices() Record {
	if slices.ContainsFunc(r.Disks, func(d Disk) bool { return d.Sliced != "" }) {
		if domain, err := domxml.Open(r.Definition); err == nil && r.DropSlices(domain) {
			r.Definition = domain.String()
		}
	}
	return r
}

// HasRun reports whether the record shows a run of the VM. That of a VM without a writable disk never does.
func (r Record) HasRun() bool { return len(r.Disks) > 0 }
