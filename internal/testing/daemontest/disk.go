package daemontest

import (
	"os"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"time"

	"fangnetz/internal/sys/atomicfile"
)

// Disk is a fake of a disk that is slow, full or hangs. Its files are real, and
// not synced.
type Disk struct {
	mu     sync.Mutex
	slow   time.Duration
	full   bool
	hang   chan struct{} // closed when the hang ends; nil: the disk does not hang
	syncs  int
	onLoop int
}

// Slow has each sync take that long.
func (d *Disk) Slow(each time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.slow = each
}

// Fill has no new file be made, or lets them be made again.
func (d *Disk) Fill(full bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.full = full
}

// Hang has everything wait that makes or syncs a file, or ends that.
func (d *Disk) Hang(hang bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case hang && d.hang == nil:
		d.hang = make(chan struct{})
	case !hang && d.hang != nil:
		close(d.hang)
		d.hang = nil
	}
}

// Syncs counts the syncs, and those of them that a daemon's loop waited for.
func (d *Disk) Syncs() (all, onLoop int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.syncs, d.onLoop
}

// Files is the disk as a daemon writes to it.
func (d *Disk) Files() atomicfile.Disk {
	return atomicfile.Disk{
		Create: func(dir, pattern string) (*os.File, error) {
			if _, _, full := d.state(); full {
				return nil, &os.PathError{Op: "open", Path: dir, Err: syscall.ENOSPC}
			}
			return os.CreateTemp(dir, pattern)
		},
		Sync: func(*os.File) error {
			hang, slow, _ := d.state()
			d.mu.Lock()
			d.syncs++
			if loops() {
				d.onLoop++
			}
			d.mu.Unlock()
			if hang != nil {
				<-hang
			}
			time.Sleep(slow)
			return nil
		},
	}
}

func (d *Disk) state() (hang chan struct{}, slow time.Duration, full bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.hang, d.slow, d.full
}

// loops reports whether a daemon's loop calls.
func loops() bool {
	stack := make([]byte, 16<<10)
	return strings.Contains(string(stack[:runtime.Stack(stack, false)]), "daemon.(*Daemon).loop(")
}
