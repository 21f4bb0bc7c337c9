package qdisk

import (
	"errors"
	"fmt"
	"io"
	"os"

	"golang.org/x/sys/unix"

	"fangnetz/internal/model/cluster"
)

// Device is an open quorum disk. Its I/O bypasses the page cache and blocks for as long as the
// storage does. It is not safe for concurrent use.
type Device struct {
	Path       string
	SectorSize int

	file      *os.File
	blockSize int
	inode     string // identifies a regular file among its copies; empty for a block device
	buffer    []byte // page-aligned I/O buffer for the header and all blocks
}

// Contents is the result of reading the whole disk. The arrays are indexed by node ID.
type Contents struct {
	Header Header
	// Identity differs between a file and its copy, and after the disk has been formatted again.
	Identity string
	Blocks   [Slots + 1]Block
	Corrupt  [Slots + 1]error
}

// Open opens a block device or a file with the given flags of os.OpenFile.
func Open(path string, flags int) (*Device, error) {
	// O_NONBLOCK keeps the open from blocking on a drive that has no medium.
	f, err := os.OpenFile(path, flags|unix.O_DIRECT|unix.O_DSYNC|unix.O_NONBLOCK, 0)
	if errors.Is(err, unix.EINVAL) {
		return nil, fmt.Errorf("%s does not support direct I/O; expected a block device", path)
	}
	if err != nil {
		return nil, err
	}
	d := &Device{Path: path, SectorSize: 512, file: f}
	// The ioctl fails on a regular file, which keeps the default sector size.
	if n, err := unix.IoctlGetUint32(int(f.Fd()), unix.BLKSSZGET); err == nil {
		d.SectorSize = int(n)
	}
	d.blockSize = max(4096, d.SectorSize)
	need := (Slots + 1) * d.blockSize
	size, err := f.Seek(0, io.SeekEnd)
	if err == nil && size < int64(need) {
		err = fmt.Errorf("%s has %d bytes; a quorum disk needs %d", path, size, need)
	}
	if err == nil {
		d.inode, err = inodeOf(f)
	}
	if err == nil {
		d.buffer, err = unix.Mmap(-1, 0, need, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_SHARED)
	}
	if err != nil {
		f.Close()
		return nil, err
	}
	return d, nil
}

// inodeOf returns the type of a regular file's file system and its inode number. Both outlast a reboot, unlike the
// device number of a network file system.
func inodeOf(f *os.File) (string, error) {
	var file unix.Stat_t
	var fs unix.Statfs_t
	if err := errors.Join(unix.Fstat(int(f.Fd()), &file), unix.Fstatfs(int(f.Fd()), &fs)); err != nil {
		return "", fmt.Errorf("%s: %w", f.Name(), err)
	}
	if file.Mode&unix.S_IFMT != unix.S_IFREG {
		return "", nil
	}
	return fmt.Sprintf("%x:%d", fs.Type, file.Ino), nil
}

// Displaced reports whether Path no longer names the open file, and if so, whether it names another one.
func (d *Device) Displaced() (displaced, replaced bool) {
	if d.inode == "" {
		return false, false
	}
	named, err := os.Stat(d.Path)
	open, unknown := d.file.Stat()
	replaced = err == nil && unknown == nil && !os.SameFile(named, open)
	return replaced || errors.Is(err, os.ErrNotExist), replaced
}

// Close releases the device.
func (d *Device) Close() error { return errors.Join(unix.Munmap(d.buffer), d.file.Close()) }

// Read reads the header and all blocks in one request.
func (d *Device) Read() (c Contents, err error) {
	if _, err = d.file.ReadAt(d.buffer, 0); err == io.EOF {
		return c, fmt.Errorf("read %s: the device has shrunk", d.Path)
	} else if err != nil {
		return c, err
	}
	if c.Header, err = decodeHeader(d.buffer[:d.blockSize]); err != nil {
		return c, fmt.Errorf("%s: %w", d.Path, err)
	}
	c.Identity = fmt.Sprintf("%q %q %d %s", c.Header.Label, c.Header.Host, c.Header.Created, d.inode)
	for n := 1; n <= Slots; n++ {
		c.Blocks[n], c.Corrupt[n] = decodeBlock(d.buffer[n*d.blockSize:][:d.blockSize], cluster.NodeID(n))
	}
	return c, nil
}

// WriteBlock writes the block of b.Node and returns once it is on stable storage.
func (d *Device) WriteBlock(b Block) error { return d.write(int(b.Node), b.encode) }

// Format resets every node's block. It writes the header last, so that an interrupted format does not write
// the new label.
func (d *Device) Format(h Header, progress func(cluster.NodeID)) error {
	for id := cluster.NodeID(1); id <= Slots; id++ {
		progress(id)
		if err := d.WriteBlock(Block{Node: id, Time: h.Created}); err != nil {
			return err
		}
	}
	h.SectorSize = d.SectorSize
	return d.write(0, h.encode)
}

func (d *Device) write(index int, encode func([]byte)) error {
	block := d.buffer[:d.blockSize]
	clear(block)
	encode(block)
	_, err := d.file.WriteAt(block, int64(index*d.blockSize))
	return err
}
