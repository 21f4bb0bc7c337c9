package lab

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/model/timing"
	"fangnetz/internal/testing/prereq"
)

// rebootFailoverLimit guards the waits for a failover, which include the lease of a lone node.
const rebootFailoverLimit = 10 * time.Minute

// TestFailoverDuringHooks pulls the cord of the host that runs the guest, while the other host of a pair with a
// witness is drained and runs the hooks of a rolling reboot. No command follows the fault.
func TestFailoverDuringHooks(t *testing.T) {
	prereq.Long(t)
	l, web := drainForReboot(t)
	pulled := pullCordOf(t, l.host1)
	awaitOutputWithin(t, rebootFailoverLimit, l.host2, "when the upgrade hooks there have ended", "clustat", "--json")
	if guests := run(t, l.host2, "virsh", "-q", "list", "--name"); strings.TrimSpace(guests) != "" {
		t.Errorf("%q has started beside the hooks", guests)
	}
	run(t, l.host2, "rm", hookGate)
	measured(t, "pulled cord to next write", pulled, web.awaitWrite(t, rebootFailoverLimit, pulled, l.host2).at)
	awaitOutputWithin(t, time.Minute, l.host2, "no other node can run vm:web", "clustat", "--json")
}

// TestFailoverDuringReboot pulls that cord while the other host is down.
func TestFailoverDuringReboot(t *testing.T) {
	prereq.Long(t)
	l, web := drainForReboot(t)
	run(t, l.host2, "rm", hookGate)
	awaitOutputWithin(t, vmDeadline, l.host2, haltedFile, "ls", haltedFile)
	allSucceed(t, l.host2.PowerOff())
	pulled := pullCordOf(t, l.host1)
	allSucceed(t, l.host2.PowerOn(t.Context()))
	l.equip(t, l.host2)
	allSucceed(t, l.host2.Start(t.Context(), "cmand"))
	measured(t, "pulled cord to next write", pulled, web.awaitWrite(t, rebootFailoverLimit, pulled, l.host2).at)
}

// hookGate is a file whose removal ends the hook of drainForReboot.
const hookGate = "/root/hook-runs"

// drainForReboot returns a pair with a witness, whose guest has migrated to host1 for the reboot of host2. The hook of
// host2 is running.
func drainForReboot(t *testing.T) (*outageLab, writer) {
	hosts := rack(t, 2, programs(t)...)
	for _, h := range hosts.Hosts {
		h.AddWatchdog(timing.DeviceTimeout)
	}
	allSucceed(t, hosts.PowerOn(t.Context()))
	l := &outageLab{story: &story{Lab: hosts, host1: hosts.Hosts[0], host2: hosts.Hosts[1]}}
	web := l.guest(t, writer{name: "web"})
	text, err := hosts.AddWitness(t.Context(), strings.NewReplacer(
		"<rm>", `<rm remember_state="1">`,
		`post_join_delay="300"`, `post_join_delay="150"`,
	).Replace(pairConf(hosts, 1, 5000, "", `<vm name="web" autostart="0"/>`)))
	must(t, err)
	for _, h := range l.Hosts {
		l.equip(t, h)
		allSucceed(t, h.WriteFile(confFile, text, 0o640), h.Start(t.Context(), "cmand"))
	}
	l.awaitMembers(t, vmDeadline, l.Hosts...)
	awaitOnEach(t, deviceVotes, l.Hosts...)
	t.Cleanup(func() {
		if boots := web.checkHistory(t); boots != 2 {
			t.Errorf("web has booted %d times; want 2", boots)
		}
	})
	run(t, l.host2, "clusvcadm", "-e", "vm:web", "-m", l.host2.ClusterName())
	web.awaitWrite(t, vmDeadline, time.Time{}, l.host2)
	allSucceed(t, l.host2.WriteFile("/usr/local/sbin/reboot", fmt.Sprintf(rebootScript, fmt.Sprintf(stopDaemon, "cmand")), 0o755),
		l.host2.WriteFile("/etc/cluster/upgrade.d/wait", "#!/bin/sh\ntouch "+hookGate+"\nwhile [ -e "+hookGate+" ]; do sleep 0.2; done\n", 0o755))
	awaitOutputWithin(t, time.Minute, l.host1, "all services stay down", "clusvcadm", "--reboot", l.host2.ClusterName(), "--dry-run")
	run(t, l.host1, "clusvcadm", "--reboot", l.host2.ClusterName(), "--no-wait")
	awaitOutputWithin(t, vmDeadline, l.host2, hookGate, "ls", hookGate)
	web.continues(t, time.Now(), l.host1)
	return l, web
}

// pullCordOf takes the power from a host and from its BMC, and returns when that was.
func pullCordOf(t *testing.T, h *Host) time.Time {
	h.SetSwitch(Switch{Mute: true})
	allSucceed(t, h.PowerOff())
	return time.Now()
}

// awaitOutputWithin repeats a command until it succeeds and prints a text.
func awaitOutputWithin(t *testing.T, limit time.Duration, h *Host, want string, argv ...string) {
	t.Helper()
	eventually(t, limit, fmt.Sprintf("%s on %s prints %q", argv[0], h.Name, want), func() string {
		out := try(t, h, argv...)
		if text := out.Stdout + out.Stderr; out.Exit != 0 || !strings.Contains(text, want) {
			time.Sleep(500 * time.Millisecond)
			return fmt.Sprintf("exit status %d: %s", out.Exit, text)
		}
		return ""
	})
}
