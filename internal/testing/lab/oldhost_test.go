package lab

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// TestOldSystemDisk replaces host3, and boots the old machine while the new one is cut off and runs a guest. host4 plays
// the old machine.
func TestOldSystemDisk(t *testing.T) {
	prereq.Long(t)
	const files, remedy = "etc/cluster var/lib/cmand", "/var/lib/cmand/installation.json"
	l := rack(t, 4, programs(t)...)
	p := witnessPairIn(t, l, "vm1")
	all, guest, host3, old := l.Hosts, p.guests[0], l.Hosts[2], l.Hosts[3]
	l.Hosts = all[:3]
	t.Cleanup(func() { l.Hosts = all })
	p.setUpThree(t)
	p.prove(t, host3)
	unproven := "clustat --check | grep 'unproven.*" + host3.Name + "'"
	awaitScript(t, p.host1, "! "+unproven)

	p.stopCluster(t, host3)
	shell(t, host3, fmt.Sprintf("cd /; tar -cf %s/old.tar %s; for dir in %[2]s; do find $dir -mindepth 1 -delete; done", SharedDir, files))
	must(t, host3.Enable(false))
	must(t, host3.PowerOff())
	must(t, host3.PowerOn(t.Context()))
	p.share.mount(t, host3)
	wantOutput(t, p.host1, "ccs --joinnode"+withBMCs(host3), "has joined")
	p.awaitWhole(t)
	t.Run("the new host is unproven", func(t *testing.T) { awaitOutputWithin(t, time.Minute, p.host1, "unproven", "sh", "-c", unproven) })
	p.place(t, host3, guest)

	setBMCs(t, false, host3)
	must(t, host3.Cut(t.Context(), Cluster))
	awaitCheck(t, p.host1, "is unreachable")
	shell(t, old, fmt.Sprintf("set -e; tar -C / -xf %s/old.tar; hostname %s; ip addr flush dev eth1; ip addr add %s/24 dev eth1",
		SharedDir, host3.FQDN(), host3.Address(Cluster)))
	key, err := p.host1.ReadFile(authkey) // the replacement has changed it, and an administrator may copy it
	must(t, err)
	must(t, old.WriteFile(authkey, key, 0o400))
	for _, h := range all[:2] {
		shell(t, h, "ip neigh flush all")
	}
	p.step(t, "the old machine stays out", func(t *testing.T) {
		p.startUnit(t, old)
		eventually(t, vmDeadline, "its cmand exits", func() string {
			if guest.checkHistory(t); t.Failed() {
				t.FailNow()
			}
			time.Sleep(time.Second)
			exited := len(old.Processes(Named("cmand"))) == 0
			return map[bool]string{false: cmandLog(t, old)}[exited]
		})
		if log := cmandLog(t, old); !strings.Contains(log, "this host has been replaced") || !strings.Contains(log, "remove "+remedy) || strings.Contains(log, "copy /etc") {
			t.Errorf("its log lacks the cause or the remedy:\n%s", log)
		}
		if left := old.Processes(Named("corosync")); len(left) > 0 {
			t.Errorf("its corosync keeps the node's vote: %v", left)
		}
		time.Sleep(15 * time.Second) // for a wrong start
		guest.continues(t, time.Now(), host3)
		p.wantCopies(t, guest.name, 1)
	})
	p.step(t, "it returns by the remedy", func(t *testing.T) {
		l.Hosts = []*Host{p.host1, p.host2, old}
		p.awaitRestart(t, guest, func() {
			must(t, host3.PowerOff())
			run(t, old, "rm", remedy)
			p.startUnit(t, old)
		})
		p.awaitWhole(t)
	})
}
