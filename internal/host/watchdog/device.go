package watchdog

import (
	"fmt"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// device is an armed watchdog device (watchdog(4)). A separate goroutine writes a keepalive to it ("pets"
// it) every third of its timeout, because a driver may block a write.
type device struct {
	path    string
	asked   time.Duration // requested timeout
	timeout time.Duration // timeout that the driver applied
	fd      int
	until   atomic.Int64  // monotonic time after which no keepalive is written
	stop    chan struct{} // closed to stop the pet goroutine
	stopped chan struct{} // closed when the pet goroutine has returned
}

// arm opens the device, which starts its timer. It rounds timeout up to whole seconds and records the
// value that the driver applied. A device that accepts writes but no ioctls is assumed to use the
// requested timeout.
func arm(path string, timeout time.Duration, warn func(string, ...any)) (*device, error) {
	fd, err := unix.Open(path, unix.O_WRONLY|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, fmt.Errorf("cannot open %s: %v", path, err)
	}
	d := &device{path: path, fd: fd, asked: timeout, timeout: timeout, stop: make(chan struct{}), stopped: make(chan struct{})}
	seconds := max(1, (timeout+time.Second-1)/time.Second)
	// A driver may reject or round the new timeout, so read back the effective value.
	serr := unix.IoctlSetPointerInt(fd, unix.WDIOC_SETTIMEOUT, int(seconds))
	got, err := unix.IoctlGetUint32(fd, unix.WDIOC_GETTIMEOUT)
	switch {
	case err == nil && got > 0:
		d.timeout = time.Duration(got) * time.Second
	case serr == nil:
		d.timeout = seconds * time.Second
	}
	d.allow(unlimited)
	go d.pet(warn)
	return d, nil
}

// allow permits keepalives until the given time, but for at most half of the device's timeout. That limit ensures
// that they soon stop if the event loop hangs.
func (d *device) allow(until time.Duration) {
	d.until.Store(int64(min(until, monotonic()+d.timeout/2)))
}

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

// disarm closes the device and stops its timer, unless the driver is configured never to stop (nowayout).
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
