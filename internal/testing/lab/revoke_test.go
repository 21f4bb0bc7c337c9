package lab

import (
	"strings"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// TestFormerHostLosesItsAccess replaces the dead host3, and then retires it while it is dead again. No BMC password may
// be an argument of ipmitool meanwhile.
func TestFormerHostLosesItsAccess(t *testing.T) {
	prereq.Long(t)
	s := &story{Lab: start(t, 3, programs(t)...), watches: map[string]*Watch{}}
	s.host1, s.host2 = s.Hosts[0], s.Hosts[1]
	host3, remaining := s.Hosts[2], s.Hosts[:2]
	s.prepareSetup(t)
	removeInBandIPMI(t, host3)
	for _, h := range remaining {
		shell(t, h, "mv /usr/bin/ipmitool /usr/bin/ipmitool.real")
		must(t, h.WriteFile("/usr/bin/ipmitool", "#!/bin/sh\necho \"$*\" >>/root/ipmitool.log\nexec /usr/bin/ipmitool.real \"$@\"\n", 0o755))
	}
	wantOutput(t, s.host1, "ccs --setup alpha"+withBMCs(s.Hosts...), "Cluster alpha is running")
	key := s.keys(t, s.Hosts...)
	// revoke gives host3 a login as set-up does, runs a command that must end it, and waits for a new corosync key.
	revoke := func(command, message string, members ...*Host) {
		t.Helper()
		for _, h := range remaining {
			shell(t, h, "echo ssh-ed25519 AAAAformer fangnetz@"+host3.ClusterName()+" >>/root/.ssh/authorized_keys")
		}
		out := run(t, s.host1, "sh", "-c", command+" 2>&1")
		t.Log(out)
		if !strings.Contains(out, message) {
			t.Fatalf("%s does not print %q", command, message)
		}
		for _, h := range remaining {
			awaitScript(t, h, "! grep AAAAformer /root/.ssh/authorized_keys")
			eventually(t, time.Minute, h.Name+" has a new key", func() string {
				now, _ := h.ReadFile(authkey)
				return map[bool]string{true: "it has the old one"}[now == key]
			})
		}
		awaitScript(t, s.host1, "clustat >/root/status && ! grep -i maintenance /root/status")
		key = s.keys(t, members...)
	}
	kill := func() {
		shell(t, host3, "find /etc/cluster /var/lib/cmand -mindepth 1 -delete")
		must(t, host3.Enable(false))
		run(t, s.host1, "fence_node", host3.ClusterName())
		awaitScript(t, s.host1, "clustat | grep '"+host3.ClusterName()+".*Offline'")
		must(t, host3.PowerOff())
	}
	kill()
	must(t, host3.PowerOn(t.Context()))
	revoke("ccs --joinnode"+withBMCs(host3), "has joined", s.Hosts...)
	kill()
	revoke("ccs --retirenode "+host3.ClusterName(), "Removed "+host3.ClusterName(), remaining...)
	awaitWitness(t, chosenWitness, remaining...)
	calls := run(t, s.host1, "cat", "/root/ipmitool.log") + run(t, s.host2, "cat", "/root/ipmitool.log")
	if !strings.Contains(calls, "chassis power off") || strings.Contains(calls, " -P ") {
		t.Errorf("ipmitool has not fenced, or has a password among its arguments:\n%s", calls)
	}
}
