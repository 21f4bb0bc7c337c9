package outdated

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"fangnetz/internal/host/qemuproc"
	"fangnetz/internal/sys/wait"
)

const (
	// readTime is the timeout for one process. Reading its memory map blocks while the process is stuck in the
	// kernel, as on a hung mount.
	readTime = 5 * time.Second
	// readers is the number of processes that are read at once.
	readers = 16
)

// daemons maps the short names (proc_pid_comm(5)) of the processes that outlive cmand to their names in messages.
var daemons = map[string]string{
	"corosync":        "corosync",
	"corosync-qdevic": "corosync-qdevice",
	"cmand-watchdog":  "the watchdog process",
	"qdiskd":          "qdiskd",
	"dlm_controld":    "dlm_controld",
}

// Process is a process that executes code from deleted files.
type Process struct {
	PID   int
	Name  string   // such as "corosync" or "QEMU"
	VM    string   // the name of a QEMU's guest
	Files []string // the deleted programs and libraries, sorted
}

func (p Process) String() string {
	name := p.Name
	if p.VM != "" {
		name = "QEMU of " + p.VM
	}
	return fmt.Sprintf("%s (process %d) runs old code: it maps the deleted %s", name, p.PID, abbreviate(p.Files, 3))
}

// processes returns the daemons and QEMUs that map deleted code. It omits those in containers.
func processes(root string) []Process {
	var candidates []Process
	guests := qemuproc.Scan(root)
	dirs, _ := filepath.Glob(filepath.Join(root, "/proc/[0-9]*")) // Glob fails only if the pattern is malformed
	for _, dir := range dirs {
		pid, err := strconv.Atoi(filepath.Base(dir))
		name := daemons[read(dir, "comm")]
		if _, isQEMU := guests.Identify(pid, nil); isQEMU {
			name = "QEMU"
		}
		if err == nil && name != "" && !inContainer(root, dir) {
			candidates = append(candidates, Process{PID: pid, Name: name})
		}
	}
	found := wait.Map(candidates, readers, func(p Process) Process {
		ctx, cancel := context.WithTimeout(context.Background(), readTime)
		defer cancel()
		inspected, _ := wait.Call(ctx, func(context.Context) (Process, error) { return p.inspect(root, guests), nil })
		return inspected // without files after a timeout
	})
	found = slices.DeleteFunc(found, func(p Process) bool { return len(p.Files) == 0 })
	slices.SortFunc(found, func(a, b Process) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.VM, b.VM), cmp.Compare(a.PID, b.PID))
	})
	return found
}

// inContainer reports whether the process with the given /proc directory is in another PID namespace.
func inContainer(root, dir string) bool {
	ours, _ := os.Readlink(filepath.Join(root, "/proc/self/ns/pid"))
	its, _ := os.Readlink(filepath.Join(dir, "ns/pid"))
	return ours != "" && its != "" && ours != its
}

// inspect returns p with its files and its VM.
func (p Process) inspect(root string, guests qemuproc.Guests) Process {
	dir := filepath.Join(root, "/proc", strconv.Itoa(p.PID))
	if p.Files = deletedCode(read(dir, "maps")); len(p.Files) > 0 {
		p.VM, _ = guests.Identify(p.PID, []byte(read(dir, "cmdline")))
	}
	return p
}

// deletedCode returns the deleted programs and libraries in a memory map (proc_pid_maps(5)). The kernel also marks
// guest memory, shared memory and generated code as deleted, but those are not private executable mappings of a
// file on a disk.
func deletedCode(maps string) []string {
	var files []string
	for line := range strings.Lines(maps) {
		line, deleted := strings.CutSuffix(strings.TrimSuffix(line, "\n"), " (deleted)")
		fields := strings.SplitN(line, " ", 6)
		if !deleted || len(fields) < 6 || fields[1] != "r-xp" {
			continue
		}
		path := strings.TrimLeft(fields[5], " ")
		isMemory := strings.HasPrefix(path, "/memfd:") || strings.HasPrefix(path, "/dev/") || strings.HasPrefix(path, "/SYSV")
		if strings.HasPrefix(path, "/") && !isMemory {
			files = append(files, path)
		}
	}
	slices.Sort(files)
	return slices.Compact(files)
}
