package watchdog

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Options says what a process works with.
type Options struct {
	// Socket is where cmand is answered: only its own user, and root.
	Socket string
	// Log and Warn may be slow: what they do not take in time is not said.
	Log, Warn func(text string, args ...any)

	processes *Processes   // tests: another way to read and kill
	reboot    func() error // tests: not this host
}

// process is a running Serve.
type process struct {
	o         Options
	asks      chan func()   // run by the loop
	looks     chan []string // for machines of these names; at most one is waiting
	sightings chan sighting // what they found
	lines     chan line     // for the log
	disarmed  chan struct{} // closed: it is over
	ended     chan struct{} // closed when the loop has ended
	over      sync.Once

	judge  judge    // the loop's, as all below
	names  []string // nil: not configured yet
	seen   sighting
	feeder *conn         // whose food counts: the latest that configured
	said   time.Duration // when that sent it
	state  state
	// rebooting is set once: the node is to end, whatever comes.
	rebooting bool

	kills  atomic.Bool            // what is found is to be killed, now
	folder atomic.Pointer[string] // Config.Services; nil: not configured
	device atomic.Pointer[device] // nil: none
	change sync.Mutex             // of device: its driver may take time
	noted  string                 // why there is no device: said already
}

type line struct {
	to   func(string, ...any)
	text string
	args []any
}

// state is what was logged last.
type state int

const (
	fed     state = iota
	killing       // no food
	clear         // no food, and nothing runs
)

// Serve works until it is disarmed, which gives nil, or ctx ends. The error
// says that it cannot listen: another process is there, for example.
func Serve(ctx context.Context, o Options) error {
	if o.processes == nil {
		o.processes = &Processes{}
	}
	if o.reboot == nil {
		o.reboot = reboot
	}
	d, err := open(o.Socket)
	if err != nil {
		return err
	}
	p := &process{
		o: o, asks: make(chan func()), looks: make(chan []string, 1), sightings: make(chan sighting),
		lines: make(chan line, 64), disarmed: make(chan struct{}), ended: make(chan struct{}),
	}
	var wg sync.WaitGroup
	wg.Go(func() { p.logger() })
	wg.Go(func() { p.looker() })
	wg.Go(func() { p.serveSocket(d, &wg) })
	err = p.loop(ctx)
	close(p.ended)
	wg.Wait()
	return err
}

// loop owns the judge. It waits for nothing.
func (p *process) loop(ctx context.Context) error {
	tick := p.tick()
	ticker := time.NewTicker(tick)
	defer ticker.Stop()
	for {
		select {
		case f := <-p.asks:
			f()
		case p.seen = <-p.sightings:
		case <-ticker.C:
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-p.disarmed:
			return nil
		}
		if t := p.tick(); t != tick {
			tick = t
			ticker.Reset(t)
		}
		if p.names != nil {
			p.act(p.judge.look(monotonic(), p.seen))
		}
	}
}

func (p *process) tick() time.Duration {
	if p.names == nil {
		return time.Second
	}
	return min(250*time.Millisecond, p.judge.timeout/20)
}

// act carries a verdict out.
func (p *process) act(v verdict) {
	v.reboot = v.reboot || p.rebooting // there is no way back
	if d := p.device.Load(); d != nil {
		if v.pet && !v.reboot {
			d.allow()
		} else {
			d.forbid()
		}
	}
	if v.reboot && !p.rebooting {
		p.rebooting = true
		p.say(p.o.Warn, "a VM or service may still be running after inquorate_timeout; rebooting this node", "since_keepalive", p.unfed())
		go p.end()
	}
	if !v.reboot {
		p.tell(v)
	}
	every := p.judge.killTime()
	p.kills.Store(v.kill || v.reboot)
	if !p.kills.Load() {
		every *= 10 // to know each process's VM, should the memory maps be locked later
	}
	if p.seen.at == 0 || monotonic()-p.seen.at >= every {
		select {
		case p.looks <- p.names:
		default:
		}
	}
}

// tell logs what has changed.
func (p *process) tell(v verdict) {
	now := fed
	switch {
	case v.kill && p.judge.runs == 0:
		now = clear
	case v.kill:
		now = killing
	}
	if now == p.state {
		return
	}
	switch now {
	case fed:
		p.say(p.o.Log, "cmand is feeding the watchdog again: this node is quorate or runs no services")
	case killing:
		p.say(p.o.Warn, "this node has lost quorum, or cmand or corosync is not responding; killing the local VMs", "since_keepalive", p.unfed())
	case clear:
		p.say(p.o.Warn, "no VM or service is running on this node; no reboot is needed", "since_keepalive", p.unfed())
	}
	p.state = now
}

func (p *process) unfed() time.Duration {
	return (monotonic() - p.judge.fed).Round(100 * time.Millisecond)
}

// end reboots, as soon as the log has had a moment to say why. It tries for
// ever; the device is not petted meanwhile.
func (p *process) end() {
	time.Sleep(100 * time.Millisecond)
	for {
		err := p.o.reboot()
		p.say(p.o.Warn, "the reboot of this node failed; retrying", "err", err)
		select {
		case <-p.ended: // in tests
			return
		case <-time.After(time.Second):
		}
	}
}

// looker looks at the processes, and kills, off the loop: either may take time.
func (p *process) looker() {
	said, told := "", ""
	for {
		var names []string
		select {
		case names = <-p.looks:
		case <-p.ended:
			return
		}
		at := monotonic()
		found, err := p.o.processes.find(names)
		if err != nil && err.Error() != said {
			said = err.Error()
			p.say(p.o.Warn, said)
		}
		for _, q := range found {
			if !p.kills.Load() { // the look may have taken long
				break
			}
			kerr := p.o.processes.end(q)
			if kerr != nil {
				p.say(p.o.Warn, "cannot kill VM", "vm", q.name, "pid", q.pid, "err", kerr)
			} else if !q.told {
				p.say(p.o.Warn, "killing VM", "vm", q.name, "pid", q.pid)
			}
			q.told = true
		}
		services, serr := p.services()
		if left := strings.Join(services, ", "); left != told && p.kills.Load() {
			told = left
			p.say(p.o.Warn, "services may still be running; this node reboots unless cmand stops them", "services", left, "err", serr)
		}
		select {
		case p.sightings <- sighting{at: at, runs: err != nil || len(found) > 0 || serr != nil || len(services) > 0}:
		case <-p.ended:
			return
		}
	}
}

// services are those that may run here.
func (p *process) services() ([]string, error) {
	if folder := p.folder.Load(); folder != nil {
		return Services(*folder)
	}
	return nil, nil
}

// logger passes lines on. At the end it says what is left.
func (p *process) logger() {
	for {
		select {
		case l := <-p.lines:
			l.to(l.text, l.args...)
			continue
		default:
		}
		select {
		case l := <-p.lines:
			l.to(l.text, l.args...)
		case <-p.ended:
			return
		}
	}
}

// say does not block.
func (p *process) say(to func(string, ...any), text string, args ...any) {
	select {
	case p.lines <- line{to, text, args}:
	default:
	}
}
