package storage

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/sys/blockdev"
)

// sysfs builds block devices. Each is given as its directory, device mapper UUID and name, and slaves.
func sysfs(t *testing.T, devices ...[]string) (root string, byName map[string]blockdev.Device) {
	root, byName = t.TempDir(), map[string]blockdev.Device{}
	for _, d := range devices {
		dir := root + "/sys/devices/" + d[0]
		byName[filepath.Base(dir)] = blockdev.Device(dir)
		err := errors.Join(os.MkdirAll(dir+"/dm", 0o700), os.MkdirAll(dir+"/slaves", 0o700), os.MkdirAll(root+"/dev", 0o700),
			os.WriteFile(root+"/dev/"+filepath.Base(dir), nil, 0o600))
		if strings.HasSuffix(dir, "a2") {
			err = errors.Join(err, os.WriteFile(dir+"/partition", []byte("2"), 0o600))
		}
		if len(d) > 1 {
			err = errors.Join(err, os.WriteFile(dir+"/dm/uuid", []byte(d[1]), 0o600), os.WriteFile(dir+"/dm/name", []byte(d[2]), 0o600))
			for _, slave := range d[3:] {
				err = errors.Join(err, os.Symlink(string(byName[slave]), dir+"/slaves/"+slave))
			}
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return root, byName
}

func TestBlockDevices(t *testing.T) {
	root, devices := sysfs(t, []string{"pci0/virtio1/vda"}, []string{"pci0/virtio1/vda/vda2"}, []string{"pci0/ata1/sda"}, []string{"pci0/rport-1/sdb"},
		[]string{"pci0/1/nvme/nvme0n1"}, []string{"virtual/nvme-fabrics/nvme/nvme1n1"}, []string{"virtual/drbd0", "", "", "sda"},
		[]string{"virtual/dm-0", "LVM-a", "os-root", "vda2"}, []string{"virtual/dm-1", "LVM-b", "os-vm", "vda2"},
		[]string{"virtual/dm-2", "mpath-1", "san", "sdb"}, []string{"virtual/dm-3", "LVM-c", "vg-vm", "dm-2", "sda"},
		[]string{"virtual/dm-4", "LVM-d", "vg-r_rimage_0", "sda"}, []string{"virtual/dm-5", "LVM-e", "vg-r", "dm-4"},
		[]string{"virtual/dm-6", "LVM-f", "replicated-vm", "drbd0"})
	for name, want := range map[string]string{
		"dm-1": "true [device /dev/vda2]", "sda": "true [device /dev/sda]", "sdb": "false [device /dev/sdb]",
		"nvme0n1": "true [device /dev/nvme0n1]", "nvme1n1": "false [device /dev/nvme1n1]",
		"dm-3": "false [device /dev/mapper/san device /dev/sda]", "dm-5": "true [device /dev/mapper/vg-r]", "dm-6": "false []",
	} {
		if got := fmt.Sprint(isLocal(devices[name], devices["dm-0"]), targetsOf(devices[name], root)); got != want {
			t.Errorf("%s: local and targets are %s; want %s", name, got, want)
		}
	}
}

func TestHungTargetIsAccessedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, began := &Survey{Limit: 5 * time.Second}, time.Now()
		l := Location{Targets: []Target{{Need: cluster.Need{Kind: cluster.NeedMount, Name: "/nfs"}}}}
		var accesses atomic.Int32
		var wg sync.WaitGroup
		for range 1000 {
			wg.Go(func() {
				_, err := Read(t.Context(), s, l, func() (int32, error) { defer time.Sleep(time.Hour); return accesses.Add(1), nil })
				if fmt.Sprint(err) != "file system /nfs does not respond" {
					t.Error(err)
				}
			})
		}
		if wg.Wait(); accesses.Load() != 1 || time.Since(began) != s.Limit {
			t.Errorf("%d accesses in %v", accesses.Load(), time.Since(began))
		}
		time.Sleep(time.Hour)
	})
}

func TestSymbolicLinkLoop(t *testing.T) {
	s := &Survey{Root: t.TempDir(), Limit: time.Minute}
	if err := os.Symlink("a", s.Root+"/a"); err != nil {
		t.Fatal(err)
	}
	if l := s.Locate(t.Context(), domxml.Disk{Source: domxml.Source{File: "/a"}}); l.Readable || !strings.Contains(fmt.Sprint(l.Err), "symbolic links") {
		t.Errorf("%+v", l)
	}
}

func TestBlockID(t *testing.T) {
	root := t.TempDir()
	write := func(name, text string) {
		path := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	write("sys/devices/x/block/sda/device/wwid", "naa.6001")
	write("sys/devices/x/block/sda/sda2/partition", "2")
	write("sys/devices/virtual/block/dm-1/dm/uuid", "LVM-abc")
	write("sys/devices/virtual/block/dm-2/dm/uuid", "mpath-36001")
	write("sys/devices/x/block/vda/size", "1")
	if err := os.MkdirAll(filepath.Join(root, "sys/dev/block"), 0o755); err != nil {
		t.Fatal(err)
	}
	for minor, tc := range map[uint32][2]string{0: {"x/block/sda", "36001"}, 2: {"x/block/sda/sda2", "36001 partition 2"},
		3: {"virtual/block/dm-1", "LVM-abc"}, 4: {"virtual/block/dm-2", "36001"}, 5: {"x/block/vda", ""}} {
		if err := os.Symlink("../../devices/"+tc[0], filepath.Join(root, "sys/dev/block", "8:"+string(rune('0'+minor)))); err != nil {
			t.Fatal(err)
		}
		if got := blockdev.Numbered(root, fmt.Sprint("8:", minor)).ID(); string(got) != tc[1] {
			t.Errorf("the ID of %s = %q; want %q", tc[0], got, tc[1])
		}
	}
	if got := blockdev.Numbered(root, "9:9").ID(); got != "" {
		t.Errorf("the ID of nothing = %q", got)
	}
}
