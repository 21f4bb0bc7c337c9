package vmrecord

import (
	"slices"

	"fangnetz/internal/model/domxml"
)

// A VM starts with the drives and media that it last had (I39). A change of the running guest overrules the definition
// until that is edited for the same drive, or the VM is disabled. disks.go has the rules for the images of writable disks.

// Drive compares one target of a running VM with its definition. Live and Named are results of domxml.Domain.Content.
type Drive struct {
	Target      string
	Live, Named string `json:",omitempty"`
	// Changed is set if the guest has changed later than the definition, so that a start repeats the change.
	Changed bool `json:",omitempty"`
	// XML is the <disk> element of a changed drive, unless that was detached.
	XML string `json:",omitempty"`
	// Outdated is set if the drive was detached while it had another image than the definition names.
	Outdated bool `json:",omitempty"`
}

// RunningDrives compares the live XML of a domain with the definition for its next start. The `previous` result tells
// which of the two has changed. Without one, only an ejected medium and an attached drive count as changes of the guest:
// the other differences are usually pending edits, such as an installer's CD that must not return.
func RunningDrives(live, configured *domxml.Document, previous []Drive) (drives []Drive) {
	var targets []string
	for _, e := range slices.Concat(live.Disks, configured.Disks) {
		targets = append(targets, e.Target.Dev)
	}
	slices.Sort(targets)
	for _, target := range slices.Compact(targets) {
		d := Drive{Target: target, Live: live.Content(target), Named: configured.Content(target)}
		at, seen := live.DiskIndex(target), slices.IndexFunc(previous, func(p Drive) bool { return p.Target == target })
		leftOut := at >= 0 && live.Disks[at].LeftOut() // no change of the guest
		switch {
		case d.Live == d.Named, at >= 0 && live.Disks[at].Writable():
		case seen < 0:
			d.Changed = d.Live == domxml.NoMedium && !leftOut || d.Named == ""
		default:
			before := previous[seen]
			d.Changed = d.Live != before.Live && !leftOut || before.Changed && d.Named == before.Named
			d.Outdated = d.Changed && d.Live == "" && (before.Outdated || before.Live != "" && before.Live != d.Named)
		}
		if d.Changed && at >= 0 {
			d.XML = live.DiskXML(at)
		}
		drives = append(drives, d)
	}
	return drives
}

func (d Drive) changed() bool { return d.Changed }

// Unplugged returns the defined drives that were detached only from the running guest. The guest itself can do that, so a start
// tries to bring them back. Until then the record leaves them out, because they may have been deleted or given to another VM.
func (r Record) Unplugged() []Drive {
	return slices.DeleteFunc(slices.Clone(r.Drives), func(d Drive) bool {
		covered := slices.ContainsFunc(r.Disks, func(o Disk) bool { return slices.Contains(o.Backing, d.Named) }) // under another target
		return !d.Changed || d.Live != "" || d.Outdated || covered
	})
}

// WithDrive returns the record for a start that has the definition's drive at a target.
func (r Record) WithDrive(target string) Record {
	r.Drives = slices.DeleteFunc(slices.Clone(r.Drives), func(d Drive) bool { return d.Target == target })
	return r
}

// applyDrives repeats the changes of the guest's drives in a definition, and describes them. A medium that was
// inserted later never becomes the boot device, because it may be an installer.
func applyDrives(domain *domxml.Document, drives []Drive) (differences []string, _ error) {
	bootedFromDisk := domain.BootsFromDisk()
	for _, d := range drives {
		if !d.Changed || domain.Content(d.Target) != d.Named {
			continue
		}
		if err := domain.SetDrive(d.Target, d.Live, d.XML); err != nil {
			return nil, err
		}
		differences = append(differences, "drive "+d.Target+" was changed in the running guest, and differs from the definition")
	}
	if bootedFromDisk && !domain.BootsFromDisk() {
		domain.SkipDrivesAtBoot()
	}
	return differences, nil
}
