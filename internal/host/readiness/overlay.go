package readiness

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"fangnetz/internal/host/diskuse"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/model/vmrecord"
)

// alwaysSearched is the number of files that the search for overlays examines regardless of its time limit.
const alwaysSearched = 16

// Overlay is a qcow2 file beside a disk that has the disk as its backing file.
type Overlay struct {
	Path, real string // the latter has no symbolic link
	FileState
	Empty bool // it holds no data
}

// newerOverlay returns an error if an overlay may have later writes of the guest than its disk. The disk of a guest does not count,
// because a guest can write any header to a raw image.
func (c ChainCheck) newerOverlay(d domxml.Disk) error {
	found, err := c.search(d, func(image string) int64 { return max(StatFile(image).Modified, c.Recorded.Overlays[d.Image()]) })
	var newest Overlay
	unmanaged := sync.OnceValue(func() map[string]bool { return c.disksOf(diskuse.Defined("", c.Managed())) })
	for _, o := range found {
		if !o.Empty && c.Recorded.Foreign[o.Path] != o.Identity && o.Modified > newest.Modified && !unmanaged()[o.real] {
			newest = o
		}
	}
	if newest.Path != "" {
		return vmrecord.NewerOverlay{Image: d.Image(), Overlay: newest.Path}
	}
	return err
}

// Overlays returns the overlays of a disk, whatever their age.
func (c ChainCheck) Overlays(d domxml.Disk) ([]Overlay, error) {
	return c.search(d, func(string) int64 { return 0 })
}

// DirectoryOf returns the directory in which the overlays of a disk are sought, or "".
func DirectoryOf(d domxml.Disk) string {
	dir, _ := filepath.Split(fileOf(d))
	return dir
}

// search returns the overlays of a disk that were written after some time. It skips the disks of managed VMs, which every
// node knows.
func (c ChainCheck) search(d domxml.Disk, since func(image string) int64) (found []Overlay, _ error) {
	var image, real string
	var names []string
	var disks map[string]bool
	var after int64
	if err := c.Access(func() {
		image = fileOf(d)
		names = namedLikeOverlays(image)
		if len(names) > 0 {
			real, disks, after = diskuse.Resolve(filepath.Dir(image)), c.disksOf(c.Managed()), since(image)
		}
	}); err != nil {
		return nil, err
	}
	names = slices.DeleteFunc(names, func(name string) bool { return disks[filepath.Join(real, name)] })
	for i, began := 0, time.Now(); i < len(names) && (i < alwaysSearched || time.Since(began) < c.Search); i++ {
		path, continues := filepath.Join(real, names[i]), false
		o := Overlay{Path: filepath.Join(filepath.Dir(image), names[i]), real: path}
		if err := c.Access(func() {
			o.FileState = StatFile(path)
			if o.Modified > after {
				header, _ := ReadQcow2(path)
				o.Empty = o.size <= header.EmptySize
				continues = isFile(backingPath(path, header.Backing), image)
			}
		}); err != nil {
			return found, err
		}
		if continues {
			found = append(found, o)
		}
	}
	return found, nil
}

func isFile(path, image string) bool {
	return filepath.Base(path) == filepath.Base(image) && diskuse.Resolve(path) == diskuse.Resolve(image)
}

// namedLikeOverlays lists the files beside an image that may be its overlays, those with libvirt's names first. Other files do
// not count, because this node cannot know the unmanaged guests of other hosts.
func namedLikeOverlays(image string) []string {
	if image == "" {
		return nil
	}
	dir, own := filepath.Split(image)
	stem, _, _ := strings.Cut(own, ".")
	entries, _ := os.ReadDir(dir)
	var likely, similar, others []string
	for _, e := range entries {
		switch name := e.Name(); {
		case name == own, !e.Type().IsRegular():
		case strings.HasPrefix(name, stem+"."):
			likely = append(likely, name)
		case strings.HasPrefix(name, stem):
			similar = append(similar, name)
		case filepath.Ext(name) == ".qcow2":
			others = append(others, name)
		}
	}
	return slices.Concat(likely, similar, others)
}

// disksOf returns the paths of the domain's own disks, and of the images of other VMs.
func (c ChainCheck) disksOf(vms []diskuse.VM) map[string]bool {
	paths := map[string]bool{}
	for _, vm := range append(slices.DeleteFunc(slices.Clone(vms), func(vm diskuse.VM) bool { return vm.Name == c.Domain.Name }), diskuse.Of(*c.Domain, diskuse.Resolve)) {
		for _, image := range vm.Images {
			paths[image.Names[len(image.Names)-1]] = true
		}
	}
	return paths
}
