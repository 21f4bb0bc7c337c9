package lab

import (
	"bufio"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// share is a directory that each host mounts through its own faultyFS.
type share struct{ name, dir string }

func allSucceed(t testing.TB, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func newShare(t testing.TB, name string) *share {
	t.Helper()
	s := &share{name, filepath.Join(sharedImages, name)}
	allSucceed(t, os.MkdirAll(s.dir+"/data", 0o755), os.WriteFile(s.dir+"/writes", nil, 0o644))
	return s
}

// mount starts the server of a host. It must be repeated after each boot.
func (s *share) mount(t testing.TB, h *Host) {
	t.Helper()
	s.mountAt(t, h, sharePath(s.name), storageName)
}

// mountAt is mount with a mount point, and the name under which the host knows the server.
func (s *share) mountAt(t testing.TB, h *Host, point, server string) {
	t.Helper()
	run(t, h, "sh", "-c", "mkdir -p "+point+"; [ -e /dev/fuse ] || mknod /dev/fuse c 10 229")
	program, err := os.Open("/proc/self/exe") // the host's /tmp does not have it
	allSucceed(t, err)
	defer program.Close()
	cmd, err := h.command(context.WithoutCancel(t.Context()), []string{"/proc/self/fd/3", h.Name, point, server})
	allSucceed(t, err)
	cmd.Env, cmd.ExtraFiles = append(cmd.Env, shareMark+"="+s.name), []*os.File{program}
	stdout, err := cmd.StdoutPipe()
	allSucceed(t, err, cmd.Start())
	line, _ := bufio.NewReader(stdout).ReadString('\n')
	go cmd.Wait()
	if line != "up\n" {
		t.Fatalf("%s cannot mount %s: %s", h.Name, s.name, line)
	}
}

// shareLocks makes the hosts that mount the share from now on see each other's file locks, as NFS does.
func (s *share) shareLocks(t testing.TB) { allSucceed(t, os.WriteFile(s.dir+"/locks", nil, 0o644)) }

// set changes how the share answers some hosts, and returns the time of the change.
func (s *share) set(t testing.TB, mode storageMode, hosts ...*Host) time.Time {
	t.Helper()
	for _, h := range hosts {
		file := filepath.Join(s.dir, h.Name)
		allSucceed(t, os.WriteFile(file+".new", []byte(mode), 0o644), os.Rename(file+".new", file))
	}
	return time.Now()
}

// writer is a guest of one boot sector that writes a counter to its disk twice a second.
// It ignores the power button.
type writer struct {
	name      string
	share     *share
	source    string // attributes of the disk's <source>; empty: the image file
	devices   string // further XML
	driver    string // attributes of the disk's <driver>; empty: error_policy='stop'
	idles     bool   // after its first write
	powersOff bool   // after its first write
	qcow2     bool
	ballast   bool // half of its memory is random
	mirrored  bool // block jobs copy its disk, and their long writes are not the guest's
}

const writerMagic = "WRITER\n\x00"

// writerSector is the second sector of the disk.
type writerSector struct {
	Magic       [8]byte
	Name        [24]byte
	Boot, Count uint32
	PowerState  uint16 // written to ACPI's PM1 control register
}

// writerCode drives the IDE disk itself, because the BIOS would spin while a request hangs.
const writerCode = "\x31\xc0\x8e\xd8\x8e\xc0\xfb" + // ds = es = 0; sti
	"\xb8\x01\x02\xbb\x00\x80\xb9\x02\x00\xba\x80\x00\xcd\x13" + // int 0x13: read the writerSector to 0x8000
	"\x66\xff\x06\x20\x80" + // Boot++
	"\x66\xff\x06\x24\x80" + // loop: Count++
	"\xba\xf2\x01\xbe\x4c\x7c\x6e\x42\x80\xfa\xf8\x75\xf9" + // send the command to ports 0x1f2 to 0x1f7
	"\xb2\xf0\xbe\x00\x80\xb9\x00\x01\xf3\x6f" + // send the sector to port 0x1f0
	"\xb2\xf7\xf4\xec\x84\xc0\x78\xfa" + // hlt while the disk is busy
	"\xa1\x28\x80\xba\x04\x06\xef" + // send PowerState to port 0x604
	"\xb1\x09\xf4\xe2\xfd\xeb\xce" + // hlt for nine timer ticks; jmp loop
	"\x01\x01\x00\x00\xe0\x30" // the command: write one sector at LBA 1

// idlerCode jumps back to the wait for timer ticks instead of to the next write.
var idlerCode = strings.Replace(writerCode, "\xeb\xce", "\xeb\xf9", 1)

func (w writer) image() string { return filepath.Join(sharePath(w.share.name), w.name+".img") }

// define creates the disk, and defines the guest on a host.
func (w writer) define(t testing.TB, h *Host) {
	t.Helper()
	var s writerSector
	copy(s.Magic[:], writerMagic)
	copy(s.Name[:], w.name)
	if w.powersOff {
		s.PowerState = 1 << 13
	}
	disk := make([]byte, 1<<20)
	copy(disk, writerCode)
	if w.idles {
		copy(disk, idlerCode)
	}
	copy(disk[510:], "\x55\xaa")
	_, err := binary.Encode(disk[512:], binary.LittleEndian, s)
	source := "type='file'><source file='" + w.image() + "'/>"
	if w.source != "" {
		source = "type='volume'><source " + w.source + "/>"
	}
	format, commandLine := "raw", UnalignedRAM(16)
	if w.qcow2 {
		format = "qcow2"
	}
	if w.ballast {
		run(t, h, "sh", "-c", "head -c 8M /dev/urandom >"+SharedDir+"/ballast")
		loader := "<qemu:arg value='-device'/><qemu:arg value='loader,addr=0x400000,force-raw=on,file=" + SharedDir + "/ballast'/>"
		commandLine = strings.Replace(commandLine, "</qemu:commandline>", loader+"</qemu:commandline>", 1)
	}
	definition := fmt.Sprintf(`<domain type='qemu'><name>%s</name><memory unit='MiB'>16</memory>
<os><type arch='x86_64' machine='pc'>hvm</type></os><features><acpi/><tcg><tb-cache unit='MiB'>4</tb-cache></tcg></features>
<devices><controller type='usb' model='none'/><memballoon model='none'/>
<disk %s<driver name='qemu' type='%s' cache='none' %s/><target dev='hda' bus='ide'/></disk>%s</devices>
%s</domain>`, w.name, source, format, cmp.Or(w.driver, "error_policy='stop'"), w.devices, commandLine)
	file := "/root/" + w.name + ".xml"
	allSucceed(t, err, os.WriteFile(filepath.Join(w.share.dir, "data", w.name+".img"), disk, 0o644), h.WriteFile(file, definition, 0o644))
	if w.qcow2 {
		run(t, h, "sh", "-c", fmt.Sprintf("cd %s/%s/data; qemu-img convert -O qcow2 %s.img new && mv new %[3]s.img", SharedDir, w.share.name, w.name))
	}
	run(t, h, "virsh", "define", file)
}

// arrival is a write of a guest that has reached the storage.
type arrival struct {
	host        string
	at          time.Time
	boot, count int
}

func (w writer) arrivals(t testing.TB) (all []arrival) {
	t.Helper()
	log, err := os.ReadFile(w.share.dir + "/writes")
	allSucceed(t, err)
	for line := range strings.Lines(string(log)) {
		if rest, ok := strings.CutPrefix(line, w.name+" "); ok && strings.HasSuffix(rest, "\n") {
			var a arrival
			var nanoseconds, length int64
			_, err := fmt.Sscan(rest, &a.host, &nanoseconds, &a.boot, &a.count, &length)
			allSucceed(t, err)
			a.at = time.Unix(0, nanoseconds)
			if byJob := w.mirrored && length > 4096; !byJob {
				all = append(all, a)
			}
		}
	}
	return all
}

// awaitWrite returns the first write after since that comes from h, or from any host if h is nil.
func (w writer) awaitWrite(t testing.TB, limit time.Duration, since time.Time, h *Host) (first arrival) {
	t.Helper()
	eventually(t, limit, w.name+" writes", func() string {
		time.Sleep(200 * time.Millisecond)
		for _, first = range w.arrivals(t) {
			if first.at.After(since) && (h == nil || first.host == h.Name) {
				return ""
			}
		}
		return fmt.Sprintf("its last write is %+v", first)
	})
	return first
}

// checkHistory fails if the guest ran twice, or started on old data. It returns the number of boots.
func (w writer) checkHistory(t testing.TB) int {
	t.Helper()
	var last arrival
	for _, a := range w.arrivals(t) {
		// QEMU repeats a write that failed partly. From another host, the same write shows a second copy.
		repeated := a.boot == last.boot && a.count == last.count && a.host == last.host
		if next := a.count == last.count+1 && (a.boot == last.boot || a.boot == last.boot+1); !next && !repeated {
			t.Errorf("%s: the write %+v follows %+v", w.name, a, last)
			break
		}
		last = a
	}
	return last.boot
}

// holdLock takes QEMU's image locks in the view of one host, as an NFSv4 server does for a dead client.
func (w writer) holdLock(t testing.TB, h *Host) (release func()) {
	t.Helper()
	expectLockConflicts(t)
	fd, err := unix.Open(h.Path(w.image()), unix.O_RDONLY|unix.O_CLOEXEC, 0)
	allSucceed(t, err)
	for _, at := range []int64{100, 101, 201} {
		allSucceed(t, unix.FcntlFlock(uintptr(fd), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_RDLCK, Start: at, Len: 1}))
	}
	return func() { unix.Close(fd) }
}
