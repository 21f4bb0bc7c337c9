package readiness

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"fangnetz/internal/host/diskuse"
	"fangnetz/internal/host/storage"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/model/vmrecord"
)

// ChainCheck compares the image files of a VM with its record. Its methods block while the storage hangs. A file that
// cannot be read proves nothing.
type ChainCheck struct {
	Domain   *domxml.Domain
	Recorded vmrecord.Chains
	Managed  func() []diskuse.VM
}

// Disk returns a vmrecord.OtherBacking or a vmrecord.NewerOverlay if a start on a disk would lose writes.
func (c ChainCheck) Disk(d domxml.Disk) error {
	if c.Recorded.Accepted || !d.Durable() {
		return nil
	}
	if err := c.backing(d); err != nil {
		return err
	}
	if overlay, written := c.NewestOverlay(d); overlay != "" && written > c.Recorded.Overlays[d.Image()] {
		return vmrecord.NewerOverlay{Image: d.Image(), Overlay: overlay}
	}
	return nil
}

// NewestOverlay returns the qcow2 file beside a disk that has it as its backing file, holds data, and was written last
// and after the disk. The time is in Unix nanoseconds on the storage's clock. Without an overlay, it is at most that of the disk.
//
// The disk of a guest never counts, because a guest can write any header to a raw image. Of the other files, only those
// count that are named like an overlay, because this node cannot know the unmanaged guests of other hosts.
func (c ChainCheck) NewestOverlay(d domxml.Disk) (overlay string, written int64) {
	image := fileOf(d)
	if image == "" {
		return "", 0
	}
	dir, name := filepath.Split(image)
	stem, _, _ := strings.Cut(name, ".")
	entries, _ := os.ReadDir(dir)
	entries = slices.DeleteFunc(entries, func(e os.DirEntry) bool {
		named := strings.HasPrefix(e.Name(), stem) || filepath.Ext(e.Name()) == ".qcow2"
		return !named || e.Name() == name || !e.Type().IsRegular()
	})
	if len(entries) == 0 {
		return "", 0
	}
	managed, real := c.Managed(), diskuse.Resolve(filepath.Clean(dir))
	disks, written := c.disksOf(managed), statFile(image).modified
	for _, e := range entries {
		path := filepath.Join(real, e.Name())
		if disks[path] {
			continue
		}
		found := statFile(path)
		if found.modified <= written {
			continue
		}
		header, _ := ReadQcow2(path)
		continues := filepath.Base(header.Backing) == name && diskuse.Resolve(backingPath(path, header.Backing)) == diskuse.Resolve(image)
		if continues && found.size > header.EmptySize && !c.disksOf(diskuse.Defined("", managed))[path] {
			overlay, written = dir+e.Name(), found.modified
		}
	}
	return overlay, written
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

// backing returns an error if a backing file of a disk has changed below its overlay. An overlay that was
// created or emptied after that change fits the file, as after an offline commit.
func (c ChainCheck) backing(d domxml.Disk) error {
	for above, depth := d, 0; depth < maxChain && len(c.Recorded.Backing) > 0; depth++ {
		path := fileOf(above)
		if cmp.Or(above.Driver.Type, above.Format.Type) != "qcow2" { // a guest can write the header of a raw image
			return nil
		}
		header, _ := ReadQcow2(cmp.Or(path, above.Path()))
		below := domxml.Disk{Source: domxml.Source{File: backingPath(path, header.Backing)}}
		below.Format.Type = header.BackingFormat
		if above.Backing != nil {
			below = *above.Backing
		}
		if recorded := c.Recorded.Backing[below.Image()]; recorded != "" && recorded != cmp.Or(Fingerprint(below.Image()), recorded) {
			overlay := statFile(path)
			if fresh := overlay.size <= header.EmptySize && overlay.modified >= statFile(below.Image()).changed; !fresh {
				return vmrecord.OtherBacking{Image: d.Image(), Backing: below.Image()}
			}
		}
		above = below
	}
	return nil
}

// fileOf returns the path of a disk's image file, or "".
func fileOf(d domxml.Disk) string {
	path := d.Image()
	if d.Source.Pool != "" {
		path = diskuse.Resolve(path)
	}
	if !filepath.IsAbs(path) || strings.HasPrefix(path, "/dev/") {
		return ""
	}
	return path
}

// fileState has times in Unix nanoseconds.
type fileState struct{ size, modified, changed int64 }

// statFile bypasses the attribute cache of a network file system, unless that would first write a guest's dirty pages.
// The result is zero after an error.
func statFile(path string) fileState {
	flags := unix.AT_STATX_FORCE_SYNC
	if storage.CachedByGuest(path) {
		flags = unix.AT_STATX_DONT_SYNC
	}
	var st unix.Statx_t
	_ = unix.Statx(unix.AT_FDCWD, path, flags, unix.STATX_SIZE|unix.STATX_MTIME|unix.STATX_CTIME, &st)
	nanoseconds := func(t unix.StatxTimestamp) int64 { return time.Unix(t.Sec, int64(t.Nsec)).UnixNano() }
	return fileState{int64(st.Size), nanoseconds(st.Mtime), nanoseconds(st.Ctime)}
}

// The samples of a fingerprint. The head has the partition table and the first superblock of a raw image.
const (
	headSize   = 2 << 20
	samples    = 16
	sampleSize = 16 << 10
)

// Fingerprint returns the size of a file and a hash of its head and of evenly spaced samples. It returns "" for another
// kind of image, and after an error. VM records store it, so its method must not change.
func Fingerprint(path string) string {
	if fileOf(domxml.Disk{Source: domxml.Source{File: path}}) == "" {
		return ""
	}
	f, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil || !info.Mode().IsRegular() {
		return ""
	}
	parts := []io.Reader{io.NewSectionReader(f, 0, headSize)}
	for i := range int64(samples) {
		parts = append(parts, io.NewSectionReader(f, max(0, info.Size()*(i+1)/samples-sampleSize), sampleSize))
	}
	sum := sha256.New()
	if _, err := io.Copy(sum, io.MultiReader(parts...)); err != nil {
		return ""
	}
	return fmt.Sprintf("%d %.16x", info.Size(), sum.Sum(nil))
}
