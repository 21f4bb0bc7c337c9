package corosync

import (
	"context"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
)

// corosync stores the sequence number of every new membership, and exits if that write fails. corosync
// therefore gets a state directory in memory. cmand copies the number to and from the disk, because the
// number must keep growing across reboots. Neither corosync nor cmand calls fsync on the file.

// diskStateDir is corosync's default state directory.
const diskStateDir = "/var/lib/corosync"

func (o Options) memoryStateDir() string { return filepath.Join(o.RunDir, "corosync") }

// copyRingID copies this node's sequence number between state directories, unless the target has a greater one.
func (o Options) copyRingID(from, to string) error {
	name := fmt.Sprintf("ringid_%d", o.Ring.Local)
	seq := readRingID(filepath.Join(from, name))
	if seq <= readRingID(filepath.Join(to, name)) {
		return nil
	}
	if err := os.MkdirAll(to, 0o755); err != nil {
		return err
	}
	// Overwrite the file in place, which needs no free space.
	f, err := os.OpenFile(filepath.Join(to, name), os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	defer f.Close()
	return binary.Write(f, binary.NativeEndian, seq)
}

// readRingID returns 0 for a missing or damaged file, as corosync does.
func readRingID(file string) uint64 {
	data, err := os.ReadFile(file)
	if err != nil || len(data) < 8 {
		return 0
	}
	return binary.NativeEndian.Uint64(data)
}

// saveRingIDs copies the sequence number to the disk after every membership change. It blocks while the disk
// hangs.
func (c *Corosync) saveRingIDs(ctx context.Context) {
	for failed := false; ; {
		select {
		case <-ctx.Done():
			return
		case <-c.newView:
		}
		err := c.opts.copyRingID(c.opts.memoryStateDir(), diskStateDir)
		if err != nil && !failed {
			c.opts.note(fmt.Sprintf("cannot save corosync's membership number: %v; the node remains a member", err))
		}
		failed = err != nil
	}
}
