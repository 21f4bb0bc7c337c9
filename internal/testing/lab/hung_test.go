package lab

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// fabricAgent stands in for a SAN switch. It leaves the victim running.
const fabricAgent = "#!/bin/sh\ncat >/dev/null\n"

// markerScript is an init script whose service is a file.
const markerScript = `#!/bin/sh
case $1 in
start) touch /run/marker ;;
stop) rm -f /run/marker ;;
status) [ -e /run/marker ] || exit 3 ;;
esac
`

// TestHungCorosync pauses corosync on one of two fabric-fenced nodes. That node must stop
// its VM, and its service if it has one, before the other node starts them, and must not reset.
func TestHungCorosync(t *testing.T) {
	prereq.Long(t)
	t.Run("short token", func(t *testing.T) { hungCorosync(t, 2*time.Second, true) })
	for _, service := range []bool{false, true} {
		t.Run(fmt.Sprintf("service=%t", service), func(t *testing.T) { hungCorosync(t, 10*time.Second, service) })
	}
}

func hungCorosync(t *testing.T, token time.Duration, service bool) {
	r := newRig(t, 2)
	r.token = token
	r.devices = func(h *Host) string {
		return fmt.Sprintf(`<fencedevice name="san-%s" agent="/root/fence_san"/>`, h.Name)
	}
	r.node = func(h *Host) string {
		return fmt.Sprintf(`<fence><method name="fabric"><device name="san-%[1]s"/></method></fence><unfence><device name="san-%[1]s" action="on"/></unfence>`, h.Name)
	}
	if service {
		r.extra = `<service name="marker" autostart="0"><script name="marker" file="/root/marker"/></service>`
	}
	for _, h := range r.Hosts {
		for file, text := range map[string]string{"/root/fence_san": fabricAgent, "/root/marker": markerScript} {
			if err := h.WriteFile(file, text, 0o755); err != nil {
				t.Fatal(err)
			}
		}
	}
	r.form(t, r.host2)
	if service {
		run(t, r.host2, "clusvcadm", "-e", "service:marker", "-m", r.host2.ClusterName())
	}
	active := func(h *Host) bool {
		_, err := h.ReadFile("/run/marker")
		return err == nil || len(h.Processes(QEMU("vm2"))) > 0
	}
	began := time.Now()
	r.host2.Signal(syscall.SIGSTOP, Named("corosync"))
	eventually(t, 3*time.Minute, "host2 has stopped everything", func() string {
		recovered := active(r.host1)
		if !active(r.host2) {
			return ""
		}
		if recovered {
			t.Fatal("host1 began the recovery while host2 was still active")
		}
		return "it is active"
	})
	t.Logf("host2 was idle after %.1fs", time.Since(began).Seconds())
	awaitService(t, 3*time.Minute, "vm:vm2", "started "+r.host1.ClusterName(), r.host1)
	if service {
		awaitService(t, time.Minute, "service:marker", "started "+r.host1.ClusterName(), r.host1)
	}
	t.Logf("host1 had recovered after %.1fs", time.Since(began).Seconds())
	if log := cmandLog(t, r.host2); !r.host2.On() || strings.Contains(log, "rebooting this node") || strings.Contains(log, "cmand is killing them") {
		t.Errorf("host2 was reset, or blamed its watchdog process:\n%s", log)
	}
	r.checkNeverTwice(t, "vm2")
}
