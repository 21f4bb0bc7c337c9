package lab

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// SharedDir is a directory for disk images that all hosts share. libvirt sees it as a local
// file system.
const SharedDir = "/srv/images"

const sharedImages = rackDir + "/images"

// runHost is process 1 of a host. It builds the host's file tree under dir, makes it the root,
// and reports that on standard output. Then it only reaps orphans. Killing it simulates a
// power cut, because the kernel then kills every process of the host.
func runHost(dir, logs string) error {
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
		return fmt.Errorf("cannot keep mounts private: %v", err)
	}
	root := filepath.Join(dir, "root")
	if err := mountTree(dir, root, logs); err != nil {
		return err
	}
	if err := enterTree(root); err != nil {
		return err
	}
	name, err := os.ReadFile("/etc/hostname")
	if err != nil {
		return err
	}
	if err := unix.Sethostname(name[:len(name)-1]); err != nil {
		return fmt.Errorf("cannot set the host name: %v", err)
	}
	if _, err := os.Stdout.WriteString("up\n"); err != nil {
		return err
	}
	return reap()
}

// mountTree overlays the host's disk, dir/upper, on the test machine's root. Every program
// thus has its usual path, and every change is private. Directories that a boot empties get a
// fresh tmpfs. /dev has no kvm, so guests always run on TCG unless a test adds the device.
func mountTree(dir, root, logs string) error {
	layers := fmt.Sprintf("lowerdir=%s:/,upperdir=%s/upper,workdir=%s/work", filepath.Join(rackDir, "bin"), dir, dir)
	const inert = unix.MS_NOSUID | unix.MS_NODEV | unix.MS_NOEXEC
	for _, m := range []mount{
		{"overlay", "", "overlay", 0, layers},
		{"proc", "proc", "proc", inert, ""},
		{"sysfs", "sys", "sysfs", inert | unix.MS_RDONLY, ""},
		{"tmpfs", "run", "tmpfs", unix.MS_NOSUID | unix.MS_NODEV, "mode=755"},
		{"tmpfs", "tmp", "tmpfs", unix.MS_NOSUID | unix.MS_NODEV, "mode=1777"},
		{"tmpfs", "dev", "tmpfs", unix.MS_NOSUID, "mode=755"},
		{"devpts", "dev/pts", "devpts", unix.MS_NOSUID | unix.MS_NOEXEC, "newinstance,ptmxmode=0666,mode=0620,gid=5"},
		{"tmpfs", "dev/shm", "tmpfs", unix.MS_NOSUID | unix.MS_NODEV, "mode=1777"},
		{logs, "var/log", "", unix.MS_BIND, ""},
		{sharedImages, SharedDir, "", unix.MS_BIND, ""},
		{capabilities, "var/cache/libvirt", "", unix.MS_BIND, ""},
	} {
		m.target = filepath.Join(root, m.target)
		if err := os.MkdirAll(m.target, 0o755); err != nil {
			return err
		}
		if err := m.do(); err != nil {
			return err
		}
	}
	if err := os.MkdirAll(filepath.Join(root, "run/lock"), 0o1777); err != nil {
		return err
	}
	if err := hideHypervisor(dir, root); err != nil {
		return err
	}
	return makeDevices(filepath.Join(root, "dev"))
}

// hideHypervisor makes the host a physical server, whatever the test machine is.
func hideHypervisor(dir, root string) error {
	cpus, err := os.ReadFile("/proc/cpuinfo")
	if err != nil {
		return err
	}
	physical := filepath.Join(dir, "cpuinfo")
	if err := os.WriteFile(physical, bytes.ReplaceAll(cpus, []byte(" hypervisor"), nil), 0o444); err != nil {
		return err
	}
	return mount{physical, filepath.Join(root, "proc/cpuinfo"), "", unix.MS_BIND, ""}.do()
}

func makeDevices(dev string) error {
	if err := os.Mkdir(filepath.Join(dev, "net"), 0o755); err != nil {
		return err
	}
	for name, number := range map[string][2]uint32{
		"null": {1, 3}, "zero": {1, 5}, "full": {1, 7}, "random": {1, 8}, "urandom": {1, 9},
		"tty": {5, 0}, "net/tun": {10, 200},
	} {
		path := filepath.Join(dev, name)
		if err := unix.Mknod(path, unix.S_IFCHR, int(unix.Mkdev(number[0], number[1]))); err != nil {
			return fmt.Errorf("cannot make device %s: %v", path, err)
		}
		if err := os.Chmod(path, 0o666); err != nil { // override the umask
			return err
		}
	}
	for name, target := range map[string]string{
		"ptmx": "pts/ptmx", "fd": "/proc/self/fd", "stdin": "/proc/self/fd/0", "stdout": "/proc/self/fd/1", "stderr": "/proc/self/fd/2",
	} {
		if err := os.Symlink(target, filepath.Join(dev, name)); err != nil {
			return err
		}
	}
	return nil
}

// enterTree makes root the root directory and detaches all earlier mounts.
func enterTree(root string) error {
	if err := os.Chdir(root); err != nil {
		return err
	}
	if err := unix.PivotRoot(".", "."); err != nil {
		return fmt.Errorf("cannot change root to %s: %v", root, err)
	}
	if err := unix.Unmount(".", unix.MNT_DETACH); err != nil {
		return fmt.Errorf("cannot leave the old root: %v", err)
	}
	return os.Chdir("/")
}

// reap reaps the host's orphaned processes in an endless loop.
func reap() error {
	children := make(chan os.Signal, 1)
	signal.Notify(children, unix.SIGCHLD)
	for {
		_, err := unix.Wait4(-1, nil, 0, nil)
		if errors.Is(err, unix.ECHILD) {
			<-children
		}
	}
}
