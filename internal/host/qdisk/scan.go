package qdisk

import (
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// scanTimeout is how long a scan waits for devices that do not respond.
const scanTimeout = 3 * time.Second

// Scanner searches the block devices for quorum disks.
type Scanner struct {
	Root string // directory that contains dev and sys; empty means /

	timeout time.Duration // 0 means scanTimeout
	reading sync.Map      // set of device numbers with a read in flight; later scans skip those devices
}

// Found is one block device with a quorum disk header.
type Found struct {
	Paths      []string // all paths of the device, the most stable first
	SectorSize int
	Contents
	rank int // preference among the devices found; lower is better
}

// Scan reads all block devices concurrently and returns the quorum disks. A multipath device precedes its
// component paths in the result.
func (s *Scanner) Scan() []Found {
	devices := s.devices()
	results, pending := make(chan *Found, len(devices)), 0
	for number, paths := range devices {
		if _, hung := s.reading.LoadOrStore(number, true); hung {
			continue
		}
		pending++
		go func() {
			f := s.probe(number, paths)
			s.reading.Delete(number)
			results <- f
		}()
	}
	var found []Found
	for timeout := time.After(cmp.Or(s.timeout, scanTimeout)); pending > 0; pending-- {
		select {
		case f := <-results:
			if f != nil {
				found = append(found, *f)
			}
		case <-timeout:
			pending = 0
		}
	}
	slices.SortFunc(found, func(a, b Found) int { return cmp.Or(a.rank-b.rank, slices.Compare(a.Paths, b.Paths)) })
	return found
}

// Find returns the best path to the disk with the label.
func (s *Scanner) Find(label string) (string, error) {
	found := slices.DeleteFunc(s.Scan(), func(f Found) bool { return f.Header.Label != label })
	if len(found) == 0 {
		return "", fmt.Errorf("no device has the label %q; check the storage connection and mkqdisk -L", label)
	}
	for _, f := range found {
		if f.Header != found[0].Header {
			return "", fmt.Errorf("%s and %s are different disks with the label %q; relabel one with mkqdisk", found[0].Paths[0], f.Paths[0], label)
		}
	}
	return found[0].Paths[0], nil
}

// devices returns the names of all block devices, by device number.
func (s *Scanner) devices() map[uint64][]string {
	devices := map[uint64][]string{}
	_ = filepath.WalkDir(s.Root+"/dev", func(path string, entry fs.DirEntry, err error) error {
		var st unix.Stat_t
		switch {
		case err != nil || unix.Stat(path, &st) != nil: // the entry has just been removed
		case entry.IsDir() && st.Mode&unix.S_IWOTH != 0: // skip world-writable directories: any user can create links in /dev/shm
			return fs.SkipDir
		case st.Mode&unix.S_IFMT != unix.S_IFBLK:
		case strings.HasPrefix(path, s.Root+"/dev/mapper/"):
			devices[st.Rdev] = slices.Insert(devices[st.Rdev], 0, path)
		default:
			devices[st.Rdev] = append(devices[st.Rdev], path)
		}
		return nil
	})
	return devices
}

// probe returns nil unless the device is a readable quorum disk.
func (s *Scanner) probe(number uint64, paths []string) *Found {
	d, err := Open(paths[0], os.O_RDONLY)
	if err != nil {
		return nil
	}
	defer d.Close()
	f := &Found{Paths: paths, SectorSize: d.SectorSize}
	if f.Contents, err = d.Read(); err != nil {
		return nil
	}
	sys := fmt.Sprintf("%s/sys/dev/block/%d:%d/", s.Root, unix.Major(number), unix.Minor(number))
	if holders, _ := os.ReadDir(sys + "holders"); len(holders) > 0 {
		f.rank = 2
	} else if slaves, _ := os.ReadDir(sys + "slaves"); len(slaves) == 0 {
		f.rank = 1 // the device is a plain disk, or a partition that does not use multipath
	}
	return f
}
