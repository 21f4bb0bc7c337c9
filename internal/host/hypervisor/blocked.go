package hypervisor

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// blockedThread identifies one sleep of a QEMU thread in a disk request.
type blockedThread struct {
	id       string
	switches string // the count of voluntary context switches, which grows whenever the thread sleeps anew
}

// wokenOnce returns the thread's next sleep. Linux wakes a thread that waits for a block device after half of
// hung_task_timeout_secs, which is each minute, although its request has not completed.
func (t blockedThread) wokenOnce() blockedThread {
	n, _ := strconv.Atoi(t.switches)
	return blockedThread{t.id, strconv.Itoa(n + 1)}
}

// diskCalls are the system calls that QEMU uses only for disks.
var diskCalls = []int{unix.SYS_PREAD64, unix.SYS_PWRITE64, unix.SYS_PREADV, unix.SYS_PWRITEV, unix.SYS_PREADV2, unix.SYS_PWRITEV2,
	unix.SYS_FDATASYNC, unix.SYS_FSYNC, unix.SYS_FALLOCATE, unix.SYS_IO_SUBMIT}

// blockedThreads returns the threads of a VM's QEMU that wait for storage. It asks neither libvirtd nor QEMU, because
// both may be blocked too.
func (c *conn) blockedThreads(name string) []blockedThread {
	if c.pidDir == "" {
		return nil
	}
	text, _ := os.ReadFile(filepath.Join(c.pidDir, name+".pid"))
	pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil {
		return nil
	}
	return blockedThreadsIn(fmt.Sprintf("/proc/%d/task", pid))
}

func blockedThreadsIn(tasks string) (blocked []blockedThread) {
	threads, _ := os.ReadDir(tasks) // the process may have exited
	for _, t := range threads {
		dir := filepath.Join(tasks, t.Name())
		status, _ := os.ReadFile(dir + "/status")
		field := func(key string) string {
			_, rest, _ := strings.Cut(string(status), "\n"+key+":\t")
			value, _, _ := strings.Cut(rest, "\n")
			return value
		}
		// FUSE lets a thread sleep interruptibly, like an idle one.
		if state := field("State"); strings.HasPrefix(state, "D") || strings.HasPrefix(state, "S") && inDiskCall(dir) {
			blocked = append(blocked, blockedThread{t.Name(), field("voluntary_ctxt_switches")})
		}
	}
	return blocked
}

func inDiskCall(thread string) bool {
	text, _ := os.ReadFile(thread + "/syscall")
	first, _, _ := strings.Cut(string(text), " ")
	number, err := strconv.Atoi(first)
	return err == nil && slices.Contains(diskCalls, number)
}
