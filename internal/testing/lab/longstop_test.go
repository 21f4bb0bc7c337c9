package lab

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// After its power button, vm1 writes for longer than the default stop timeout, and vm2 hangs.
func TestStopOfAWritingGuest(t *testing.T) {
	prereq.Long(t)
	r := newRig(t, 2)
	r.devices = func(h *Host) string { return ipmi("power-"+h.Name, h.PowerAddress(), "") }
	r.node = func(h *Host) string {
		return fmt.Sprintf(`<fence><method name="power"><device name="power-%s"/></method></fence>`, h.Name)
	}
	r.form(t, r.Hosts...)
	for _, c := range []struct {
		host     *Host
		shutdown string
		clean    bool
	}{
		{r.host1, `for i in $(seq 36); do sleep 5; dd if=/dev/zero of=/dev/vda seek=8 count=1 conv=fsync; done`, true},
		{r.host2, "sleep 3600", false},
	} {
		h, vm := c.host, homeVM(c.host)
		slowInit := ` rdinit=/bin/busybox -- sh -c "/bin/busybox sed '/echo .power button/i ` + c.shutdown + `' /init >/slow; exec /bin/busybox sh /slow"`
		definition := strings.Replace(Guest{Name: vm, Unit: h.number}.XML(), "</cmdline>", slowInit+"</cmdline>", 1)
		if err := h.WriteFile("/root/slow.xml", definition, 0o644); err != nil {
			t.Fatal(err)
		}
		run(t, h, "virsh", "define", "/root/slow.xml")
		run(t, h, "clusvcadm", "-R", "vm:"+vm)
		awaitScript(t, h, "grep -A1 'disk boots=2' "+consoleFile(vm)+" | grep seq=")
		t.Run(vm, func(t *testing.T) {
			t.Parallel()
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
			defer cancel()
			var onTerminal sync.WaitGroup
			defer onTerminal.Wait()
			if c.clean {
				onTerminal.Go(func() { wantStopExplained(ctx, t, r.host2, "vm:"+vm) })
			}
			out, err := r.host1.Run(ctx, "clusvcadm", "-d", "vm:"+vm)
			if err != nil || out.Stdout != "Local machine disabling vm:"+vm+"...Success\n" || strings.Contains(out.Stderr, "was destroyed") == c.clean {
				t.Errorf("clusvcadm -d = %+v, %v; want a clean stop: %v", out, err, c.clean)
			}
			if text, err := h.ConsoleText(vm); err != nil || (strings.Count(text, "power button") == 2) != c.clean {
				t.Errorf("the guest has completed %d shutdowns (%v); want a clean stop: %v", strings.Count(text, "power button"), err, c.clean)
			}
		})
	}
}

// wantStopExplained requests a long stop on a terminal.
func wantStopExplained(ctx context.Context, t *testing.T, h *Host, service string) {
	want := regexp.MustCompile(`(?s)` + service + ` is stopping: the guest has not shut down within 120 s; .* until about \d\d:\d\d:\d\d \S+; clusvcadm --force-off ` +
		service + ` ends the wait.*\.\.\.Success`)
	out, err := h.Run(ctx, "script", "-qc", "clusvcadm --shutdown "+service, "/dev/null")
	if err != nil || !want.MatchString(out.Stdout) {
		t.Errorf("clusvcadm --shutdown on a terminal = %+v, %v; want %s", out, err, want)
	}
}
