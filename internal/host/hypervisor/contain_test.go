package hypervisor

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"libvirt.org/go/libvirt"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/vmrecord"
)

func withDevices(devices string) string {
	return strings.Replace(definition, "</domain>", "<devices>"+devices+"</devices></domain>", 1)
}

func TestRefusedPowerOff(t *testing.T) {
	d := newWorld(t).libvirtd(t, "source")
	d.put("test", true) // it ignores the power button
	h, svc := d.host(t), vm("test")
	h.limits.ask, h.limits.destroy, svc.VM.StopTimeout = defaultLimits.ask, defaultLimits.destroy, 100*time.Millisecond
	h.BeforePowerOff(func(context.Context, string) error { return cluster.ErrUnstarted })
	if err := h.Stop(t.Context(), svc); !errors.Is(err, cluster.ErrUnstarted) {
		t.Errorf("Stop = %v; want the refusal", err)
	}
	wantState(t, h, "test", "running")
	if err := h.Destroy(t.Context(), "test"); err != nil { // a node without quorum has no choice
		t.Error(err)
	}
}

func TestOverdueQueryFailsAtOnce(t *testing.T) {
	w := newWorld(t)
	d := w.libvirtd(t, "source")
	d.put("web", false)
	d.mu.Lock()
	d.locked = "web"
	d.mu.Unlock()
	h := d.host(t)
	if _, err := h.List(t.Context()); !isUnanswered(err) {
		t.Fatalf("List = %v", err)
	}
	_, err := h.List(t.Context())
	if _, overdue := errors.AsType[errOverdue](err); !overdue || !isUnanswered(err) || !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("second List = %v; want a timeout without a second call", err)
	}
}

func TestGuestsWhileOneDomainHangs(t *testing.T) {
	h := driver(t)
	if err := h.Start(t.Context(), vm("web"), definition); err != nil {
		t.Fatal(err)
	}
	if _, err := h.Guests(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := h.Destroy(t.Context(), "test"); err != nil {
		t.Fatal(err)
	}
	c := h.all()[0]
	for _, key := range []string{sizeQuery, "web"} {
		c.asked.calls.Store(key, admitted{}) // overdue
	}
	guests, err := h.Guests(t.Context())
	running := map[string]bool{}
	for _, g := range guests {
		running[g.Name] = g.Running && g.Memory > 0
	}
	if got := fmt.Sprint(running); err != nil || got != "map[test:false web:true]" {
		t.Errorf("Guests = %s, %v; want test stopped and web running", got, err)
	}
}

// Reading a FIFO hangs like a file on a dead server.
func TestHungDefinitionsLeaveSlotsForOthers(t *testing.T) {
	h := driver(t)
	fifo := t.TempDir() + "/hung.xml"
	if err := syscall.Mkfifo(fifo, 0o600); err != nil {
		t.Fatal(err)
	}
	c := h.all()[0]
	for i := range maxCalls {
		ctx, cancel := context.WithCancel(t.Context())
		onState(ctx, c, fmt.Sprint("hung", i), func(context.Context, *link) ([]byte, error) { cancel(); return os.ReadFile(fifo) })
	}
	if local, err := h.ReadState(t.Context(), vm("none"), vmrecord.Record{}); err != nil || local.Exists {
		t.Errorf("ReadState = %+v, %v", local, err)
	}
	eventually(t, "the readers to end", func() (err error) {
		if f, err := os.OpenFile(fifo, os.O_RDWR, 0); err == nil {
			f.Close()
		}
		for name := range c.state.asked.calls.Range {
			err = fmt.Errorf("%v hangs", name)
		}
		return err
	})
}

func TestStartActivatesPoolsAndNetworks(t *testing.T) {
	const volume, file = "<disk type='volume'><source pool='p' volume='v'/><target dev='vda'/></disk>", "<disk type='file'><source file='/dev/none/v'/><target dev='vda'/></disk>"
	for name, tt := range map[string]struct {
		kind, disk            string
		autostart, shared, up bool
	}{
		"volume":                   {"dir", volume, true, false, true},
		"file in the pool":         {"dir", file, true, false, true},
		"no autostart":             {"dir", volume, false, false, false},
		"unused":                   {"dir", "", true, false, false},
		"local group":              {"logical", file, true, false, true},
		"node with shared groups":  {"logical", file, true, true, false},
		"volume of a shared group": {"logical", volume, true, true, false},
	} {
		t.Run(name, func(t *testing.T) {
			var h *Host
			if tt.shared {
				h, _ = hostWithVolumes(t)
			} else {
				h = driver(t)
			}
			l, err := h.all()[0].take()
			if err != nil {
				t.Fatal(err)
			}
			defer l.close()
			p, err := l.StoragePoolDefineXML("<pool type='"+tt.kind+"'><name>p</name><source><name>none</name></source><target><path>/dev/none</path></target></pool>", 0)
			n, netErr := l.NetworkDefineXML("<network><name>n</name></network>")
			if err := errors.Join(err, netErr); err != nil {
				t.Fatal(err)
			}
			defer func() {
				p.Destroy()
				p.Undefine()
				p.Free()
				n.Destroy()
				n.Undefine()
				n.Free()
			}()
			if err := errors.Join(p.SetAutostart(tt.autostart), n.SetAutostart(tt.autostart),
				h.Start(t.Context(), vm("web"), withDevices(tt.disk+"<interface type='network'><source network='n'/></interface>"))); err != nil {
				t.Fatal(err)
			}
			pool, _ := p.IsActive()
			network, _ := n.IsActive()
			if pool != tt.up || network != tt.autostart {
				t.Errorf("pool active: %v, network active: %v; want %v, %v", pool, network, tt.up, tt.autostart)
			}
		})
	}
}

func TestFailingStartIsNotedOnce(t *testing.T) {
	h, noted := driver(t), 0
	h.note = func(string, string) { noted++ }
	svc := vm("web")
	svc.VM.XMLFile = t.TempDir() + "/web.xml"
	write(t, svc.VM.XMLFile, withDevices("<invalid/><disk device='invalid'/>"))
	record := vmrecord.Record{Disks: []vmrecord.Disk{{Target: "vdb", Source: "/a", Hotplugged: true, XML: "<disk><source file='/a'/><target dev='vdb'/></disk>"}}}
	for range 3 {
		if err := h.StartFrom(t.Context(), svc, record); err == nil {
			t.Fatal("the start succeeded")
		}
	}
	if noted != 1 {
		t.Errorf("%d notes; want 1", noted)
	}
}

func TestStartErrorIsOneLine(t *testing.T) {
	const lock = `2026-01-02T03:04:05.785462Z qemu-system-x86_64: -device {"driver":"ide-hd","file":{"a":1}}: Failed to get "write" lock` + "\nIs another process using the image [/a]?"
	const want = `cannot start VM "web": QEMU: Failed to get "write" lock; Is another process using the image [/a]?`
	for _, preamble := range []string{"process exited while connecting to monitor", "qemu unexpectedly closed the monitor", "QEMU unexpectedly closed the monitor (vm='web')"} {
		if got := (&StartError{VM: "web", Err: fault{libvirt.ERR_INTERNAL_ERROR, "internal error: " + preamble + ": " + lock}}).Error(); got != want {
			t.Errorf("got %q; want %q", got, want)
		}
	}
}
