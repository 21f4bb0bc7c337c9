package lab

import (
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// installVolumeWriter puts the writing guest on a volume that is active on h.
func (r *sanRig) installVolumeWriter(t *testing.T, h *Host, device string) {
	t.Helper()
	var escaped strings.Builder
	for _, b := range []byte(writerCode) {
		fmt.Fprintf(&escaped, `\%03o`, b)
	}
	r.sh(t, h, fmt.Sprintf(`{ printf '%s'; head -c %d /dev/zero; printf '\125\252'; head -c 512 /dev/zero; } >/tmp/writer
		dd if=/tmp/writer of=%s conv=nocreat,fsync`, &escaped, 510-len(writerCode), device))
}

// watchVolumeWriter returns a function that reads the guest's counters from the storage server,
// without any host. The volume is active on h.
func (r *sanRig) watchVolumeWriter(t *testing.T, h *Host, mapperName string) func() writerSector {
	t.Helper()
	var start, length, offset int64
	var device string
	_, err := fmt.Sscanf(r.sh(t, h, "dmsetup table "+mapperName), "%d %d linear %s %d", &start, &length, &device, &offset)
	r.check(t, err)
	if r.partition != "" {
		_, err = fmt.Sscan(r.sh(t, h, "cat /sys/dev/block/"+device+"/start"), &start)
		r.check(t, err)
		offset += start
	}
	return func() (s writerSector) {
		lun, err := os.Open(filepath.Join(rackDir, "storage/shared"))
		r.check(t, err)
		defer lun.Close()
		_, err = lun.Seek((offset+1)*512, 0)
		r.check(t, err)
		r.check(t, binary.Read(lun, binary.LittleEndian, &s))
		return s
	}
}

// failOverVolumeWriter cuts the power of the guest's host, and expects the guest to continue
// from its last write. It returns the outage on the hosts' clocks.
func (r *sanRig) failOverVolumeWriter(t *testing.T, h *Host, read func() writerSector) time.Duration {
	t.Helper()
	before := read()
	r.until(t, "the guest writes", func() bool { return read().Count > before.Count+3 })
	r.check(t, h.PowerOff())
	cut, last := time.Now(), read()
	var first writerSector
	r.until(t, "the guest writes again", func() bool { first = read(); return first.Boot != last.Boot })
	if last.Boot != 1 || first.Boot != 2 || first.Count <= last.Count {
		t.Errorf("boot %d, write %d follows boot %d, write %d; want a second boot on the same data", first.Boot, first.Count, last.Boot, last.Count)
	}
	return time.Since(cut) / time.Duration(r.clock.slowdown)
}

// migrateDuringPVMove begins to move vg/vm1 under the VM on source, and requests a migration. A
// target that maps the moving volume would keep writing to extents that LVM frees afterwards.
func (r *sanRig) migrateDuringPVMove(t *testing.T, source, target *Host, toExtents string) {
	migrate := "clusvcadm -M vm:vm1 -m " + target.ClusterName()
	const throttle = " >/sys/module/dm_mirror/parameters/raid1_resync_throttle"
	// The long interval keeps lvmpolld from ending the move.
	r.sh(t, source, "modprobe dm_mirror; echo 1"+throttle+"; pidof lvmpolld || lvmpolld </dev/null >/dev/null 2>&1; sleep 1\n"+
		"pvmove -b -i 3600 --alloc anywhere -n vm1 "+SharedDisk+" "+SharedDisk+":"+toExtents+"; lvs -o lv_attr vg/vm1 | grep -e -wI")
	if out := r.sh(t, source, migrate+" --dry-run 2>&1 || true"); !strings.Contains(out, "pvmove is moving") {
		t.Errorf("the dry run does not name pvmove: %s", out)
	}
	if out := r.sh(t, source, migrate+" 2>&1 || true"); !strings.Contains(out, "original owner") {
		t.Errorf("the migration was not refused: %s", out)
	}
	if tables := r.sh(t, target, "dmsetup table"); strings.Contains(tables, "pvmove") {
		t.Fatalf("the target maps the moving volume:\n%s", tables)
	}
	r.awaitLog(t, source, "pvmove is moving")
	r.sh(t, source, "echo 100"+throttle+"; lvm lvpoll --polloperation pvmove -i 1 vg/pvmove0; lvs -o lv_attr vg/vm1 | grep -e -wi")
}
