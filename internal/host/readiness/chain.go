package readiness

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"fangnetz/internal/host/diskuse"
	"fangnetz/internal/host/storage"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/model/vmrecord"
)

// ChainCheck compares the image files of a VM with its record. A file that cannot be read proves nothing.
type ChainCheck struct {
	Domain   *domxml.Domain
	Recorded vmrecord.Chains
	Managed  func() []diskuse.VM
	// Access runs the accesses to one file or directory, and returns an error if they hang. Slow storage is no hung storage,
	// however many files there are.
	Access func(func()) error
	// Search limits the search for the overlays of one disk.
	Search time.Duration
}

// Disk returns a vmrecord.OtherBacking, NewerOverlay or Template if a start on a disk would lose writes. Any other
// error is that of Access.
func (c ChainCheck) Disk(d domxml.Disk) error {
	if c.Recorded.Accepted || !d.Durable() {
		return nil
	}
	if err := c.backing(d); err != nil {
		return err
	}
	var clone string
	if err := c.Access(func() { clone = c.cloneOf(d) }); err != nil {
		return err
	}
	if clone != "" {
		return vmrecord.Template{Image: d.Image(), Clone: clone}
	}
	return c.newerOverlay(d)
}

// cloneOf returns a managed VM, in any state, that a write to a disk would ruin. A VM that has itself run on the disk keeps
// it against a clone that has never run, or whose backing file it has already changed.
func (c ChainCheck) cloneOf(d domxml.Disk) string {
	_, ownRun := c.Recorded.Overlays[d.Image()]
	conflicts := diskuse.Of(domxml.Domain{Disks: []domxml.Disk{d}}, diskuse.Resolve).Writing().Conflicts()
	for _, vm := range c.Managed() {
		for _, i := range vm.Images {
			if !i.Backing || vm.Name == c.Domain.Name || !conflicts(vm.Only(func(o diskuse.Image) bool { return o.Names[0] == i.Names[0] })) {
				continue
			}
			if !ownRun || i.RanOn && (i.Fingerprint == "" || i.Fingerprint == Fingerprint(i.Names[0])) {
				return vm.Service
			}
		}
	}
	return ""
}

// backing returns an error if a backing file of a disk has changed below its overlay.
func (c ChainCheck) backing(d domxml.Disk) error {
	for above, depth := d, 0; depth < maxChain && len(c.Recorded.Backing) > 0; depth++ {
		if cmp.Or(above.Driver.Type, above.Format.Type) != "qcow2" { // a guest can write the header of a raw image
			return nil
		}
		var below domxml.Disk
		var fits bool
		if err := c.Access(func() { below, fits = c.below(above) }); err != nil {
			return err
		}
		if !fits {
			return vmrecord.OtherBacking{Image: d.Image(), Backing: below.Image()}
		}
		above = below
	}
	return nil
}

// below returns the backing file of a qcow2 image, and whether that is the recorded one. An overlay that was created or
// emptied after a change fits the file, as after an offline commit.
func (c ChainCheck) below(above domxml.Disk) (below domxml.Disk, fits bool) {
	path := fileOf(above)
	header, _ := ReadQcow2(cmp.Or(path, above.Path()))
	below.Source.File, below.Format.Type = backingPath(path, header.Backing), header.BackingFormat
	if above.Backing != nil {
		below = *above.Backing
	}
	recorded := c.Recorded.Backing[below.Image()]
	if recorded == "" || recorded == cmp.Or(Fingerprint(below.Image()), recorded) {
		return below, true
	}
	overlay := StatFile(path)
	return below, overlay.size <= header.EmptySize && overlay.Modified >= StatFile(below.Image()).changed
}

// fileOf returns the path of a disk's image file, or "".
func fileOf(d domxml.Disk) string {
	path := d.Image()
	if d.Source.Pool != "" {
		path = diskuse.Resolve(path)
	}
	if !IsImageFile(path) {
		return ""
	}
	return path
}

// IsImageFile reports whether the name of an image is that of a file.
func IsImageFile(image string) bool {
	return filepath.IsAbs(image) && !cluster.InDev(image)
}

// FileState changes when a file or directory does. Its times are in Unix nanoseconds on the storage's clock.
type FileState struct {
	Modified      int64
	size, changed int64
	// Identity is the inode number, and the birth time if the file system has one.
	Identity string
}

// StatFile bypasses the attribute cache of a network file system, unless that would first write a guest's dirty pages.
// The times are zero after an error.
func StatFile(path string) FileState {
	flags := unix.AT_STATX_FORCE_SYNC
	if storage.CachedByGuest(path) {
		flags = unix.AT_STATX_DONT_SYNC
	}
	var st unix.Statx_t
	_ = unix.Statx(unix.AT_FDCWD, path, flags, unix.STATX_SIZE|unix.STATX_MTIME|unix.STATX_CTIME|unix.STATX_INO|unix.STATX_BTIME, &st)
	nanoseconds := func(t unix.StatxTimestamp) int64 { return time.Unix(t.Sec, int64(t.Nsec)).UnixNano() }
	return FileState{nanoseconds(st.Mtime), int64(st.Size), nanoseconds(st.Ctime), cmp.Or(storage.FileIdentity(st), fmt.Sprint(st.Ino))}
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
	if !IsImageFile(path) {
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
