package lab

import (
	"encoding/binary"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// linuxWriterInit is process 1 of a Linux guest that appends 1, 2, ... to a file on ext4. It acknowledges each number on
// its console after fsync. At a boot it reports how many of them the file has without a gap.
const linuxWriterInit = `#!/bin/busybox sh
export PATH=/bin
for program in awk grep insmod mkdir mkfifo mount sync; do busybox ln -s busybox /bin/$program; done
mount -t proc proc /proc
mount -t devtmpfs dev /dev
for m in virtio_ring virtio virtio_pci_legacy_dev virtio_pci_modern_dev virtio_pci virtio_blk; do
	[ ! -e /modules/$m.ko ] || insmod /modules/$m.ko
done
mkdir /data
mkfifo /never
exec 3<>/never
if ! { mount -t ext4 /dev/vda1 /data && : >>/data/writes && n=$(awk '$0 != NR { exit } { n = NR } END { print n + 0 }' /data/writes); }; then
	echo "[failed 0] cannot read the file"
	read _ <&3
fi
echo "[found $n]"
while :; do
	if echo $((n + 1)) >>/data/writes && sync /data/writes; then
		n=$((n + 1))
		echo "[wrote $n]"
	else
		echo "[failed $((n + 1))] $(grep /data /proc/mounts)"
	fi
	read -t 0.5 _ <&3
done
`

// linuxWriter is that guest on a pair of QEMU hosts.
type linuxWriter struct {
	*sanRig
	name string
	lun  string // the file behind its disk, on the storage server
}

const (
	linuxWriterInitrd = "/srv/writer.initrd"
	partitionOffset   = 1 << 20 // in bytes
)

// command runs a program on the storage server.
func (w linuxWriter) command(t *testing.T, argv ...string) string {
	t.Helper()
	var stderr strings.Builder
	cmd := exec.CommandContext(t.Context(), argv[0], argv[1:]...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%q: %v: %s%s", argv, err, out, &stderr)
	}
	return string(out)
}

// install gives the LUN one partition with ext4, and the hosts the guest's initrd. The hosts are off.
func (w linuxWriter) install(t *testing.T) {
	const sector, linux, size = 512, 0x83, 32 << 20
	mbr := make([]byte, sector)
	entry := mbr[446:]
	entry[4] = linux
	binary.LittleEndian.PutUint32(entry[8:], partitionOffset/sector)
	binary.LittleEndian.PutUint32(entry[12:], size/sector)
	mbr[510], mbr[511] = 0x55, 0xaa
	must(t, os.WriteFile(w.lun, mbr, 0o600))
	must(t, os.Truncate(w.lun, unitSize))
	options := fmt.Sprintf("offset=%d,nodiscard,lazy_itable_init=0,lazy_journal_init=0", partitionOffset)
	w.command(t, "mkfs.ext4", "-qF", "-b", "4096", "-E", options, w.lun, fmt.Sprintf("%dk", size>>10))

	dir := t.TempDir()
	must(t, os.WriteFile(filepath.Join(dir, "init"), []byte(linuxWriterInit), 0o755))
	initrd := w.command(t, "sh", "-ec", `cat $0/initrd; echo init | cpio --quiet -D "$1" -o -H newc | gzip -1`, guestDir, dir)
	for _, h := range w.Hosts {
		must(t, h.WriteFile(linuxWriterInitrd, initrd, 0o644))
	}
}

// xml returns a definition that leaves cache and error_policy to libvirt.
func (w linuxWriter) xml(device string) string {
	disk := `<disk type='block' device='disk'><driver name='qemu' type='raw'/><source dev='` + device + `'/><target dev='vda' bus='virtio'/></disk>`
	// The guest has the counter of its host, and would calibrate it no better.
	options := " tsc=reliable nowatchdog norandmaps rcupdate.rcu_cpu_stall_suppress=1" + w.clock.kernelOption()
	edit := strings.NewReplacer(guestDir+"/initrd", linuxWriterInitrd, "</cmdline>", options+"</cmdline>", "</devices>", disk+"</devices>")
	return edit.Replace(Guest{Name: w.name, Memory: 96}.XML())
}

// writerReport does not match a report that a migration or a power cut has torn.
var writerReport = regexp.MustCompile(`\[(found|wrote|failed) (\d+)\]`)

// reports returns the numbers in the guest's reports of one kind on some hosts.
func (w linuxWriter) reports(kind string, hosts ...*Host) (numbers []int) {
	for _, h := range hosts {
		for _, report := range writerReport.FindAllStringSubmatch(w.console(h), -1) {
			if n, err := strconv.Atoi(report[2]); err == nil && report[1] == kind {
				numbers = append(numbers, n)
			}
		}
	}
	return numbers
}

func (w linuxWriter) console(h *Host) string { return w.log(h, w.name+".console") }

func (w linuxWriter) consoleEnd(h *Host) string {
	text := w.console(h)
	return text[max(0, len(text)-1000):]
}

// awaitBoot waits until the guest has booted n times on h. A kernel that is emulated twice needs more time than other steps.
func (w linuxWriter) awaitBoot(t *testing.T, h *Host, n int) {
	t.Helper()
	eventually(t, 3*emulatedLimit, "the guest boots on "+h.Name, func() string {
		if len(w.reports("found", h)) >= n || len(w.reports("failed", h)) > 0 {
			return ""
		}
		return "its console ends with:\n" + w.consoleEnd(h)
	})
}

// awaitWrites waits until the guest has acknowledged ten more writes on h. It fails if the guest has ever seen an error.
func (w linuxWriter) awaitWrites(t *testing.T, h *Host) {
	t.Helper()
	before := len(w.reports("wrote", h))
	failed := func() bool { return len(w.reports("failed", h)) > 0 }
	w.until(t, "the guest writes on "+h.Name, func() bool { return failed() || len(w.reports("wrote", h)) >= before+10 })
	if failed() {
		t.Fatalf("the guest cannot write on %s; its console ends with:\n%s", h.Name, w.consoleEnd(h))
	}
}

// stored returns how many writes the LUN has without a gap, after a replay of the journal. The hosts are off.
func (w linuxWriter) stored(t *testing.T) (n int) {
	t.Helper()
	lun, err := os.ReadFile(w.lun)
	must(t, err)
	partition := filepath.Join(t.TempDir(), "partition")
	must(t, os.WriteFile(partition, lun[partitionOffset:], 0o600))
	w.command(t, "e2fsck", "-p", "-E", "journal_only", partition)
	w.command(t, "e2fsck", "-fn", partition)
	for line := range strings.Lines(w.command(t, "debugfs", "-R", "cat /writes", partition)) {
		if line != fmt.Sprintln(n+1) {
			break
		}
		n++
	}
	return n
}
