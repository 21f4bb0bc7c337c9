package lab

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// Volume is a disk that all hosts share, under /dev/mapper. Each host has its own loop device
// for it, so their common kernel treats it as separate disks. A file system that two hosts
// mount is thus corrupted, as on real shared storage.
type Volume struct {
	Name string // /dev/mapper/<Name>
	file string
}

var rackID = rand.Text()

// volumeFile returns a path that no concurrent lab uses. The path identifies a loop device, and each host sees the
// devices of all labs.
func volumeFile(name string) string { return filepath.Join(rackDir, rackID+"-"+name+".img") }

// AddVolume adds an empty disk of size bytes to the hosts, which must be off.
func (l *Lab) AddVolume(ctx context.Context, name string, size int64) (*Volume, error) {
	v := &Volume{Name: name, file: volumeFile(name)}
	if err := errors.Join(os.WriteFile(v.file, nil, 0o600), os.Truncate(v.file, size)); err != nil {
		return nil, err
	}
	for _, h := range l.Hosts {
		out, err := exec.CommandContext(ctx, "losetup", "--show", "-f", v.file).CombinedOutput()
		if err != nil {
			return nil, fmt.Errorf("%s: no device for %s: %v: %s", h.Name, name, err, out)
		}
		h.mu.Lock()
		h.volumes = append(h.volumes, attached{v, strings.TrimSpace(string(out))})
		h.mu.Unlock()
	}
	return v, nil
}

// attached is a volume's attachment to one host.
type attached struct {
	*Volume
	device string // loop device of the test machine, such as /dev/loop0
}

func (a attached) number() (uint64, error) {
	var st unix.Stat_t
	if err := unix.Stat(a.device, &st); err != nil {
		return 0, fmt.Errorf("%s: %v", a.device, err)
	}
	return st.Rdev, nil
}

// attach creates the host's volume devices at boot.
func (h *Host) attach() error {
	for _, a := range h.volumes {
		number, err := a.number()
		if err != nil {
			return err
		}
		path := h.Path("/dev/mapper/" + a.Name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			return err
		}
		if err := unix.Mknod(path, unix.S_IFBLK|0o660, int(number)); err != nil {
			return fmt.Errorf("cannot make device %s: %v", path, err)
		}
	}
	return nil
}

// detach releases the host's loop devices.
func (h *Host) detach() error {
	var failed []error
	for _, a := range h.volumes {
		if out, err := exec.Command("losetup", "-d", a.device).CombinedOutput(); err != nil {
			failed = append(failed, fmt.Errorf("%v: %s", err, out))
		}
	}
	h.volumes = nil
	return errors.Join(failed...)
}

// cutVolumes discards the unwritten data of the host's mounted volumes, as a power cut does.
// Killing the host's processes would only unmount them cleanly. The caller must call after
// once the host is dead.
func (h *Host) cutVolumes() (after func() error, err error) {
	var marks []mark
	after = func() error {
		var failed []error
		for _, m := range marks {
			failed = append(failed, m.restore())
		}
		return errors.Join(failed...)
	}
	if h.init == nil || len(h.volumes) == 0 {
		return after, nil
	}
	proc := fmt.Sprintf("/proc/%d/", h.init.Process.Pid)
	mounts, err := os.ReadFile(proc + "mountinfo")
	if err != nil {
		return after, nil // the host has just died
	}
	for _, a := range h.volumes {
		number, err := a.number()
		if err != nil {
			return after, err
		}
		for line := range strings.Lines(string(mounts)) {
			// id parent major:minor root mountpoint ... (proc_pid_mountinfo(5))
			f := strings.Fields(line)
			if f[2] != fmt.Sprintf("%d:%d", unix.Major(number), unix.Minor(number)) {
				continue
			}
			m, err := a.mark()
			if err != nil {
				return after, err
			}
			marks = append(marks, m)
			if err := shutdown(proc + "root" + f[4]); err != nil {
				return after, err
			}
			break
		}
	}
	return after, nil
}

// shutdown stops a file system at once, without another write to its disk or journal
// (EXT4_IOC_SHUTDOWN).
func shutdown(mountpoint string) error {
	dir, err := os.Open(mountpoint)
	if err != nil {
		return err
	}
	defer dir.Close()
	const (
		request      = 0x8004587d // _IOR('X', 125, __u32)
		withoutFlush = 2          // EXT4_GOING_FLAGS_NOLOGFLUSH
	)
	if err := unix.IoctlSetPointerInt(int(dir.Fd()), request, withoutFlush); err != nil {
		return fmt.Errorf("cannot cut off %s: %v", mountpoint, err)
	}
	return nil
}

// mark is a copy of ext4's multiple mount protection (MMP) block, which shows that a host has
// the file system mounted. The kernel outlives the host, and would record a clean unmount
// there.
type mark struct {
	at    attached
	from  int64
	block []byte // nil if the file system has no MMP block
}

func (a attached) mark() (mark, error) {
	m := mark{at: a}
	f, err := os.Open(a.file)
	if err != nil {
		return m, err
	}
	defer f.Close()
	super := make([]byte, 1024) // struct ext4_super_block
	if _, err := f.ReadAt(super, 1024); err != nil {
		return m, err
	}
	size := int64(1024) << binary.LittleEndian.Uint32(super[0x18:])
	number := int64(binary.LittleEndian.Uint64(super[0x168:]))
	if binary.LittleEndian.Uint16(super[0x38:]) != 0xef53 || number == 0 {
		return m, nil
	}
	m.from, m.block = number*size, make([]byte, size)
	_, err = f.ReadAt(m.block, m.from)
	return m, err
}

// restore waits until the kernel has released the file system, and writes the block back.
func (m mark) restore() error {
	for deadline := time.Now().Add(10 * time.Second); ; time.Sleep(5 * time.Millisecond) {
		device, err := os.OpenFile(m.at.device, os.O_RDONLY|unix.O_EXCL, 0) // fails while the device is mounted
		if err == nil {
			device.Close()
			break
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("%s is still mounted: %v", m.at.Name, err)
		}
	}
	if m.block == nil {
		return nil
	}
	f, err := os.OpenFile(m.at.file, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(m.block, m.from)
	return errors.Join(err, f.Close())
}
