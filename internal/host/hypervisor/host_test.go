package hypervisor

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"libvirt.org/go/libvirt"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// driver returns a host on libvirt's test driver, which lives in this process
// and knows one running domain, "test". All connections share it.
func driver(t *testing.T) *Host {
	t.Helper()
	h := Open(Options{URI: "test:///default", SocketDir: t.TempDir() + "/cmand"})
	t.Cleanup(h.Close)
	eventually(t, "the driver to have forgotten the last test", func() error {
		ms, err := h.List(t.Context())
		if err == nil && (len(ms) != 1 || ms[0].State != "running") {
			err = fmt.Errorf("it knows %+v", ms)
		}
		if err != nil {
			h.all()[0].drop() // the last connection that closes makes it forget
		}
		return err
	})
	return h
}

const definition = `<domain type='test'><name>web</name><uuid>11111111-1111-4111-8111-111111111111</uuid>
<memory>8192</memory><vcpu>1</vcpu><os><type>hvm</type></os></domain>`

func vm(name string) conf.Service {
	return conf.Service{Type: "vm", Name: name, VM: &conf.VM{Migrate: "live", StopTimeout: 5 * time.Second}}
}

func TestListStartStop(t *testing.T) {
	h := driver(t)
	ms, err := h.List(t.Context())
	if err != nil || len(ms) != 1 || ms[0].Name != "test" || !ms[0].Running || !ms[0].Defined {
		t.Fatalf("List = %+v, %v; want test, running and defined", ms, err)
	}
	if _, found, err := h.VM(t.Context(), "web"); found || err != nil {
		t.Fatalf("Machine(web) = %v, %v; want not found", found, err)
	}
	if err := h.Start(t.Context(), vm("web"), ""); err == nil {
		t.Error("Start of an unknown machine succeeded")
	}
	if err := h.Start(t.Context(), vm("other"), definition); err == nil || !strings.Contains(err.Error(), `"web"`) {
		t.Errorf("Start with the definition of another name = %v; want an error", err)
	}
	if err := h.Start(t.Context(), vm("web"), definition); err != nil {
		t.Fatal(err)
	}
	wantState(t, h, "web", "running")
	if err := h.Stop(t.Context(), vm("web")); err != nil {
		t.Fatal(err)
	}
	m := wantState(t, h, "web", "shut off")
	if m.Running || m.Reason != "shutdown" || !m.Defined {
		t.Errorf("after Stop: %+v", m)
	}
	other := strings.Replace(definition, "11111111-", "22222222-", 1)
	if err := h.Start(t.Context(), vm("web"), other); err == nil || !strings.Contains(err.Error(), "a different VM") {
		t.Errorf("Start with another UUID = %v; want an error", err)
	}
	if err := h.Start(t.Context(), vm("web"), ""); err != nil {
		t.Fatal(err)
	}
	if err := h.Destroy(t.Context(), "web"); err != nil {
		t.Fatal(err)
	}
	if m := wantState(t, h, "web", "shut off"); m.Reason != "destroyed" {
		t.Errorf("after Destroy: %+v", m)
	}
	for name, f := range map[string]func() error{
		"Stop of a stopped machine":     func() error { return h.Stop(t.Context(), vm("web")) },
		"Stop of an unknown machine":    func() error { return h.Stop(t.Context(), vm("none")) },
		"Destroy of a stopped machine":  func() error { return h.Destroy(t.Context(), "web") },
		"Destroy of an unknown machine": func() error { return h.Destroy(t.Context(), "none") },
	} {
		if err := f(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestUUIDInAnyNotation(t *testing.T) {
	h := driver(t)
	for _, uuid := range []string{"abcdef01-1111-4111-8111-111111111111", "ABCDEF01111141118111111111111111", " abcdef01 1111 4111 8111 111111111111\n"} {
		err := h.Start(t.Context(), vm("web"), strings.Replace(definition, "11111111-1111-4111-8111-111111111111", uuid, 1))
		if err = errors.Join(err, h.Destroy(t.Context(), "web")); err != nil {
			t.Errorf("UUID %q: %v", uuid, err)
		}
	}
}

func TestStartFromFile(t *testing.T) {
	dir := t.TempDir()
	write(t, dir+"/web.xml", definition)
	write(t, dir+"/xm", "memory = 64\n")
	tests := map[string]struct {
		name string
		vm   conf.VM
		want string // of the error; empty: started, transient
	}{
		"xmlfile":                  {"web", conf.VM{XMLFile: dir + "/web.xml"}, ""},
		"missing xmlfile is left":  {"web", conf.VM{XMLFile: dir + "/none"}, "Domain not found"},
		"path":                     {"web", conf.VM{Path: "/nowhere:" + dir}, ""},
		"path with a file of xm":   {"xm", conf.VM{Path: dir}, "not XML"},
		"path without the machine": {"db", conf.VM{Path: dir}, "Domain not found"},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			h := driver(t)
			err := h.Start(t.Context(), conf.Service{Type: "vm", Name: tt.name, VM: &tt.vm}, "")
			if tt.want != "" {
				if err == nil || !strings.Contains(err.Error(), tt.want) {
					t.Errorf("Start = %v; want %q", err, tt.want)
				}
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			if m := wantState(t, h, "web", "running"); m.Defined {
				t.Error("it was defined")
			}
			if err := h.Stop(t.Context(), conf.Service{Type: "vm", Name: "web", VM: &conf.VM{StopTimeout: time.Second}}); err != nil {
				t.Fatal(err)
			}
			wantState(t, h, "web", "")
		})
	}
}

func TestSuspendedIsShutDown(t *testing.T) {
	h := driver(t)
	if err := act(t.Context(), h.all()[0], 0, "test", suspend); err != nil {
		t.Fatal(err)
	}
	if m := wantState(t, h, "test", "paused"); !m.Running {
		t.Error("a paused machine does not count as running")
	}
	if err := h.Stop(t.Context(), vm("test")); err != nil {
		t.Fatal(err)
	}
	if m := wantState(t, h, "test", "shut off"); m.Reason != "shutdown" {
		t.Errorf("it was stopped by %s; want shutdown", m.Reason)
	}
}

// impatient gives a host little time for what takes minutes.
func impatient(h *Host) {
	h.limits.ask, h.limits.again, h.limits.destroy = 300*time.Millisecond, 10*time.Millisecond, 500*time.Millisecond
	h.limits.job, h.limits.prepare, h.limits.stall = 10*time.Millisecond, 500*time.Millisecond, 500*time.Millisecond
	h.limits.abort, h.limits.resolve, h.limits.clean = 500*time.Millisecond, 500*time.Millisecond, 200*time.Millisecond
}

// What is defined here and runs elsewhere must not be started when this host boots.
func TestAutostartIsSwitchedOff(t *testing.T) {
	h, logged := driver(t), notes{}
	h.note = logged.note
	c := h.all()[0]
	if _, err := do(t.Context(), c, 0, func(_ context.Context, l *link) (int, error) {
		d, err := l.DomainDefineXML(definition)
		if err == nil {
			d.Free()
		}
		return 0, err
	}); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"web", "test"} {
		if err := act(t.Context(), c, 0, name, func(d *libvirt.Domain) error { return d.SetAutostart(true) }); err != nil {
			t.Fatal(err)
		}
	}
	h.Configure(&conf.Config{Services: []conf.Service{vm("web")}})
	if _, err := h.List(t.Context()); err != nil {
		t.Fatal(err)
	}
	logged.want(t, "web: disabled libvirt autostart")
	for name, want := range map[string]bool{"web": false, "test": true} { // which is not the cluster's
		if on, err := onDomain(t.Context(), c, 0, name, (*libvirt.Domain).GetAutostart); err != nil || on != want {
			t.Errorf("autostart of %s is %v, %v", name, on, err)
		}
	}

	d := newWorld(t).libvirtd(t, "source") // it refuses
	d.put("web", false)
	h = d.host(t)
	h.note = logged.note
	h.Configure(&conf.Config{Services: []conf.Service{vm("web")}})
	for range 3 {
		if _, err := h.List(t.Context()); err != nil {
			t.Error(err)
		}
	}
	if len(logged.text) != 1 || !strings.Contains(logged.text[0], "cannot disable libvirt autostart") {
		t.Errorf("remarked: %q", logged.text)
	}
}

func TestNoLibvirtd(t *testing.T) {
	h := Open(Options{URI: "qemu+unix:///system?socket=/nonexistent", SocketDir: t.TempDir() + "/cmand"})
	defer h.Close()
	impatient(h)
	if _, found, err := h.VM(t.Context(), "web"); err == nil || found || !strings.Contains(err.Error(), "cannot connect to libvirtd") {
		t.Errorf("Machine = %v, %v; want an error", found, err)
	}
	svc := vm("web")
	svc.VM.StopTimeout = 100 * time.Millisecond
	if err := h.Stop(t.Context(), svc); err == nil {
		t.Error("Stop succeeded")
	}
	if err := h.Destroy(t.Context(), "web"); err == nil {
		t.Error("Destroy succeeded")
	}
	wantOutcome(t, h.Migrate(t.Context(), vm("web"), "node2", nil), StillHere, "cannot connect")
}

func TestGivenUpCallIsNotMadeLater(t *testing.T) {
	h := driver(t)
	release := make(chan struct{})
	ended := make(chan error, 1)
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	_, err := do(ctx, h.all()[0], 0, func(ctx context.Context, c *link) (int, error) {
		<-release // libvirtd hangs while the domain is looked up
		ended <- ctx.Err()
		return 0, nil
	})
	close(release)
	if err == nil || !strings.Contains(err.Error(), "is not responding") {
		t.Errorf("do = %v; want libvirtd is not responding", err)
	}
	if <-ended == nil {
		t.Error("the call could not know that it was given up")
	}
	if _, err := h.List(t.Context()); err != nil {
		t.Errorf("the next call: %v", err)
	}
}

func TestEachCallHasAConnectionToItself(t *testing.T) {
	h := driver(t)
	links := make(chan *link)
	next := make(chan struct{})
	call := func(_ context.Context, l *link) (*link, error) {
		links <- l
		<-next
		return l, nil
	}
	const n = maxIdle + 2
	for round := range 2 {
		var wg sync.WaitGroup
		used := map[*link]bool{}
		for range n {
			wg.Go(func() { do(t.Context(), h.all()[0], 0, call) })
			used[<-links] = true
		}
		if len(used) != n {
			t.Errorf("round %d: %d calls at once had %d connections", round, n, len(used))
		}
		for range n {
			next <- struct{}{}
		}
		wg.Wait()
	}
	if n := len(h.all()[0].idle); n != maxIdle {
		t.Errorf("%d connections are kept; want %d", n, maxIdle)
	}
}

func TestCallsAreLimited(t *testing.T) {
	h := driver(t)
	release := make(chan struct{})
	defer close(release)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	for range maxCalls {
		go do(ctx, h.all()[0], 0, func(context.Context, *link) (int, error) { <-release; return 0, nil })
	}
	eventually(t, "all slots to be taken", func() error {
		if len(h.all()[0].calls) < maxCalls {
			return context.DeadlineExceeded
		}
		return nil
	})
	cancel() // who gives up leaves the slot taken
	short, stop := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer stop()
	if _, err := h.List(short); err == nil || !strings.Contains(err.Error(), "is not responding") {
		t.Errorf("List = %v; want libvirtd is not responding", err)
	}
}

func TestWatch(t *testing.T) {
	h := driver(t)
	seen := watch(t, h)
	if err := h.Start(t.Context(), vm("web"), definition); err != nil {
		t.Fatal(err)
	}
	seen.wait(t, "web", "running", "booted")
	if err := h.Stop(t.Context(), vm("web")); err != nil {
		t.Fatal(err)
	}
	seen.wait(t, "web", "shut off", "shutdown")
}

func TestWatchEnds(t *testing.T) {
	h := Open(Options{URI: "qemu+unix:///system?socket=/nonexistent", SocketDir: t.TempDir() + "/cmand"})
	defer h.Close()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := h.Watch(ctx, func(cluster.VMEvent) {}); err != context.Canceled {
		t.Errorf("Watch = %v; want %v", err, context.Canceled)
	}
}

func TestClosed(t *testing.T) {
	h := driver(t)
	h.Close()
	if _, err := h.List(t.Context()); err == nil {
		t.Error("List succeeded after Close")
	}
}

func TestMigrateNotAVirtualMachine(t *testing.T) {
	h := driver(t)
	wantOutcome(t, h.Migrate(t.Context(), conf.Service{Type: "service", Name: "ip"}, "node2", nil), NoVM, "service:ip")
	wantOutcome(t, h.Migrate(t.Context(), vm("none"), "node2", nil), NoVM, "does not exist in libvirt")
	bad := vm("test")
	bad.VM.MigrateOptions = "--copy-storage-all"
	wantOutcome(t, h.Migrate(t.Context(), bad, "node2", nil), StillHere, "--copy-storage-all")
}

// The test driver has no figures for the host's memory.
func TestCPUTimesWithoutMemoryFigures(t *testing.T) {
	times, err := driver(t).CPUTimes(t.Context())
	if err != nil || times.Busy == 0 || times.Guests["test"] == 0 {
		t.Errorf("got %+v, %v", times, err)
	}
}
