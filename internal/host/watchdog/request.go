package watchdog

import (
	"errors"
	"io"
	"net"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// conn is one client.
type conn struct {
	net.Conn
	superseded bool // the loop's: another has configured since
}

// converse serves one client until it hangs up, or is wrong; the error says in
// what, and the client has been told.
func (p *process) converse(c *conn) error {
	in := lines(c)
	for {
		var r request
		err := next(in, &r)
		if err == io.EOF || errors.Is(err, net.ErrClosed) || errors.Is(err, unix.ECONNRESET) {
			return nil
		}
		var a *answer
		if err == nil {
			err = r.check()
		}
		if err == nil {
			a, err = p.handle(c, r)
		}
		if err != nil {
			a = &answer{Version: protocol, Error: err.Error(), Superseded: err == errSuperseded}
		}
		if a != nil {
			_ = c.SetWriteDeadline(time.Now().Add(time.Second)) // if that fails the write will
			_ = send(c, *a)                                     // it need not be there any more
		}
		if err != nil {
			return err
		}
		if r.Disarm != nil {
			p.over.Do(func() { close(p.disarmed) })
			return nil
		}
	}
}

// errSuperseded is for a cmand that another one has taken over from.
var errSuperseded = errors.New("another cmand has taken over the watchdog process")

// handle does what a checked request asks for.
func (p *process) handle(c *conn, r request) (*answer, error) {
	switch {
	case r.Disarm != nil:
		return p.disarm(c)
	case r.Configure != nil:
		return p.configure(c, r)
	}
	var err error
	p.ask(func() {
		if p.feeder != c {
			err = errSuperseded
			return
		}
		p.judge.feed(min(r.Feed.At, monotonic()))
	})
	return nil, err
}

// ask has the loop run f, unless it has ended.
func (p *process) ask(f func()) {
	done := make(chan struct{})
	select {
	case p.asks <- func() { defer close(done); f() }:
		<-done
	case <-p.ended:
	}
}

// configure takes c over as the client that feeds, unless a later one has come already: after
// this process stood still, all that a client has tried meanwhile is read at once. Its coming
// is no food, but for the first that does not know of any.
func (p *process) configure(c *conn, r request) (*answer, error) {
	config, latest := *r.Configure, r.Feed
	var err error
	p.ask(func() {
		if r.Said != 0 && r.Said < p.said {
			err = errSuperseded
			return
		}
		p.said = r.Said
		if p.feeder != nil && p.feeder != c {
			p.feeder.superseded = true
		}
		switch {
		case latest != nil:
			p.judge.feed(min(latest.At, monotonic()))
		case p.names == nil:
			p.judge.fed = monotonic()
		}
		p.feeder, c.superseded = c, false
		p.judge.timeout, p.judge.suspended = config.Timeout, config.Suspended
		p.names = append([]string{}, config.VMs...)
		p.folder.Store(&config.Services)
		slices.Sort(p.names)
	})
	if err != nil {
		return nil, err
	}
	armed := p.rearm(config)
	armed.Services = true
	return &answer{Version: protocol, Armed: &armed}, nil
}

// rearm opens the device that the configuration names, unless it is open. What
// cannot be opened is said once.
func (p *process) rearm(config Config) Armed {
	p.change.Lock()
	defer p.change.Unlock()
	d := p.device.Load()
	if d != nil && (d.path != config.Device || d.asked != config.DeviceTimeout) {
		p.unarm()
		d = nil
	}
	if d == nil && config.Device != "" {
		var err error
		d, err = arm(config.Device, config.DeviceTimeout, func(text string, args ...any) { p.say(p.o.Warn, text, args...) })
		switch {
		case err == nil:
			p.noted = ""
			p.device.Store(d)
			p.say(p.o.Log, "watchdog device armed", "device", d.path, "timeout", d.timeout)
		case p.noted != err.Error():
			p.noted = err.Error()
			p.say(p.o.Log, "continuing without a watchdog device; this node cannot reset itself if its kernel hangs", "err", err)
		}
	}
	if d == nil {
		return Armed{}
	}
	return Armed{Device: true, DeviceTimeout: d.timeout}
}

// unarm closes the device, if there is one. The caller holds change.
func (p *process) unarm() {
	d := p.device.Swap(nil)
	if d == nil {
		return
	}
	if err := d.disarm(); err != nil {
		p.say(p.o.Warn, err.Error())
	}
}

// disarm ends the process, once it has been answered.
func (p *process) disarm(c *conn) (*answer, error) {
	var err error
	p.ask(func() {
		switch {
		case c.superseded:
			err = errSuperseded
		case p.rebooting:
			err = errors.New("this node is being rebooted")
		default:
			p.names = nil // no VM is managed any more
			p.kills.Store(false)
		}
	})
	if err != nil {
		return nil, err
	}
	p.change.Lock()
	defer p.change.Unlock()
	p.unarm()
	return &answer{Version: protocol}, nil
}
