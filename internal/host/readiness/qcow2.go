package readiness

import (
	"encoding/binary"
	"errors"
	"os"

	"golang.org/x/sys/unix"

	"fangnetz/internal/host/storage"
)

// Qcow2 holds the backing file, its format and the external data file that a qcow2 header names. The header
// is parsed here because one qemu-img process per disk is too expensive for a periodic check.
type Qcow2 struct {
	Backing, BackingFormat, DataFile string
	Snapshots                        uint64 // the number of internal snapshots
	EmptySize                        int64  // a file that is no longer than this holds no data
}

const (
	headerSize       = 8192 // covers the header, its extensions and a backing file name
	extBackingFormat = 0xe2792aca
	extDataFile      = 0x44415441
)

// ReadQcow2 reads the header of an image. It bypasses the page cache if possible, because another node
// writes to the image, and a cached header would be stale when the VM starts on this node.
func ReadQcow2(path string) (Qcow2, error) {
	flags := os.O_RDONLY | unix.O_DIRECT
	if storage.CachedByGuest(path) { // the VM runs here, so the cache is current
		flags = os.O_RDONLY
	}
	f, err := os.OpenFile(path, flags, 0)
	if errors.Is(err, unix.EINVAL) {
		f, err = os.Open(path)
	}
	if err != nil {
		return Qcow2{}, err
	}
	defer f.Close()
	aligned, err := unix.Mmap(-1, 0, headerSize, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	if err != nil {
		return Qcow2{}, err
	}
	defer unix.Munmap(aligned)
	n, err := f.Read(aligned)
	if _, failed := errors.AsType[*os.PathError](err); failed { // io.EOF from an empty file is not a read error
		return Qcow2{}, err
	}
	return parseQcow2(aligned[:n])
}

// parseQcow2 parses a header as specified in QEMU's docs/interop/qcow2.
func parseQcow2(b []byte) (Qcow2, error) {
	if len(b) < 104 || string(b[:4]) != "QFI\xfb" {
		return Qcow2{}, Unmet("is not in qcow2 format")
	}
	size := uint64(len(b))
	u32 := func(at uint64) uint64 { return uint64(binary.BigEndian.Uint32(b[at:])) }
	text := func(at, length uint64) string {
		if at == 0 || at > size || length > size-at {
			return ""
		}
		return string(b[at : at+length])
	}
	image := Qcow2{Backing: text(binary.BigEndian.Uint64(b[8:]), u32(16)), Snapshots: u32(60)}
	image.EmptySize = int64(4<<u32(20) + 8*u32(36)) // the clusters of the header and the refcounts, and the L1 table
	at := uint64(72)
	if version := u32(4); version >= 3 {
		at = u32(100)
	}
	for at+8 <= size && u32(at) != 0 {
		length := u32(at + 4)
		switch u32(at) {
		case extBackingFormat:
			image.BackingFormat = text(at+8, length)
		case extDataFile:
			image.DataFile = text(at+8, length)
		}
		at += 8 + (length+7)&^7
	}
	return image, nil
}
