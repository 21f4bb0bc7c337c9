package qemuproc

import (
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"golang.org/x/sys/unix"
)

// libvirtd completes a start even if its client has gone, so each start has a mark that other processes can see. The
// caller locks the mark while it waits. A mark without that lock is abandoned, and counts until its libvirtd has exited
// or has said what became of the start.

const markFormat = 1

// daemonPIDFiles are locked by the daemons that start guests.
var daemonPIDFiles = []string{"/run/libvirtd.pid", "/run/virtqemud.pid"}

// Mark describes a start that libvirtd has not answered. Its file is empty if release 0.9 wrote it, or /run was full.
type Mark struct {
	Format    int
	URI       string // of the libvirtd
	Daemons   []int  // the processes that may have the request; empty if unknown
	Abandoned bool   `json:"-"`
}

// Starts has the marks of a host. The zero value stores nothing, and knows only the calls of this process.
type Starts struct {
	RunDir string // cmand's run directory
	root   string // prefix of daemonPIDFiles, for tests

	mu      sync.Mutex
	waiting map[string]int // the calls of this process, by VM
}

func (s *Starts) file(name string) string { return filepath.Join(s.RunDir, "starts", name) }

// Begin marks a start, until `returned` is called with true. `system` says that the URI leads to the host's usual
// daemon. After an error, only this process knows of the start.
func (s *Starts) Begin(name, uri string, system bool) (returned func(answered bool), err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.waiting == nil {
		s.waiting = map[string]int{}
	}
	s.waiting[name]++
	var f *os.File
	if s.RunDir != "" {
		mark := Mark{Format: markFormat, URI: uri}
		if system {
			mark.Daemons = s.daemons()
		}
		f, err = createMark(s.file(name), mark)
	}
	return func(answered bool) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.waiting[name]--
		if s.waiting[name] == 0 {
			delete(s.waiting, name)
		}
		if f != nil {
			if answered {
				removeMark(f)
			}
			f.Close()
		}
	}, err
}

func createMark(path string, mark Mark) (*os.File, error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return nil, err
	}
	os.Remove(path) // a new inode keeps the end of an earlier start from removing this mark
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return nil, err
	}
	_ = json.NewEncoder(f).Encode(mark) // an empty mark counts too
	return f, unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_WRLCK})
}

// removeMark removes an open mark, unless a later one has replaced it.
func removeMark(f *os.File) {
	open, _ := f.Stat()
	if named, err := os.Stat(f.Name()); err == nil && os.SameFile(open, named) {
		os.Remove(f.Name()) // after a failure, Settle tries again
	}
}

func readMark(f *os.File) (mark Mark) {
	_ = json.NewDecoder(io.NewSectionReader(f, 0, 4096)).Decode(&mark) // it may be empty
	_, locked := holderOf(f)
	mark.Abandoned = !locked
	return mark
}

func (s *Starts) daemons() (pids []int) {
	for _, file := range daemonPIDFiles {
		if pid, locked := lockHolder(s.root + file); locked {
			pids = append(pids, pid)
		}
	}
	return pids
}

// outlived reports whether every daemon that could have the request of a mark has exited.
func (s *Starts) outlived(mark Mark) bool {
	now := s.daemons()
	if mark.Format == 0 {
		return len(now) == 0
	}
	return len(mark.Daemons) > 0 && !slices.ContainsFunc(mark.Daemons, func(pid int) bool { return slices.Contains(now, pid) })
}

// Among returns those of the named VMs that libvirtd may still start. It does not block.
func (s *Starts) Among(names []string) map[string]Run {
	runs := map[string]Run{}
	s.mu.Lock()
	defer s.mu.Unlock()
	for name := range s.waiting {
		if slices.Contains(names, name) {
			runs[name] = Run{Starting: true}
		}
	}
	if s.RunDir == "" {
		return runs
	}
	for _, name := range mayHaveFiles(s.file(""), "", names) {
		if s.marked(name) {
			runs[name] = Run{Starting: true}
		}
	}
	return runs
}

func (s *Starts) marked(name string) bool {
	f, err := os.Open(s.file(name))
	if err != nil {
		return false
	}
	defer f.Close()
	if mark := readMark(f); mark.Abandoned && s.outlived(mark) {
		removeMark(f)
		return false
	}
	return true
}

// Settle removes the mark of a VM if `ended`, which may block, finds that its start is over. It leaves a start that this
// process waits for.
func (s *Starts) Settle(name string, ended func(Mark) bool) {
	s.mu.Lock()
	own := s.waiting[name] > 0
	s.mu.Unlock()
	if own || s.RunDir == "" {
		return
	}
	f, err := os.Open(s.file(name))
	if err != nil {
		return
	}
	defer f.Close()
	// A mark that was just created has no lock yet.
	if mark := readMark(f); ended(mark) && readMark(f).Abandoned == mark.Abandoned {
		s.mu.Lock()
		defer s.mu.Unlock()
		removeMark(f)
	}
}
