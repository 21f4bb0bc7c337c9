// Package qemuproc finds out which guest a process runs and which files it has open, without asking libvirtd.
//
// libvirt's guests are recognized by their PID files and by the monitor option on their command lines, whatever
// the emulator is called. QEMU's usual names only add the guests that were started without libvirt.
package qemuproc

import (
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"fangnetz/internal/sys/ssh"
)

const (
	// statusDir has the files NAME.xml and NAME.pid for each guest. The PID files of libvirt's driver and
	// helpers have no XML file.
	statusDir = "/run/libvirt/qemu"
	// names matches QEMU's programs, and the short name that set_process_name in qemu.conf gives them.
	names = `qemu-system-.*|qemu-kvm.*|kvm|qemu:.*`
	// exiting and kernelThread are PF_EXITING and PF_KTHREAD in the flags of proc_pid_stat(5).
	exiting      = 0x00000004
	kernelThread = 0x00200000
)

var usualName = regexp.MustCompile(`^(` + names + `)$`)

// Guests identifies the QEMU processes of a host at one moment.
type Guests struct {
	root  string
	byPID map[int]string
}

// Scan reads libvirt's PID files below root, which is "/" or empty except in tests. It reads from no disk.
func Scan(root string) Guests {
	g := Guests{root, map[int]string{}}
	entries, _ := os.ReadDir(root + statusDir) // libvirt may not have run yet
	for _, e := range entries {
		if name, ok := strings.CutSuffix(e.Name(), ".xml"); ok {
			g.byPID[PID(root, name)] = name
		}
	}
	return g
}

// Names returns the guests whose PID files are locked.
func (g Guests) Names() (names []string) {
	for pid, name := range g.byPID {
		if pid != 0 {
			names = append(names, name)
		}
	}
	return names
}

// lockHolder returns the process that has locked a PID file, or 0. QEMU holds that lock until it exits. The number
// in a stale file may belong to an unrelated process, which must not be killed.
func lockHolder(path string) (pid int, locked bool) {
	f, err := os.Open(path)
	if err != nil {
		return 0, false
	}
	defer f.Close()
	return holderOf(f)
}

func holderOf(f *os.File) (pid int, locked bool) {
	lock := unix.Flock_t{Type: unix.F_WRLCK}
	if unix.FcntlFlock(f.Fd(), unix.F_OFD_GETLK, &lock) != nil || lock.Type == unix.F_UNLCK {
		return 0, false
	}
	return int(lock.Pid), true
}

// Identify reports whether a process is a QEMU, and returns the name of its guest if that is known. cmdline is the
// content of /proc/PID/cmdline. It may be nil, because reading that file blocks while a process is stuck.
func (g Guests) Identify(pid int, cmdline []byte) (name string, isQEMU bool) {
	if name, ok := g.byPID[pid]; ok {
		return name, true
	}
	if len(cmdline) > 0 {
		return guest(cmdline)
	}
	dir := fmt.Sprintf("%s/proc/%d/", g.root, pid)
	comm, _ := os.ReadFile(dir + "comm") // the process may have exited
	return "", usualName.MatchString(strings.TrimSuffix(string(comm), "\n")) && !isKernelThread(dir)
}

// isKernelThread tells the kernel's workers from a QEMU of the same name. Neither need have a command line.
func isKernelThread(dir string) bool { return processFlags(dir)&kernelThread != 0 }

func processFlags(dir string) uint64 {
	stat, _ := os.ReadFile(dir + "stat")
	fields := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')')+1:]))
	if len(fields) < 7 {
		return 0
	}
	flags, _ := strconv.ParseUint(fields[6], 10, 64)
	return flags
}

// ShellTest returns a shell command that succeeds if a guest may run on the host, whichever release of Fangnetz it
// has. A shell cannot test a lock, so the command accepts any process that a guest's PID file names.
func ShellTest(root string) string {
	return fmt.Sprintf("sh -c %s sh %s", ssh.Quote(`for f in "$1"`+statusDir+`/*.xml "$1"`+statusDir+`/.*.xml; do `+
		`pid=$(cat "${f%.xml}.pid" 2>/dev/null) && test -e "$1/proc/$pid/comm" && exit; done; `+
		`grep -qsxE "`+names+`" "$1"/proc/[0-9]*/comm`), ssh.Quote(root))
}
