package lab

import (
	"strings"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// The arm64 programs run a cluster of one under qemu-user. libvirtd and the guest are those of x86-64.
func TestARM64OneHost(t *testing.T) {
	prereq.Long(t)
	l := start(t, 1, "arm64.sh", "../../../bin/arm64/cmand", "../../../bin/arm64/clustat", "../../../bin/arm64/clusvcadm")
	h := l.Host("host1")
	shell(t, h, `for name in cmand clustat clusvcadm; do
		mv /usr/sbin/$name /usr/libexec; printf '#!/bin/sh\nexec arm64.sh /usr/libexec/%s "$@"\n' $name >/usr/sbin/$name; chmod +x /usr/sbin/$name; done`)
	if err := h.WriteFile(confFile, Article{Version: 1, Services: true}.Text(l.Hosts), 0o640); err != nil {
		t.Fatal(err)
	}
	if err := h.Define(t.Context(), Guest{Name: "vm1"}); err != nil {
		t.Fatal(err)
	}
	run(t, h, "/etc/rc.boot", "cmand")
	awaitService(t, 2*time.Minute, "vm:vm1", "disabled", h)
	if got := run(t, h, "sh", "-c", "readlink /proc/$(pgrep -ox cmand)/exe"); !strings.Contains(got, "aarch64") {
		t.Errorf("cmand runs as %q; want qemu-user", got)
	}
	run(t, h, "clusvcadm", "-e", "vm:vm1")
	eventually(t, time.Minute, "vm1 counts", counts(t, h, "vm1"))
	run(t, h, "virsh", "destroy", "vm1")
	eventually(t, 2*time.Minute, "cmand has restarted vm1", counts(t, h, "vm1"))
	run(t, h, "clusvcadm", "-d", "vm:vm1")
	if len(h.Processes(QEMU("vm1"))) > 0 {
		t.Error("the disabled vm1 still runs")
	}
}
