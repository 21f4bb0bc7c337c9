package hypervisor

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/ssh"
)

// left counts what a host may leave behind: goroutines of this package, and
// sockets. (libvirt's client of 9.0 itself loses an eventfd when a connection
// ends before it has said anything.)
func left() (goroutines, sockets int) {
	buf := make([]byte, 4<<20)
	buf = buf[:runtime.Stack(buf, true)]
	for g := range strings.SplitSeq(string(buf), "\n\n") {
		if strings.Contains(g, "fangnetz/internal/host/hypervisor.") && !strings.Contains(g, "testing.tRunner") && !strings.Contains(g, "startEvents") {
			goroutines++
		}
	}
	fds, _ := filepath.Glob("/proc/self/fd/*")
	for _, fd := range fds {
		if to, err := os.Readlink(fd); err == nil && strings.HasPrefix(to, "socket:") {
			sockets++
		}
	}
	return goroutines, sockets
}

// pair is a machine that runs on a source, and may go to a target.
type pair struct {
	*world
	source, target *libvirtd
	host           *Host
}

func newPair(t *testing.T) *pair {
	t.Helper()
	w := newWorld(t)
	p := &pair{world: w, source: w.libvirtd(t, "source"), target: w.libvirtd(t, "target")}
	p.source.put("web", false)
	p.host = p.source.host(t)
	p.target.reach(p.host)
	return p
}

// end ends all that runs, and wants nothing to be left of it.
func (p *pair) end(t *testing.T, goroutines, sockets int) {
	t.Helper()
	p.goOn()
	p.host.Close()
	p.source.listener.Close()
	p.target.listener.Close()
	eventually(t, "everything to end", func() error {
		if g, f := left(); g > goroutines || f > sockets {
			buf := make([]byte, 1<<20)
			return fmt.Errorf("%d goroutines and %d sockets; there were %d and %d: %s", g, f, goroutines, sockets, buf[:runtime.Stack(buf, true)])
		}
		return nil
	})
	if names, _ := os.ReadDir(p.dir + "/cmand"); len(names) > 0 {
		t.Errorf("sockets left: %v", names)
	}
}

// point is a step, and which time it is taken.
type point struct {
	step string
	n    int
}

// points are the steps that f takes when all goes well.
func points(seen []string) (all []point) {
	times := map[string]int{}
	for _, s := range seen {
		times[s]++
		all = append(all, point{s, times[s]})
	}
	return all
}

// TestMigrationWhateverFails makes every step of a migration go wrong, once,
// in every way. What is said of the machine then is true, and nothing is left.
func TestMigrationWhateverFails(t *testing.T) {
	p := newPair(t)
	p.host.limits = defaultLimits
	if err := p.host.Migrate(t.Context(), vm("web"), "host2", nil); err != nil || p.source.runs("web") || !p.target.runs("web") {
		t.Fatalf("Migrate = %v; it runs here: %v, there: %v; steps: %q", err, p.source.runs("web"), p.target.runs("web"), p.steps())
	}
	all := points(p.steps())
	p.end(t, 1000, 1000) // one run warms everything up
	goroutines, sockets := left()
	for _, at := range all {
		for _, f := range []fate{fails, hangs, vanishes, forgets} {
			t.Run(fmt.Sprintf("%s %d %s", at.step, at.n, f), func(t *testing.T) {
				p := newPair(t)
				p.onceAt(at.step, at.n, f)
				svc := vm("web")
				if f == hangs {
					svc.VM.MigrateTimeout, svc.VM.MigrateTimeoutSet = 700*time.Millisecond, true
				} else { // nothing takes long, whatever else runs on this machine
					p.host.limits = defaultLimits
					p.host.limits.again, p.host.limits.resolve = 10*time.Millisecond, time.Second
				}
				err := p.host.Migrate(t.Context(), svc, "host2", nil)
				p.wantSettled(t, "web")
				p.end(t, goroutines, sockets)
				here, there := p.source.runs("web"), p.target.runs("web")
				if err == nil {
					if here || !there {
						t.Errorf("it has arrived, but runs here: %v, there: %v", here, there)
					}
					return
				}
				m, ok := errors.AsType[*MigrateError](err)
				if !ok || strings.Contains(err.Error(), "internal error in cmand") || m.Err.Error() == "" {
					t.Fatalf("Migrate = %v", err)
				}
				// Progress polls run beside the migration, so the order of the steps varies between runs.
				taken := points(p.steps())
				switched := slices.Contains(taken, point{"target: finish", 1})
				switch {
				case m.Outcome == StillHere && (!here || there):
					t.Errorf("%v; but it runs here: %v, there: %v", err, here, there)
				case m.Outcome != StillHere && m.Outcome != Uncertain:
					t.Errorf("%v; but it was here", err)
				case !switched && m.Outcome != StillHere:
					t.Errorf("%v; but the target never had the finish call", err)
				case there && f != hangs:
					t.Errorf("%v; but it has arrived, and both could be asked again", err)
				}
			})
		}
	}
}

// A target that takes long to start its QEMU is no migration that has stalled.
func TestTargetPreparesForLong(t *testing.T) {
	p := newPair(t)
	p.host.limits = defaultLimits
	p.host.limits.stall = 300 * time.Millisecond
	p.onceAt("target: prepare", 1, hangs)
	time.AfterFunc(3*p.host.limits.stall, p.goOn)
	if err := p.host.Migrate(t.Context(), vm("web"), "host2", nil); err != nil || !p.target.runs("web") {
		t.Errorf("Migrate = %v; it runs there: %v", err, p.target.runs("web"))
	}
}

// A caller that gives up is not kept waiting, whatever hangs.
func TestMigrationEndsWithItsCaller(t *testing.T) {
	p := newPair(t)
	p.host.limits = defaultLimits
	if err := p.host.Migrate(t.Context(), vm("web"), "host2", nil); err != nil {
		t.Fatal(err)
	}
	all := points(p.steps())
	for _, at := range all {
		t.Run(fmt.Sprintf("%s %d", at.step, at.n), func(t *testing.T) {
			p := newPair(t)
			p.host.limits = unboundedLimits()
			p.onceAt(at.step, at.n, hangs)
			ctx, cancel := context.WithCancel(t.Context())
			ended := make(chan error, 1)
			go func() { ended <- p.host.Migrate(ctx, vm("web"), "host2", nil) }()
			eventually(t, "it to hang", func() error {
				if n := p.taken(at.step); n < at.n && len(ended) == 0 {
					return fmt.Errorf("%s was taken %d times", at.step, n)
				}
				return nil
			})
			wantCancelled(t, "Migrate", cancel, ended)
		})
	}
}

func (w *world) taken(step string) (n int) {
	for _, s := range w.steps() {
		if s == step {
			n++
		}
	}
	return n
}

// unboundedLimits returns limits under which a call that hangs ends only with its context.
func unboundedLimits() limits {
	l := defaultLimits
	for _, limit := range []*time.Duration{&l.ask, &l.storage, &l.destroy, &l.prepare, &l.stall, &l.abort, &l.resolve} {
		*limit = time.Hour
	}
	return l
}

// wantCancelled cancels a call and waits for its end.
func wantCancelled(t *testing.T, what string, cancel func(), ended <-chan error) {
	t.Helper()
	cancel()
	select {
	case <-ended:
	case <-time.After(time.Minute):
		t.Errorf("%s does not end", what)
	}
}

// Every method ends with its context when libvirtd hangs from the beginning,
// or is not there.
func TestEveryMethodEndsWithItsCaller(t *testing.T) {
	for name, prefix := range map[string]string{"hangs": "source: ", "hangs while it connects": "source: connect", "hangs when it is asked": "source: look up", "is not there": ""} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			d := w.libvirtd(t, "source")
			d.put("web", false)
			if prefix != "" {
				w.always(prefix, hangs)
			} else {
				d.listener.Close()
			}
			h := d.host(t)
			h.limits = unboundedLimits()
			for method, call := range map[string]func(context.Context) error{
				"List":    func(ctx context.Context) error { _, err := h.List(ctx); return err },
				"Machine": func(ctx context.Context) error { _, _, err := h.VM(ctx, "web"); return err },
				"Start":   func(ctx context.Context) error { return h.Start(ctx, vm("web"), definition) },
				"Stop":    func(ctx context.Context) error { return h.Stop(ctx, vm("web")) },
				"Destroy": func(ctx context.Context) error { return h.Destroy(ctx, "web") },
				"Migrate": func(ctx context.Context) error { return h.Migrate(ctx, vm("web"), "host2", nil) },
				"Check":   func(ctx context.Context) error { _, err := h.Check(ctx, vm("web"), true); return err },
				"Watch":   func(ctx context.Context) error { return h.Watch(ctx, func(cluster.VMEvent) {}) },
			} {
				ctx, cancel := context.WithCancel(t.Context())
				ended := make(chan error, 1)
				go func() { ended <- call(ctx) }()
				select {
				case err := <-ended:
					if err == nil && method != "List" {
						t.Errorf("%s succeeded", method)
					}
					cancel()
				case <-time.After(50 * time.Millisecond):
					wantCancelled(t, method, cancel, ended)
				}
			}
			w.goOn()
		})
	}
}

// TestStopWhateverFails makes every step of a stop go wrong, once: libvirtd is
// asked again, within the time that a stop may take.
func TestStopWhateverFails(t *testing.T) { whateverFails(t, true) }

// TestStartWhateverFails does it to a start: the machine is started once.
func TestStartWhateverFails(t *testing.T) { whateverFails(t, false) }

func whateverFails(t *testing.T, stop bool) {
	run := func(p *pair) error {
		svc := vm("web")
		svc.VM.StopTimeout, svc.VM.StartTimeout = 20*time.Second, 20*time.Second
		if stop {
			return p.host.Stop(t.Context(), svc)
		}
		p.source.set("web", 5, 1, false)
		return p.host.Start(t.Context(), svc, definition)
	}
	p := newPair(t)
	p.host.limits = defaultLimits
	if err := run(p); err != nil || p.source.runs("web") == stop {
		t.Fatalf("%v; it runs: %v", err, p.source.runs("web"))
	}
	all := points(p.steps())
	p.end(t, 1000, 1000)
	goroutines, sockets := left()
	for _, at := range all {
		for _, f := range []fate{hangs, vanishes, forgets, fails} {
			t.Run(fmt.Sprintf("%s %d %s", at.step, at.n, f), func(t *testing.T) {
				p := newPair(t)
				p.onceAt(at.step, at.n, f)
				hung := f == hangs
				if hung { // not for ever, and longer than a question may take
					time.AfterFunc(2*p.host.limits.ask, p.goOn)
				}
				err := run(p)
				p.end(t, goroutines, sockets)
				runs := p.source.runs("web")
				politely := p.taken("source: destroy") == 0
				switch {
				case stop && !politely && at.step != "source: shut down":
					t.Errorf("it was destroyed: %v", err)
				case f == fails && (!stop || at.step == "source: shut down"): // libvirt's word counts
					if err == nil && runs == stop {
						t.Errorf("it succeeded, but it runs: %v", runs)
					}
					if s, ok := errors.AsType[*StartError](err); ok && runs && !s.Begun {
						t.Errorf("%v: it says that nothing was started", err)
					}
				case err != nil:
					t.Error(err)
				case runs == stop:
					t.Errorf("it runs: %v", runs)
				}
				if n := p.source.started("web"); n > 1 || !stop && err == nil && n != 1 {
					t.Errorf("it was started %d times", n)
				}
			})
		}
	}
}

// When libvirtd never answers, the error says so, and what is known.
func TestLibvirtdNeverAnswers(t *testing.T) {
	w := newWorld(t)
	d := w.libvirtd(t, "source")
	d.put("web", false)
	w.always("source: ", hangs)
	h := d.host(t)
	svc := vm("web")
	svc.VM.StopTimeout, svc.VM.StartTimeout = 400*time.Millisecond, 400*time.Millisecond
	err := h.Start(t.Context(), svc, definition)
	if s, ok := errors.AsType[*StartError](err); !ok || s.Begun || !strings.Contains(err.Error(), "timed out after 400ms") || !strings.Contains(err.Error(), "libvirtd at "+h.uri+" is not responding") {
		t.Errorf("Start = %v", err)
	}
	if err := h.Stop(t.Context(), svc); err == nil || !strings.Contains(err.Error(), "is not responding") || !strings.Contains(err.Error(), "the forced power-off also failed") {
		t.Errorf("Stop = %v", err)
	}
	svc.VM.NoKill = true
	if err := h.Stop(t.Context(), svc); err == nil || !strings.Contains(err.Error(), "is not responding") || !strings.Contains(err.Error(), "no_kill is set") {
		t.Errorf("Stop with no_kill = %v", err)
	}
	if err := h.Destroy(t.Context(), "web"); err == nil || !strings.Contains(err.Error(), "is not responding") {
		t.Errorf("Destroy = %v", err)
	}
	w.goOn()
	eventually(t, "libvirtd to answer", func() error { _, err := h.List(t.Context()); return err })
	if !d.runs("web") {
		t.Error("what was given up has been done")
	}
}

// libvirtd holds a machine locked whose disk hangs while it is started. However often that
// one is asked about, the others are checked and stopped.
func TestOneMachineHangs(t *testing.T) {
	w := newWorld(t)
	d := w.libvirtd(t, "source")
	d.put("web", false)
	d.put("db", false)
	d.mu.Lock()
	d.locked = "web"
	d.mu.Unlock()
	h := d.host(t)
	h.limits = defaultLimits
	ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
	defer cancel()
	var wg sync.WaitGroup
	for range maxCalls {
		wg.Go(func() {
			if _, _, err := h.VM(ctx, "web"); !isUnanswered(err) {
				t.Errorf("web: %v", err)
			}
		})
		wg.Go(func() {
			if _, err := h.List(ctx); !isUnanswered(err) {
				t.Errorf("List = %v", err)
			}
		})
	}
	wg.Wait()
	if health, err := h.Check(t.Context(), vm("db"), false); err != nil || !health.OK {
		t.Errorf("Check = %+v, %v", health, err)
	}
	if err := h.Stop(t.Context(), vm("db")); err != nil || d.runs("db") {
		t.Errorf("Stop = %v", err)
	}
	w.goOn()
	if _, found, err := h.VM(t.Context(), "web"); err != nil || !found {
		t.Errorf("web, once its disk answers: %v, %v", found, err)
	}
}

// From libvirt 11.0, a domain's XML waits for the domain's job: a start, an incoming migration, or
// a command to a QEMU that hangs. Such a VM is still listed, checked and destroyed.
func TestBusyDomain(t *testing.T) {
	w := newWorld(t)
	d := w.libvirtd(t, "source")
	d.put("web", false)
	w.always("source: get definition", hangs)
	h := d.host(t)
	h.limits = defaultLimits
	if all, err := h.List(t.Context()); err != nil || len(all) != 1 || !all[0].Running {
		t.Fatalf("List = %+v, %v; want web running", all, err)
	}
	if health, err := h.Check(t.Context(), vm("web"), false); err != nil || !health.OK {
		t.Errorf("Check = %+v, %v", health, err)
	}
	if err := h.Destroy(t.Context(), "web"); err != nil || d.runs("web") {
		t.Errorf("Destroy = %v; it runs: %v", err, d.runs("web"))
	}
}

// A guest that ignores its power button is destroyed, and libvirtd is told to
// press it once.
func TestDeafGuest(t *testing.T) {
	w := newWorld(t)
	d := w.libvirtd(t, "source")
	d.put("web", true)
	svc := vm("web")
	svc.VM.StopTimeout = 2 * time.Second
	h := d.host(t)
	h.limits.ask, h.limits.destroy = defaultLimits.ask, defaultLimits.destroy
	if err := h.Stop(t.Context(), svc); err != nil || d.runs("web") {
		t.Errorf("Stop = %v; it runs: %v", err, d.runs("web"))
	}
	if n := w.taken("source: shut down"); n != 1 {
		t.Errorf("it was shut down %d times", n)
	}
}

// A start that was given up may be carried out when libvirtd wakes up: until
// until then the VM is not reported as stopped, and a destroy waits for it.
func TestLateStart(t *testing.T) {
	w := newWorld(t)
	d := w.libvirtd(t, "source")
	w.onceAt("source: create", 1, hangs)
	h := d.host(t)
	h.limits.ask, h.limits.destroy = defaultLimits.ask, 2*time.Second
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- h.Start(ctx, vm("web"), definition) }()
	eventually(t, "it to be started", func() error {
		if w.taken("source: create") == 0 {
			return errors.New("not yet")
		}
		return nil
	})
	cancel()
	err := <-ended
	if s, ok := errors.AsType[*StartError](err); !ok || !s.Begun {
		t.Errorf("Start = %v; want that it has begun", err)
	}
	const text = "has not yet completed an earlier request to start"
	if _, found, err := h.VM(t.Context(), "web"); err == nil || found || !strings.Contains(err.Error(), text) {
		t.Errorf("Machine = %v, %v", found, err)
	}
	if list, err := h.List(t.Context()); err != nil || len(list) != 1 || !list[0].Running || !list[0].InTransition() {
		t.Errorf("List = %+v, %v; want a VM that is starting", list, err)
	}
	if err := h.Destroy(t.Context(), "web"); err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("Destroy = %v", err)
	}
	h.limits.destroy = time.Minute
	go func() { ended <- h.Destroy(t.Context(), "web") }()
	w.goOn()
	if err := <-ended; err != nil || d.runs("web") || d.started("web") != 1 {
		t.Errorf("Destroy = %v; it runs: %v", err, d.runs("web"))
	}
	if _, err := h.List(t.Context()); err != nil {
		t.Error(err)
	}
}

// A libvirtd that hangs while Watch connects costs two connections, however
// long it hangs.
func TestWatchOfAHangingLibvirtd(t *testing.T) {
	w := newWorld(t)
	d := w.libvirtd(t, "source")
	d.put("web", false)
	w.always("source: connect", hangs)
	h := d.host(t)
	h.limits.ask = time.Millisecond
	ctx, cancel := context.WithCancel(t.Context())
	refreshed := make(chan struct{}, 100)
	ended := make(chan error, 1)
	go func() {
		ended <- h.Watch(ctx, func(ev cluster.VMEvent) { refreshed <- struct{}{} })
	}()
	eventually(t, "it to connect twice", func() error {
		if w.taken("source: connect") < 2 {
			return errors.New("not yet")
		}
		return nil
	})
	time.Sleep(3 * time.Second) // it would connect once a second
	if n := w.taken("source: connect"); n != 2 {
		t.Errorf("%d connections hang", n)
	}
	w.goOn()
	wantCancelled(t, "Watch", cancel, ended)
}

// What a target does before the first byte, as AppArmor's profiles, takes
// longer than a network may stand still.
func TestTargetPreparesAtLeisure(t *testing.T) {
	p := newPair(t)
	p.host.limits = defaultLimits
	p.host.limits.job, p.host.limits.stall = 10*time.Millisecond, 100*time.Millisecond
	p.onceAt("target: prepare", 1, hangs)
	time.AfterFunc(500*time.Millisecond, p.goOn)
	if err := p.host.Migrate(t.Context(), vm("web"), "host2", nil); err != nil || !p.target.runs("web") {
		t.Errorf("Migrate = %v", err)
	}
}

// A panic in what is done with one VM is an error.
func TestPanicIsAnError(t *testing.T) {
	h := driver(t)
	_, err := do(t.Context(), h.all()[0], 0, func(context.Context, *link) (int, error) { panic("planted") })
	if err == nil || !strings.Contains(err.Error(), "internal error in cmand: planted") {
		t.Errorf("do = %v", err)
	}
	if _, err := h.List(t.Context()); err != nil {
		t.Errorf("the next call: %v", err)
	}
	p := newPair(t)
	p.host.dial = func(context.Context, ssh.Destination) (remote, error) { panic("planted") }
	wantOutcome(t, p.host.Migrate(t.Context(), vm("web"), "host2", nil), Uncertain, "internal error in cmand: planted")
	p = newPair(t)
	dial := p.host.dial
	p.host.dial = func(ctx context.Context, to ssh.Destination) (remote, error) {
		r, err := dial(ctx, to)
		return faulty{r}, err
	}
	wantOutcome(t, p.host.Migrate(t.Context(), vm("web"), "host2", nil), StillHere, "internal error in cmand: planted")
}

// faulty is a connection whose sockets have a fault.
type faulty struct{ remote }

func (faulty) Dial(string, string) (net.Conn, error) { panic("planted") }
