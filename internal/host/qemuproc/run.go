package qemuproc

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// Run is what a host has of a guest that it runs (I35): a QEMU, or an unanswered start.
type Run struct {
	PIDs     []int // all QEMU processes with the guest's name, sorted
	QEMU     int   // the one that the host's libvirtd has started, or 0
	Starting bool  // libvirtd has not answered a start
}

func pidFile(root, name string) string { return filepath.Join(root, statusDir, name+".pid") }

// PID returns the process that has locked the PID file of a guest, or 0. It may not have become QEMU yet.
func PID(root, name string) int {
	if name == "driver" { // libvirtd itself locks that file
		return 0
	}
	pid, _ := lockHolder(pidFile(root, name))
	return max(pid, 0)
}

// Holders returns the result of PID for those of the named guests that have one.
func Holders(names []string) map[string]int {
	holders := map[string]int{}
	for _, name := range mayHaveFiles(statusDir, ".pid", names) {
		if pid := PID("", name); pid != 0 {
			holders[name] = pid
		}
	}
	return holders
}

// mayHaveFiles leaves out names without a file in a directory. That saves a system call for each VM of the cluster.
func mayHaveFiles(dir, suffix string, names []string) (found []string) {
	if len(names) <= 1 {
		return names
	}
	entries, _ := os.ReadDir(dir) // it exists only after the first start
	for _, e := range entries {
		if name, ok := strings.CutSuffix(e.Name(), suffix); ok && slices.Contains(names, name) {
			found = append(found, name)
		}
	}
	return found
}

// HadPIDFile reports whether libvirtd has given a process the PID file of a guest. Another attempt to start that guest
// deletes the file.
func HadPIDFile(pid int, name string) bool {
	return slices.ContainsFunc(descriptors(pid), func(d descriptor) bool { return d.names(pidFile("", name)) && d.writable() })
}

var pendingSignals = regexp.MustCompile(`(?m)^S(?:ig|hd)Pnd:\s+(\w+)`)

// Exiting reports whether a process executes no more code of its own. Its last writes may not have ended.
func Exiting(pid int) bool {
	dir := fmt.Sprintf("/proc/%d/", pid)
	status, err := os.ReadFile(dir + "status")
	for _, match := range pendingSignals.FindAllSubmatch(status, -1) {
		if mask, _ := strconv.ParseUint(string(match[1]), 16, 64); mask&(1<<(unix.SIGKILL-1)) != 0 {
			return true
		}
	}
	return err != nil || processFlags(dir)&exiting != 0
}

// MonitorSocket returns the path on which a QEMU listens for libvirtd, or "".
func MonitorSocket(pid int) string {
	own := descriptors(pid)
	table, _ := os.ReadFile("/proc/net/unix")
	for line := range strings.Lines(string(table)) {
		columns, path, _ := strings.Cut(strings.TrimSpace(line), " /")
		socket := "socket:[" + columns[strings.LastIndexByte(columns, ' ')+1:] + "]"
		if strings.HasSuffix(path, "/monitor.sock") && slices.ContainsFunc(own, func(d descriptor) bool { return d.target == socket }) {
			return "/" + path
		}
	}
	return ""
}

// descriptor is a file descriptor of another process.
type descriptor struct {
	pid, number int
	target      string // as that process's mount namespace names it
}

// descriptors lists what a process has open. It does not access any of those files.
func descriptors(pid int) (all []descriptor) {
	entries, _ := os.ReadDir(fmt.Sprintf("/proc/%d/fd", pid)) // the process may have exited
	for _, e := range entries {
		d := descriptor{pid: pid}
		d.number, _ = strconv.Atoi(e.Name())
		d.target, _ = os.Readlink(d.link())
		all = append(all, d)
	}
	return all
}

func (d descriptor) link() string { return fmt.Sprintf("/proc/%d/fd/%d", d.pid, d.number) }

// names reports whether the file has a path, or had it when it was deleted.
func (d descriptor) names(path string) bool {
	return d.target == path || d.target == path+" (deleted)"
}

func (d descriptor) writable() bool {
	info, err := os.Lstat(d.link())
	return err == nil && info.Mode()&0o200 != 0
}
