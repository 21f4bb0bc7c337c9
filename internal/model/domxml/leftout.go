package domxml

import "slices"

// The live XML of a guest names the disks that its start has left out. That note lasts as long as the run, and migrates with it.

// LeftOutURI is the namespace of the note in <metadata>.
const LeftOutURI = "urn:fangnetz:left-out"

// NoteLeftOut replaces the note.
func (d *Document) NoteLeftOut(images []string) {
	for _, old := range d.root.FindElements("metadata/*[namespace-uri()='" + LeftOutURI + "']") {
		old.Parent().RemoveChild(old)
	}
	if len(images) == 0 {
		return
	}
	note := child(d.root, "metadata").CreateElement("cmand:left-out")
	note.CreateAttr("xmlns:cmand", LeftOutURI)
	for _, image := range images {
		note.CreateElement("cmand:disk").SetText(image)
	}
}

// LeftOut returns the noted images that have not been attached again.
func (d *Document) LeftOut() (images []string) {
	for _, e := range d.root.FindElements("metadata/*[namespace-uri()='" + LeftOutURI + "']/disk") {
		if !slices.ContainsFunc(d.Disks, func(disk Disk) bool { return disk.Image() == e.Text() }) {
			images = append(images, e.Text())
		}
	}
	return images
}
