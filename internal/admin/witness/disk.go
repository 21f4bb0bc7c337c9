package witness

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"fangnetz/internal/host/overwrite"
	"fangnetz/internal/host/qdisk"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/blockdev"
	"fangnetz/internal/sys/wait"
)

const (
	size  = 1 << 20 // of a witness file, and the least size of a device
	block = overwrite.Block

	// The probe is one block behind those of the quorum disk.
	probeOffset = size / 2
	probePrefix = "fangnetz witness probe "

	// blankLength is how much of each end of a device must be zero. It covers partition tables, file systems, LUKS,
	// LVM and the metadata that RAID, DRBD and ZFS keep at the end.
	blankLength = 64 << 20

	// rhcsInterval is the heartbeat interval to assume for a block that does not record it.
	rhcsInterval = 5 * time.Second
)

var errHasData = errors.New("holds data, such as partitions, a file system or an LVM volume")

// checkBlank returns an error unless both ends of a device are zero. It ignores the probe of an interrupted command.
func checkBlank(path string) error {
	return overwrite.Direct(path, os.O_RDONLY, func(f *os.File, buffer []byte) error {
		length, err := f.Seek(0, io.SeekEnd)
		if err != nil || length < size {
			return cmp.Or(err, fmt.Errorf("%s has %d bytes; a witness needs 1 MiB", path, length))
		}
		zero := make([]byte, block)
		for at := int64(0); at < length; at += block {
			if at == blankLength {
				at = max(at, (length-blankLength)/block*block)
			}
			n, err := f.ReadAt(buffer[:min(block, length-at)], at)
			if err != nil {
				return err
			}
			isProbe := at == probeOffset && bytes.HasPrefix(buffer, []byte(probePrefix))
			if !isProbe && !bytes.Equal(buffer[:n], zero[:n]) {
				return fmt.Errorf("%s %w; see wipefs %[1]s, and fill it with zeros if it is unused", path, errHasData)
			}
		}
		return nil
	})
}

// checkIdle returns an error if a node writes heartbeats to a quorum disk.
func checkIdle(ctx context.Context, path string, before qdisk.Contents) error {
	var watch time.Duration
	for _, b := range before.Blocks {
		if b.State > qdisk.Evicted || b.Failing {
			watch = max(watch, 3*cmp.Or(b.Interval, rhcsInterval), 2*time.Second)
		}
	}
	for deadline := time.Now().Add(watch); time.Now().Before(deadline); {
		if err := wait.Sleep(ctx, 100*time.Millisecond); err != nil {
			return err
		}
		now, err := read(path)
		if err != nil {
			return err
		}
		if now.Blocks != before.Blocks {
			return fmt.Errorf("%s is in use: a running node writes heartbeats to it", path)
		}
	}
	return nil
}

// exchange reads and writes the probe. Only the first write, which expects nothing, creates the scratch file.
func exchange(r Request) error {
	probe, flags := overwrite.Probe{Path: cmp.Or(r.Scratch, r.Path), Offset: probeOffset}, 0
	if r.Scratch != "" && r.Expect == "" {
		flags = os.O_CREATE | os.O_EXCL
	}
	refresh(probe.Path)
	if r.Expect != "" {
		if err := probe.Expect(probePrefix + r.Expect); errors.Is(err, fs.ErrNotExist) {
			return overwrite.ErrDiffers
		} else if err != nil || r.Write == "" {
			return err
		}
	}
	return probe.Write([]byte(probePrefix+r.Write), flags)
}

// tidy removes the scratch file, or clears the probe.
func tidy(r Request) error {
	if r.Scratch != "" {
		if _, err := os.Lstat(r.Scratch); errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return os.Remove(r.Scratch)
	}
	return overwrite.Direct(r.Path, os.O_RDWR, func(f *os.File, buffer []byte) error {
		if _, err := f.ReadAt(buffer, probeOffset); err != nil || !bytes.HasPrefix(buffer, []byte(probePrefix)) {
			return err
		}
		clear(buffer)
		_, err := f.WriteAt(buffer, probeOffset)
		return err
	})
}

func scratchBeside(path string) string {
	return filepath.Join(filepath.Dir(path), ".fangnetz-probe-"+rand.Text())
}

// create formats the witness. It inspects the place again, because time has passed. A new file gets its name only
// when it is complete.
func (h Host) create(ctx context.Context, r Request) error {
	p, err := h.inspect(ctx, r)
	if err != nil {
		return err
	}
	if p.Device || p.Exists {
		return format(p.Path, r.Owner)
	}
	scratch := scratchBeside(p.Path)
	defer os.Remove(scratch)
	// Allocate all blocks, so that heartbeats also work on a full file system.
	if err := zero(scratch, os.O_CREATE|os.O_EXCL); err != nil {
		return err
	}
	if err := format(scratch, r.Owner); err != nil {
		return err
	}
	err = os.Link(scratch, p.Path) // unlike a rename, this replaces no file
	if errors.Is(err, errors.ErrUnsupported) || errors.Is(err, unix.EPERM) {
		err = unix.Renameat2(unix.AT_FDCWD, scratch, unix.AT_FDCWD, p.Path, unix.RENAME_NOREPLACE)
	}
	if err != nil {
		return fmt.Errorf("cannot create %s: %w", p.Path, err)
	}
	if dir, err := os.Open(filepath.Dir(p.Path)); err == nil {
		_ = dir.Sync() // a network file system has stored the name already, and may not support the call
		dir.Close()
	}
	return nil
}

// zero fills the size of a witness with zeros. The header goes last, so that an interrupted call can be repeated.
func zero(path string, flags int) error {
	return overwrite.Direct(path, os.O_WRONLY|flags, func(f *os.File, buffer []byte) error {
		for at := int64(size - block); at >= 0; at -= block {
			if _, err := f.WriteAt(buffer, at); err != nil {
				return err
			}
		}
		return nil
	})
}

func format(path string, owner Owner) error {
	device, err := qdisk.Open(path, os.O_RDWR)
	if err != nil {
		return err
	}
	host, _ := os.Hostname() // it is only informational
	err = device.Format(qdisk.Header{Label: owner.Label(), Host: host, Created: time.Now().Unix()}, func(cluster.NodeID) {})
	return errors.Join(err, device.Close())
}

func verify(r Request) error {
	refresh(r.Path)
	contents, err := read(r.Path)
	if err == nil && !r.Owner.owns(contents.Header.Label) {
		err = overwrite.ErrDiffers
	}
	return err
}

// stopTime is how long qdiskd may take to stop after an update has removed its disk.
const stopTime = 15 * time.Second

// remove deletes a witness file, or makes a device blank again. It keeps a quorum disk that ccs has not created.
func remove(ctx context.Context, r Request) error {
	for deadline := time.Now().Add(stopTime); ; {
		contents, err := read(r.Path)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return nil
		case err != nil:
			return err
		case !r.Owner.created(contents.Header.Label):
			return errors.New("ccs did not create it for these nodes")
		}
		if err = checkIdle(ctx, r.Path, contents); err == nil {
			break
		} else if ctx.Err() != nil || time.Now().After(deadline) {
			return err
		}
	}
	if blockdev.Number(r.Path) != "" {
		return zero(r.Path, 0)
	}
	return os.Remove(r.Path)
}
