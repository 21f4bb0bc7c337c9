package watchdog

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"fangnetz/internal/model/timing"
)

// device is a running watchdog device. A separate goroutine writes the keepalives ("pets" it), because a driver may
// block a write.
type device struct {
	terms
	driver   driver
	path     string
	identity string
	asked    time.Duration // requested timeout
	until    atomic.Int64  // monotonic time after which no keepalive is written
	withheld time.Duration // nor before this time, for a test; it changes only while no pet goroutine runs
	testedAt time.Duration // when that test began
	stop     chan struct{} // closed to stop the pet goroutine
	stopped  chan struct{} // closed when the pet goroutine has returned
}

// devices opens and closes watchdog devices. It is not safe for concurrent use.
type devices struct {
	open func(path string) (driver, error)
	warn func(text string, args ...any)
	// parked holds the devices that are not in use and cannot be stopped (nowayout), by path. They get keepalives
	// whatever happens.
	parked map[string]*device
}

// arm starts a device, and fails unless its driver confirms that it will reset the host.
func (s *devices) arm(path string, timeout time.Duration) (*device, error) {
	if d := s.parked[path]; d != nil {
		delete(s.parked, path)
		return s.retime(d, timeout)
	}
	opened, err := s.open(path)
	if err != nil {
		return nil, openError("/proc", path, err)
	}
	return s.start(opened, path, timeout)
}

// retime replaces a device with one that has another timeout. The timer keeps running meanwhile.
func (s *devices) retime(d *device, timeout time.Duration) (*device, error) {
	d.endPetting()
	return s.start(d.driver, d.path, timeout)
}

func (s *devices) start(opened driver, path string, timeout time.Duration) (_ *device, err error) {
	d := &device{driver: opened, path: path, asked: timeout}
	if d.identity, err = identify(opened); err == nil {
		if d.terms = negotiate(opened, timeout); d.timeout == 0 {
			err = fmt.Errorf("its driver, %s, does not report its timeout", d.identity)
		} else if err = opened.write(0); err != nil { // ipmi_watchdog starts only now
			err = fmt.Errorf("its driver, %s, refuses a keepalive: %v", d.identity, err)
		}
	}
	if err != nil {
		s.release(d)
		return nil, fmt.Errorf("%s cannot reset this host: %w", path, err)
	}
	d.allow(unlimited)
	d.beginPetting(s.warn)
	return d, nil
}

// disarm stops a device, or parks it.
func (s *devices) disarm(d *device) {
	d.endPetting()
	s.release(d)
}

func (s *devices) release(d *device) {
	// Unlike the magic character, this request reports nowayout.
	if errors.Is(d.driver.set(unix.WDIOC_SETOPTIONS, unix.WDIOS_DISABLECARD), unix.EBUSY) {
		s.warn("the watchdog device cannot be stopped (nowayout); cmand-watchdog keeps feeding it, so do not kill that process", "device", d.path)
		idle := &device{driver: d.driver, path: d.path, terms: prolong(d.driver)}
		idle.until.Store(int64(unlimited))
		idle.beginPetting(s.warn)
		s.parked[d.path] = idle
		return
	}
	var err error
	if d.identity != "" { // any other file is left unchanged
		err = d.driver.write('V')
	}
	if err = errors.Join(err, d.driver.close()); err != nil {
		s.warn("cannot disarm the watchdog device", "device", d.path, "err", err)
	}
}

// allow permits keepalives until the given time, but for at most half of the device's timeout. That limit ensures
// that they soon stop if the event loop hangs.
func (d *device) allow(until time.Duration) {
	d.until.Store(int64(min(until, monotonic()+d.timeout/2)))
}

func (d *device) mayPet() bool { return int64(monotonic()) < d.until.Load() }

func (d *device) beginPetting(warn func(string, ...any)) {
	d.stop, d.stopped = make(chan struct{}), make(chan struct{})
	go d.pet(warn)
}

func (d *device) endPetting() {
	close(d.stop)
	<-d.stopped
}

func (d *device) pet(warn func(string, ...any)) {
	defer close(d.stopped)
	ticker := time.NewTicker(min(d.window()/3, timing.PetPause))
	defer ticker.Stop()
	for failed := false; ; {
		var retry <-chan time.Time
		if !d.mayPet() {
			// After a stall of the host, the event loop is about to permit it. The next tick could be too late.
			retry = time.After(d.window() / 100)
		} else if monotonic() >= d.withheld {
			err := d.keepalive()
			if err != nil && !failed {
				warn("the watchdog device does not work as agreed", "device", d.path, "err", err)
			}
			failed = err != nil
		}
		select {
		case <-ticker.C:
		case <-retry:
		case <-d.stop:
			return
		}
	}
}

// keepalive also restores the terms that the peers rely on. sysfs can change those of ipmi_watchdog at any time.
func (d *device) keepalive() error {
	if err := d.driver.write(0); err != nil {
		return fmt.Errorf("cannot send a keepalive: %w", err)
	}
	if now := readTerms(d.driver); now != d.terms {
		return fmt.Errorf("its timeout changed to %v with a pretimeout of %v, and is now %v", now.timeout, now.pretimeout, negotiate(d.driver, d.timeout).timeout)
	}
	return nil
}
