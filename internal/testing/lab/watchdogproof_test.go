package lab

import (
	"strings"
	"testing"

	"fangnetz/internal/testing/prereq"
)

// TestWatchdogDrivers proves real drivers on a pair with a witness: i6300esb on host1, and softdog on host2. The
// clocks run at real time, because the emulated device does.
func TestWatchdogDrivers(t *testing.T) {
	prereq.Long(t)
	r := newSlowedSANRig(t, 2, 1)
	config := r.withWitness(t, r.QEMUClusterConf(""))
	for h, module := range map[*Host]string{r.host1: "i6300esb", r.host2: "softdog nowayout=1"} {
		r.check(t, h.WriteFile(confFile, config, 0o640))
		r.check(t, h.WriteFile("/etc/rc.local", "modprobe "+module+"; /etc/rc.boot libvirtd cmand", 0o644))
		h.SetSwitch(Switch{Mute: true}) // only the watchdog can reset the host
		r.check(t, h.PowerOn(t.Context()))
	}
	whole := func(t *testing.T) {
		for _, h := range r.Hosts {
			r.check(t, h.AwaitSSH(t.Context()))
			r.await(t, h, "[ $(clustat --json | grep -o '\"capacity\"' | wc -l) = 2 ]")
		}
	}
	prove := func(t *testing.T, victim, tester *Host, driver string) {
		whole(t)
		out := r.sh(t, tester, "fence_check --prove "+victim.ClusterName())
		if t.Log(out); !strings.Contains(out, driver) || !strings.Contains(out, "has rejoined") {
			t.Errorf("want a reset by %s", driver)
		}
	}
	const stop = "pkill -x cmand; while pgrep -x cmand; do sleep 1; done; "
	r.step(t, "i6300esb", func(t *testing.T) { prove(t, r.host1, r.host2, "i6300ESB") })
	r.step(t, "nowayout spares a host whose cmand has stopped", func(t *testing.T) {
		r.wantOutput(t, r.host2, stop+"sleep 25; cat /sys/class/watchdog/watchdog0/timeout; /etc/rc.boot cmand", "600")
	})
	r.step(t, "softdog", func(t *testing.T) { prove(t, r.host2, r.host1, "Software Watchdog") })
	r.step(t, "a driver that cannot reset is refused", func(t *testing.T) {
		r.sh(t, r.host1, stop+"modprobe -r i6300esb; modprobe softdog soft_noboot=1; /etc/rc.boot cmand")
		r.awaitLog(t, r.host1, "loaded with soft_noboot")
		r.await(t, r.host2, "clustat --check | grep 'fence_watchdog cannot fence host1'")
	})
}
