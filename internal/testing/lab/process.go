package lab

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// Process describes a process of a host, as the rack sees it.
type Process struct {
	Name    string // truncated to 15 bytes
	Command string // NUL-terminated arguments; empty for a zombie

	pid int // PID in the rack's namespace
}

// Named matches processes by name, such as cmand, corosync or libvirtd.
func Named(name string) func(Process) bool {
	return func(p Process) bool { return p.Name == name && p.Command != "" }
}

// QEMU matches the guest's QEMU process.
func QEMU(guest string) func(Process) bool {
	return func(p Process) bool { return strings.Contains(p.Command, "\x00guest="+guest+",") }
}

// Processes returns the host's matching processes, or none if the host is off.
func (h *Host) Processes(match func(Process) bool) []Process {
	space := func(pid string) string {
		s, _ := os.Readlink(filepath.Join("/proc", pid, "ns/pid"))
		return s
	}
	host := space(fmt.Sprint(h.pid()))
	if host == "" {
		return nil
	}
	var found []Process
	all, _ := filepath.Glob("/proc/[0-9]*")
	for _, dir := range all {
		if space(filepath.Base(dir)) != host {
			continue
		}
		name, err := os.ReadFile(filepath.Join(dir, "comm"))
		command, err2 := os.ReadFile(filepath.Join(dir, "cmdline"))
		pid, err3 := strconv.Atoi(filepath.Base(dir))
		if err != nil || err2 != nil || err3 != nil {
			continue // the process has just exited
		}
		if p := (Process{strings.TrimSuffix(string(name), "\n"), string(command), pid}); match(p) {
			found = append(found, p)
		}
	}
	return found
}

// Signal sends a signal to the host's matching processes and returns their number. After
// SIGKILL it waits until they have released their resources, as a restart of the daemon does.
// The signal is sent at once, whereas pkill(1) on the host would take time to start.
func (h *Host) Signal(sig syscall.Signal, match func(Process) bool) int {
	found := h.Processes(match)
	for _, p := range found {
		_ = syscall.Kill(p.pid, sig) // the process may have exited
	}
	for deadline := time.Now().Add(10 * time.Second); sig == syscall.SIGKILL && time.Now().Before(deadline); {
		if !slices.ContainsFunc(found, Process.lives) {
			break
		}
		time.Sleep(time.Millisecond)
	}
	return len(found)
}

// lives reports whether the process has a thread that is not a zombie. Such a thread may hold
// files open long after the memory is released.
func (p Process) lives() bool {
	dir := filepath.Join("/proc", strconv.Itoa(p.pid))
	threads, _ := os.ReadDir(filepath.Join(dir, "task"))
	stat, err := os.ReadFile(filepath.Join(dir, "stat")) // pid (name) state ...
	_, state, _ := strings.Cut(string(stat), ") ")
	return err == nil && (len(threads) > 1 || !strings.HasPrefix(state, "Z"))
}
