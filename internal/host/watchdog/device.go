package watchdog

import (
	"fmt"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// device is an armed watchdog device (watchdog(4)). A goroutine of its own
// pets it every third of its time-out: a driver may make a write wait.
type device struct {
	path    string
	asked   time.Duration // its time-out as it was asked for
	timeout time.Duration // as the driver took it
	fd      int
	until   atomic.Int64  // pet it until then, in monotonic time
	stop    chan struct{} // closed: pet it no more
	stopped chan struct{} // closed when that is so
}

// arm opens the device; that starts it. timeout is rounded up to seconds where
// the driver counts in them, and what the driver made of it is kept. What
// knows no ioctl, but takes writes, is taken to count as asked.
func arm(path string, timeout time.Duration, warn func(string, ...any)) (*device, error) {
	fd, err := unix.Open(path, unix.O_WRONLY|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, fmt.Errorf("cannot open %s: %v", path, err)
	}
	d := &device{path: path, fd: fd, asked: timeout, timeout: timeout, stop: make(chan struct{}), stopped: make(chan struct{})}
	seconds := max(1, (timeout+time.Second-1)/time.Second)
	// a driver may refuse to change it, or round it; the question tells what counts
	serr := unix.IoctlSetPointerInt(fd, unix.WDIOC_SETTIMEOUT, int(seconds))
	got, err := unix.IoctlGetUint32(fd, unix.WDIOC_GETTIMEOUT)
	switch {
	case err == nil && got > 0:
		d.timeout = time.Duration(got) * time.Second
	case serr == nil:
		d.timeout = seconds * time.Second
	}
	d.allow()
	go d.pet(warn)
	return d, nil
}

// allow lets the device be petted for another half of its time-out, so that it
// is not petted for long when the loop hangs.
func (d *device) allow() { d.until.Store(int64(monotonic() + d.timeout/2)) }

// forbid ends the petting for now.
func (d *device) forbid() { d.until.Store(0) }

func (d *device) pet(warn func(string, ...any)) {
	defer close(d.stopped)
	ticker := time.NewTicker(d.timeout / 3)
	defer ticker.Stop()
	failed := false
	for {
		if int64(monotonic()) < d.until.Load() {
			if _, err := unix.Write(d.fd, []byte{0}); err != nil && !failed {
				warn("cannot send a keepalive to the watchdog device", "device", d.path, "err", err)
				failed = true
			}
		}
		select {
		case <-ticker.C:
		case <-d.stop:
			return
		}
	}
}

// disarm closes the device so that it counts no more, where its driver was not
// configured never to stop (nowayout).
func (d *device) disarm() error {
	close(d.stop)
	<-d.stopped
	_, err := unix.Write(d.fd, []byte("V"))
	if cerr := unix.Close(d.fd); err == nil {
		err = cerr
	}
	if err != nil {
		return fmt.Errorf("cannot disarm %s: %v", d.path, err)
	}
	return nil
}
