package qdiskd

import (
	"fmt"
	"os"
	"time"

	"fangnetz/internal/host/qdisk"
	"fangnetz/internal/host/watchdog"
	"fangnetz/internal/model/conf"
)

// rescanInterval limits how often all devices are searched for a missing label.
const rescanInterval = 5 * time.Second

// diskAccess writes and reads the quorum disk, one heartbeat at a time, and reopens it after an error.
type diskAccess struct {
	label, path string
	witness     bool
	storage     qdisk.Fitness
	device      *qdisk.Device // nil while closed
	scanner     qdisk.Scanner
	scanned     time.Time
	scanErr     error
}

// heartbeat is the outcome of one write and read of the disk (diskAccess.beat).
type heartbeat struct {
	qdisk.Cycle
	path      string
	displaced bool // the file has been deleted or replaced, and is still in use
	storage   qdisk.Fitness
	err       error
}

func newDiskAccess(q *conf.QuorumDisk) *diskAccess {
	if q.Label != "" {
		return &diskAccess{label: q.Label}
	}
	return &diskAccess{path: q.Device, witness: q.Witness}
}

// open finds and opens the disk. It rejects a device without the right header, because heartbeats would
// destroy its data.
func (a *diskAccess) open() (err error) {
	if a.label != "" && time.Since(a.scanned) >= rescanInterval {
		var path string
		if path, a.scanErr = a.scanner.Find(a.label); a.scanErr == nil {
			a.path = path
		}
		a.scanned = time.Now()
	}
	if a.path == "" {
		return a.scanErr
	}
	if a.device, err = qdisk.Open(a.path, os.O_RDWR); err == nil {
		_, a.storage = qdisk.StorageOf("", a.path)
		_, err = a.read()
	}
	return err
}

func (a *diskAccess) read() (qdisk.Contents, error) {
	c, err := a.device.Read()
	if err == nil && a.label != "" && c.Header.Label != a.label {
		err = fmt.Errorf("%s now has the label %q; expected %q", a.path, c.Header.Label, a.label)
	}
	return c, err
}

func (a *diskAccess) close() {
	if a.device != nil {
		a.device.Close()
		a.device = nil
	}
}

// beat writes this node's status block, unless `own` is nil, and then reads the disk.
func (a *diskAccess) beat(own *qdisk.Block) heartbeat {
	h := heartbeat{Cycle: qdisk.Cycle{Start: watchdog.Uptime(), Wrote: own}}
	h.Read, h.err = a.exchange(own)
	h.storage = a.storage
	if h.err != nil {
		a.close()
	} else if h.storage != qdisk.Blocking { // it is stat(2) that blocks
		h.displaced = a.followPath(own)
	}
	h.End, h.path = watchdog.Uptime(), a.path
	return h
}

// followPath reports whether the open file has lost its name. A pair then changes to a new witness at that path. A
// lone node keeps the open file, because it could not get the vote of a new one.
func (a *diskAccess) followPath(own *qdisk.Block) bool {
	displaced, replaced := a.device.Displaced()
	if withPeer := own != nil && len(own.Ring.Members.IDs()) > 1; replaced && a.witness && withPeer {
		if next, err := qdisk.Open(a.path, os.O_RDWR); err == nil {
			if _, err := next.Read(); err == nil {
				a.device, next = next, a.device
			}
			next.Close()
		}
	}
	return displaced
}

func (a *diskAccess) exchange(own *qdisk.Block) (c qdisk.Contents, err error) {
	if a.device == nil {
		if err := a.open(); err != nil {
			return c, err
		}
	}
	if own == nil {
		return a.read()
	}
	if err := a.device.WriteBlock(*own); err != nil {
		return c, err
	}
	if c, err = a.read(); err == nil && c.Blocks[own.Node] != *own {
		err = fmt.Errorf("the block of node %d on %s differs from what was just written; check that no other cluster uses the disk", own.Node, a.path)
	}
	return c, err
}

// Check returns an error unless the configured disk can be opened and read within the timeout.
func Check(q *conf.QuorumDisk, timeout time.Duration) error {
	result := make(chan error, 1)
	go func() {
		a := newDiskAccess(q)
		defer a.close()
		result <- a.open()
	}()
	select {
	case err := <-result:
		return err
	case <-time.After(timeout):
		return fmt.Errorf("%s did not respond within %v", q.Name(), timeout)
	}
}
