package lab

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

const restartHook = "#!/bin/sh\npkill -KILL -x cmand\nwhile pgrep -x -r R,S,D cmand >/dev/null; do sleep 0.1; done\n/etc/rc.boot cmand\n"

// TestRollingReboot reboots a pair whose guest keeps writing. The first hook kills cmand and starts it again.
// The second fails once on host2, which stops the plan until it is requested again. So does a guest that starts just before
// the reboot.
func TestRollingReboot(t *testing.T) {
	prereq.Long(t)
	l := newOutageLab(t, 2)
	web := l.guest(t, writer{name: "web"})
	l.form(t, "")
	l.enable(t, web)
	for _, h := range l.Hosts {
		allSucceed(t, h.WriteFile("/usr/local/sbin/reboot", fmt.Sprintf(rebootScript, fmt.Sprintf(stopDaemon, "cmand")), 0o755),
			h.WriteFile("/etc/cluster/upgrade.d/1-restart", restartHook, 0o755),
			h.WriteFile("/etc/cluster/upgrade.d/2-note", "#!/bin/sh\necho \"beside [$(virsh -q list --name)]\" >>/root/hooks\n! rm /root/fail\n", 0o755))
	}
	began := time.Now()
	run(t, l.host2, "touch", "/root/fail")
	if out := try(t, l.host1, "clusvcadm", "--reboot", "all"); out.Exit == 0 || !strings.Contains(out.Stderr, "2-note failed") {
		t.Fatalf("the first request: exit status %d, %s%s", out.Exit, out.Stdout, out.Stderr)
	}
	allSucceed(t, l.host2.WriteFile("/root/stray.xml", fmt.Sprintf(idleVM, "stray", 1, ""), 0o644),
		l.host2.WriteFile("/etc/cluster/upgrade.d/3-guest", "#!/bin/sh\nrm $0\nvirsh create /root/stray.xml\n", 0o755))
	if out := try(t, l.host1, "clusvcadm", "--reboot", "all"); out.Exit == 0 || !strings.Contains(out.Stderr, "stray") {
		t.Fatalf("the second request: exit status %d, %s%s", out.Exit, out.Stdout, out.Stderr)
	}
	run(t, l.host2, "virsh", "destroy", "stray")
	eventually(t, time.Minute, "the preview passes", func() string {
		if out := try(t, l.host1, "clusvcadm", "--reboot", "all", "--dry-run"); out.Exit != 0 {
			return out.Stdout + out.Stderr
		}
		return ""
	})
	run(t, l.host1, "clusvcadm", "--reboot", "all", "--no-wait")
	for _, h := range []*Host{l.host2, l.host1} {
		eventually(t, vmDeadline, h.Name+" halts", func() string {
			if _, err := h.ReadFile(haltedFile); err != nil {
				return err.Error()
			}
			return ""
		})
		allSucceed(t, h.PowerOff(), h.PowerOn(t.Context()))
		l.equip(t, h)
		allSucceed(t, h.Start(t.Context(), "cmand"))
	}
	web.continues(t, time.Now(), l.host1)
	awaitOutput(t, l.host2, `"step": "done"`, 2, "clustat", "--json")
	for h, runs := range map[*Host]int{l.host1: 1, l.host2: 3} {
		if got := run(t, h, "cat", "/root/hooks"); got != strings.Repeat("beside []\n", runs) {
			t.Errorf("the hook of %s has noted %q", h.Name, got)
		}
	}
	for _, e := range l.PowerEvents(began) {
		if strings.HasPrefix(e.Asked, "set") {
			t.Errorf("a host was fenced: %+v", e)
		}
	}
}
