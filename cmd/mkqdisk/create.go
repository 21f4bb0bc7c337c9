package main

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"os"
	"time"

	"fangnetz/internal/host/overwrite"
	"fangnetz/internal/host/qdisk"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/blockdev"
)

// assumedInterval is the heartbeat interval to assume for status blocks written by RHCS, which do not
// record it.
const assumedInterval = 5 * time.Second

func (c command) create(path, label string) error {
	if len(label) > qdisk.MaxLabel || printable(label) != label {
		return fmt.Errorf("label %q is invalid: expected at most %d bytes without control characters", label, qdisk.MaxLabel)
	}
	fmt.Fprintf(c.stdout, "Writing new quorum disk label '%s' to %s.\n", label, path)
	fmt.Fprintf(c.stdout, "WARNING: About to destroy all data on %s; proceed [N/y] ? ", path)
	if answer, _ := bufio.NewReader(c.stdin).ReadByte(); answer != 'y' {
		fmt.Fprintln(c.stdout, "Good thinking.")
		return nil
	}
	text, err := conf.ReadFile("/etc/cluster/cluster.conf")
	if err != nil && !errors.Is(err, os.ErrNotExist) { // a new cluster has none
		return fmt.Errorf("cannot tell whether a service uses %s: %w", path, err)
	}
	if err := overwrite.StoredUsers("", conf.StorageUsesOf(text)).CheckUnused(path); err != nil {
		return fmt.Errorf("%w; choose an unused device", err)
	}
	device, err := qdisk.Open(path, os.O_RDWR|os.O_EXCL)
	if err != nil {
		return err
	}
	defer device.Close()
	if err := blockdev.CheckUnwritten(path); err != nil {
		return err
	}
	switch err := checkIdle(device); {
	case err == nil:
		fmt.Fprintln(c.stdout, "Warning: Initializing previously initialized partition")
	case !errors.Is(err, qdisk.ErrNoHeader):
		return err
	}
	host, _ := os.Hostname() // the host name is only informational, so it may be empty
	return device.Format(qdisk.Header{Label: label, Host: host, Created: time.Now().Unix()}, func(id cluster.NodeID) {
		fmt.Fprintf(c.stdout, "Initializing status block for node %d...\n", id)
	})
}

// checkIdle fails if any node still writes heartbeats to the device. If a status block shows an active
// node, it watches for three heartbeat intervals, but at most three minutes.
func checkIdle(device *qdisk.Device) error {
	before, err := device.Read()
	if err != nil {
		return err
	}
	var interval time.Duration
	for _, b := range before.Blocks {
		if b.State > qdisk.Evicted || b.Failing {
			interval = max(interval, cmp.Or(b.Interval, assumedInterval))
		}
	}
	for deadline := time.Now().Add(3 * min(interval, time.Minute)); time.Now().Before(deadline); {
		time.Sleep(100 * time.Millisecond)
		now, err := device.Read()
		if err != nil {
			return err
		}
		for id, b := range now.Blocks {
			if b != before.Blocks[id] {
				return fmt.Errorf("%s is in use: node %d writes heartbeats to it; remove <quorumd> or stop that cluster first", device.Path, id)
			}
		}
	}
	return nil
}
