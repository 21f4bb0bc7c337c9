package watchdog

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"golang.org/x/sys/unix"
)

// driver is an open watchdog device. The requests are those of the kernel's watchdog-api.rst.
type driver interface {
	support() (identity string, options uint32, err error)
	get(request uint) (int, error)
	set(request uint, value int) error
	write(b byte) error
	close() error
	// parameter returns the value with which a kernel module was loaded, or "" if that is unknown.
	parameter(module, name string) string
}

// openDriver opens a device, which starts the timer of most drivers.
func openDriver(path string) (driver, error) {
	fd, err := unix.Open(path, unix.O_WRONLY|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	var info unix.Stat_t
	if unix.Fstat(fd, &info) == nil && info.Mode&unix.S_IFMT == unix.S_IFIFO {
		return &pipeDriver{kernelDriver: kernelDriver(fd)}, nil
	}
	return kernelDriver(fd), nil
}

// kernelDriver is a file descriptor.
type kernelDriver int

func (fd kernelDriver) support() (string, uint32, error) {
	info, err := unix.IoctlGetWatchdogInfo(int(fd))
	return unix.ByteSliceToString(info.Identity[:]), info.Options, err
}

func (fd kernelDriver) get(request uint) (int, error) {
	value, err := unix.IoctlGetUint32(int(fd), request)
	return int(int32(value)), err
}

func (fd kernelDriver) set(request uint, value int) error {
	return unix.IoctlSetPointerInt(int(fd), request, value)
}

func (fd kernelDriver) write(b byte) error {
	_, err := unix.Write(int(fd), []byte{b})
	return err
}

func (fd kernelDriver) close() error { return unix.Close(int(fd)) }

func (kernelDriver) parameter(module, name string) string {
	size, _ := unix.Klogctl(unix.SYSLOG_ACTION_SIZE_BUFFER, nil)
	log := make([]byte, max(0, size))
	size, _ = unix.Klogctl(unix.SYSLOG_ACTION_READ_ALL, log)
	return moduleParameter("/", log[:max(0, size)], module, name)
}

// moduleParameter reads a parameter from sysfs. softdog has none there, and logs them when it is loaded. Once that
// line has left the kernel's log, only the boot options and modprobe's files remain.
func moduleParameter(root string, kernelLog []byte, module, name string) string {
	read := func(pattern string) (text []byte) {
		files, _ := filepath.Glob(filepath.Join(root, pattern))
		for _, file := range files {
			part, _ := os.ReadFile(file)
			text = append(append(text, part...), '\n')
		}
		return text
	}
	for _, source := range []struct {
		text   []byte
		prefix string
	}{
		{read("sys/module/" + module + "/parameters/" + name), "^"},
		{kernelLog, module + ": initialized.* " + name + "="},
		{read("proc/cmdline"), module + `\.` + name + "="},
		{read("etc/modprobe.d/*.conf"), `(?m)^\s*options\s+` + module + `\b.*\s` + name + "="},
	} {
		if found := regexp.MustCompile(source.prefix+`(\w+)`).FindAllSubmatch(source.text, -1); found != nil {
			return string(found[len(found)-1][1])
		}
	}
	return ""
}

// pipeDriver is a FIFO whose reader resets the host, as the supervisor of a container can. A FIFO has no ioctls, so
// the reader must know the timeout.
type pipeDriver struct {
	kernelDriver
	seconds int
}

func (*pipeDriver) support() (string, uint32, error) { return "FIFO", 0, nil }

func (p *pipeDriver) get(request uint) (int, error) {
	if request != unix.WDIOC_GETTIMEOUT {
		return 0, unix.ENOTTY
	}
	return p.seconds, nil
}

func (p *pipeDriver) set(request uint, value int) error {
	if request != unix.WDIOC_SETTIMEOUT {
		return unix.ENOTTY
	}
	p.seconds = value
	return nil
}

// openError explains why a device cannot be opened. `proc` is the mount point of procfs.
func openError(proc, path string, err error) error {
	if errors.Is(err, unix.EIO) {
		return fmt.Errorf("cannot start %s: %v; the firmware may forbid its reset, see dmesg", path, err)
	}
	var links []string
	if errors.Is(err, unix.EBUSY) {
		links, _ = filepath.Glob(proc + "/[0-9]*/fd/*")
	}
	for _, link := range links {
		// /dev/watchdog and /dev/watchdog0 are one device.
		if target, _ := os.Readlink(link); strings.TrimSuffix(target, "0") != strings.TrimSuffix(path, "0") {
			continue
		}
		process := filepath.Dir(filepath.Dir(link))
		name, _ := os.ReadFile(process + "/comm")
		if string(name) == "systemd\n" {
			return fmt.Errorf("systemd holds %s; set RuntimeWatchdogSec=0, and run systemctl daemon-reexec", path)
		}
		return fmt.Errorf("%s (process %s) holds %s; stop that program", strings.TrimSpace(string(name)), filepath.Base(process), path)
	}
	return fmt.Errorf("cannot open %s: %v", path, err)
}
