package watchdog

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"fangnetz/internal/host/qemuproc"
)

// Processes finds the QEMU processes in this PID namespace without using libvirt. The zero value is ready
// to use, and it is safe for concurrent use.
//
// Processes holds a pidfd for each QEMU, from the scan that first finds the QEMU until the QEMU's last thread
// has exited. A reused PID is therefore never mistaken for the QEMU. A VM also stays known if the QEMU's
// command line becomes unreadable because the process's memory map is locked, as can happen in
// uninterruptible sleep (state D).
type Processes struct {
	Starts qemuproc.Starts
	// Rescan is the least time between two searches of all processes. libvirt's PID files are always read.
	Rescan time.Duration

	mu      sync.Mutex
	scanned time.Time           // the latest search that has identified every process
	known   map[int]*qemu       // by pid
	pending map[int]chan []byte // by pid: command lines that are being read
	read    func(pid int) ([]byte, error)
	kill    func(q *qemu) error
	ignore  func(pid int) bool // lets tests hide the processes of other tests
}

// qemu is a QEMU process that has not exited.
type qemu struct {
	pid      int
	name     string // guest name
	fd       int    // pidfd
	libvirts bool   // the host's libvirtd has started it
	logged   bool   // the kill has been logged
}

// readTime is the timeout for reading one command line.
const readTime = 100 * time.Millisecond

// maxCmdline limits how much of a command line is read, in bytes.
const maxCmdline = 1 << 20

// Runs returns those of the named VMs that this host runs (I35). An error means that the result may be incomplete. Runs
// returns within seconds even if processes hang.
func (p *Processes) Runs(names []string) (map[string]qemuproc.Run, error) {
	runs, _, err := p.runs(names)
	return runs, err
}

// runs also returns the handles that are needed to kill the processes.
func (p *Processes) runs(names []string) (map[string]qemuproc.Run, []*qemu, error) {
	runs := p.Starts.Among(names) // first, because a start is answered after its process has appeared
	found, err := p.find(names)
	for _, q := range found {
		run := runs[q.name]
		run.PIDs = append(run.PIDs, q.pid)
		if q.libvirts {
			run.QEMU = q.pid
		}
		runs[q.name] = run
	}
	return runs, found, err
}

// Running returns the sorted pids in the result of Runs. An unanswered start is an error, because it has none yet.
func (p *Processes) Running(names []string) (pids []int, _ error) {
	runs, err := p.Runs(names)
	for name, run := range runs {
		pids = append(pids, run.PIDs...)
		if run.Starting {
			err = errors.Join(err, fmt.Errorf("libvirtd has not answered the start of %s", name))
		}
	}
	slices.Sort(pids)
	return pids, err
}

// Kill kills the QEMU processes of the named VMs, and returns their pids.
func (p *Processes) Kill(names []string) ([]int, error) {
	found, err := p.find(names)
	var pids []int
	for _, q := range found {
		if kerr := p.end(q); kerr != nil {
			err = errors.Join(err, kerr)
			continue
		}
		pids = append(pids, q.pid)
	}
	return pids, err
}

// find returns the QEMU processes of the named VMs, sorted by pid.
func (p *Processes) find(names []string) ([]*qemu, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.known == nil {
		p.known, p.pending = map[int]*qemu{}, map[int]chan []byte{}
	}
	searches := time.Since(p.scanned) >= p.Rescan
	for pid, q := range p.known {
		if (searches || slices.Contains(names, q.name)) && ended(q.fd) {
			p.forget(pid)
		}
	}
	for name, pid := range qemuproc.Holders(names) {
		p.adoptHolder(name, pid)
	}
	var err error
	if searches {
		err = p.search()
	}
	var found []*qemu
	for _, q := range p.known {
		if slices.Contains(names, q.name) {
			found = append(found, q)
		}
	}
	slices.SortFunc(found, func(a, b *qemu) int { return a.pid - b.pid })
	return found, err
}

func (p *Processes) forget(pid int) {
	if q := p.known[pid]; q != nil {
		unix.Close(q.fd)
		delete(p.known, pid)
	}
}

// adoptHolder adds the process that locks the PID file of a VM to p.known.
func (p *Processes) adoptHolder(name string, pid int) {
	if q := p.known[pid]; q != nil && q.name == name {
		return
	}
	fd, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		return // it has exited
	}
	if reused := qemuproc.PID("", name) != pid; reused {
		unix.Close(fd)
		return
	}
	p.forget(pid)
	p.known[pid] = &qemu{pid: pid, name: name, fd: fd, libvirts: true}
}

// search adds all QEMU processes to p.known.
func (p *Processes) search() error {
	pids, err := listed()
	if err != nil {
		return err
	}
	if p.ignore != nil {
		pids = slices.DeleteFunc(pids, p.ignore)
	}
	for pid := range p.pending {
		if !slices.Contains(pids, pid) {
			delete(p.pending, pid)
		}
	}
	var unknown []error
	guests := qemuproc.Scan("/")
	for _, pid := range pids {
		if p.known[pid] != nil {
			continue
		}
		if err := p.identify(guests, pid); err != nil {
			unknown = append(unknown, err)
		}
	}
	if len(unknown) == 0 {
		p.scanned = time.Now()
	}
	return errors.Join(unknown...)
}

// listed returns the pids in /proc. It fails if /proc belongs to another PID namespace.
func listed() ([]int, error) {
	self, err := os.Readlink("/proc/self")
	if err != nil {
		return nil, fmt.Errorf("cannot list processes: %v", err)
	}
	if self != strconv.Itoa(os.Getpid()) {
		return nil, errors.New("cannot list processes: /proc belongs to another PID namespace")
	}
	dir, err := os.Open("/proc")
	if err != nil {
		return nil, fmt.Errorf("cannot list processes: %v", err)
	}
	defer dir.Close()
	entries, err := dir.Readdirnames(-1)
	if err != nil {
		return nil, fmt.Errorf("cannot list processes: %v", err)
	}
	var pids []int
	for _, e := range entries {
		if pid, err := strconv.Atoi(e); err == nil {
			pids = append(pids, pid)
		}
	}
	return pids, nil
}

// identify adds the process to p.known if it is a QEMU in this PID namespace. An error means that the
// process may be a QEMU but could not be identified.
func (p *Processes) identify(guests qemuproc.Guests, pid int) error {
	fd, err := unix.PidfdOpen(pid, 0) // the pidfd is opened first, to detect a reuse of the PID
	// EINVAL means that the process has exited, but its PID still names a process group or session.
	if err == unix.ESRCH || err == unix.EINVAL {
		return nil
	}
	if err != nil {
		return fmt.Errorf("cannot identify process %d: %v", pid, err)
	}
	cmdline := p.cmdline(pid)
	name, isQEMU := guests.Identify(pid, cmdline)
	if !isQEMU || ended(fd) || !here(pid) {
		unix.Close(fd)
		return nil
	}
	if name == "" && len(cmdline) == 0 {
		unix.Close(fd)
		return fmt.Errorf("cannot identify the VM of process %d", pid)
	}
	p.known[pid] = &qemu{pid: pid, name: name, fd: fd, libvirts: qemuproc.HadPIDFile(pid, name)}
	return nil
}

// cmdline reads a process's command line. It returns nil if the read takes too long, which happens while
// the kernel waits for the lock on the process's memory map. The read then continues in the background,
// and a later call returns its result.
func (p *Processes) cmdline(pid int) []byte {
	ch := p.pending[pid]
	wait := time.Duration(0)
	if ch == nil {
		ch, wait = make(chan []byte, 1), readTime
		p.pending[pid] = ch
		read := p.read
		if read == nil {
			read = readCmdline
		}
		go func() {
			data, _ := read(pid) // the error is ignored: an exited process has no command line
			ch <- data
		}()
	}
	select {
	case data := <-ch:
		delete(p.pending, pid)
		return data
	default:
	}
	timer := time.NewTimer(wait)
	defer timer.Stop()
	select {
	case data := <-ch:
		delete(p.pending, pid)
		return data
	case <-timer.C:
		return nil
	}
}

func readCmdline(pid int) ([]byte, error) {
	f, err := os.Open(fmt.Sprintf("/proc/%d/cmdline", pid))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	var b bytes.Buffer
	buf := make([]byte, 64<<10)
	for b.Len() < maxCmdline {
		n, err := f.Read(buf)
		b.Write(buf[:n])
		if err != nil || n == 0 {
			break
		}
	}
	return b.Bytes(), nil
}

// here reports whether the process is in this PID namespace. Processes in containers are visible but do
// not belong to this cluster. A process without a namespace has exited.
func here(pid int) bool {
	ours, err := os.Readlink("/proc/self/ns/pid")
	its, err2 := os.Readlink(fmt.Sprintf("/proc/%d/ns/pid", pid))
	if errors.Is(err2, fs.ErrNotExist) || err2 != nil && errors.Is(err2, unix.ESRCH) {
		return false
	}
	return err != nil || err2 != nil || ours == its
}

// ended reports whether all threads of the process behind the pidfd have exited.
func ended(pidfd int) bool {
	fds := []unix.PollFd{{Fd: int32(pidfd), Events: unix.POLLIN}}
	for {
		n, err := unix.Poll(fds, 0)
		if err != unix.EINTR {
			return err == nil && n > 0
		}
	}
}

// end kills a process that Processes.find returned. It is not an error if the process has already exited.
func (p *Processes) end(q *qemu) error {
	p.mu.Lock() // the lock keeps Processes.find from closing the pidfd
	defer p.mu.Unlock()
	if p.known[q.pid] != q {
		return nil
	}
	if p.kill != nil {
		return p.kill(q)
	}
	if err := unix.PidfdSendSignal(q.fd, unix.SIGKILL, nil, 0); err != nil && err != unix.ESRCH {
		return err
	}
	return nil
}
