package lab

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// stopAndStartCmand replaces systemctl on the lab's hosts.
const stopAndStartCmand = startCmand + `[ "$*" != "stop cmand.service" ] || { pkill -TERM -x cmand; while pgrep -x -r R,S,D cmand >/dev/null; do sleep 0.1; done; }
`

// TestRebuild rebuilds a cluster on blank nodes from one backup. It then removes a node, releases
// the VM and removes a dead node, and none of that restarts the guest.
func TestRebuild(t *testing.T) {
	prereq.Long(t)
	c := &vmCluster{story: newRig(t, 3).story, vms: `<vm name="win" autostart="0" migrate_options="--unsafe"/><vm name="off"/>`}
	host1, host2, host3, began := c.host1, c.host2, c.Host("host3"), time.Now()
	text := c.conf()
	for _, h := range c.Hosts {
		must(t, h.WriteFile(confFile, text, 0o640))
		must(t, h.WriteFile("/usr/sbin/systemctl", stopAndStartCmand, 0o755))
		must(t, h.Start(t.Context(), "cmand"))
	}
	c.awaitMembers(t, vmDeadline, c.Hosts...)
	guest := installStatefulGuest(t, host1)
	enable(t, host1, "win")
	run(t, host1, "clusvcadm", "-d", "vm:off")
	guest.write(t, host1, "before the backup")
	const backup = SharedDir + "/backup.tar.gz"
	wantOutput(t, host2, "ccs --savecluster "+backup+" && stat -c %a "+backup, "and 1 VM record", "600")
	wantOutput(t, host2, "ccs -i --restorecluster "+backup, "cmand is running on")

	for _, h := range c.Hosts {
		must(t, h.PowerOff())
	}
	must(t, c.PowerOn(t.Context()))
	for _, h := range c.Hosts {
		shell(t, h, "virsh undefine win --nvram --tpm || true; rm -rf /etc/cluster/cluster.conf* /etc/cluster/authkey* /var/lib/cmand/* /var/lib/corosync/* /var/lib/libvirt/swtpm/* /var/lib/libvirt/qemu/nvram/*")
		must(t, h.WriteFile("/usr/sbin/systemctl", stopAndStartCmand, 0o755))
	}
	t.Log(run(t, host3, "ccs", "--restorecluster", backup))
	run(t, host3, "ccs", "--startall")
	guest.awaitWrite(t, c.ownerOf(t, "vm:win"), "after the restore") // it was enabled, although autostart is 0
	awaitService(t, vmDeadline, "vm:off", "disabled", host1)

	if c.ownerOf(t, "vm:win") != host3 {
		run(t, host1, "clusvcadm", "-M", "vm:win", "-m", host3.ClusterName())
	}
	t.Log(run(t, host1, "ccs", "--retirenode", host3.ClusterName()))
	awaitWitness(t, SharedDir, host1, host2)
	if left := run(t, host3, "sh", "-c", "find /var/lib/cmand -type f; find /etc/cluster /run/cluster -name 'authkey*' -o -name 'cluster.conf*'"); left != "" {
		t.Errorf("the removed node keeps:\n%s", left)
	}
	guest.write(t, c.ownerOf(t, "vm:win"), "after the removal of its node")
	c.notFenced(t, began)

	if c.ownerOf(t, "vm:win") != host1 {
		run(t, host1, "clusvcadm", "-M", "vm:win", "-m", host1.ClusterName())
	}
	run(t, host1, "virsh", "undefine", "win", "--keep-nvram", "--keep-tpm") // as if it had been created from a file
	wantOutput(t, host1, "ccs --releasevm win", "keeps running on "+host1.ClusterName())
	guest.write(t, host1, "after its release")
	wantOutput(t, host1, "virsh list --persistent --name; clustat | grep -c vm:win", "win\n", "\n0\n")

	guest.wantNoFurtherBoot(t, c.Hosts...)
	must(t, host2.PowerOff())
	eventually(t, 45*time.Second, "the dead node is removed", func() string {
		if out := try(t, host1, "ccs", "--retirenode", host2.ClusterName()); !strings.Contains(out.Stdout, "Removed") {
			return out.Stderr
		}
		return ""
	})
	awaitNodes(t, c.Hosts[:1], "host1", "votes 1 of 1, quorum 1, Quorate")
	guest.write(t, host1, "after the removal of a dead node")
	guest.wantNoFurtherBoot(t, host1)

	// A single node needs no corosync, but must stop the one that the larger cluster has left.
	host1.Signal(syscall.SIGKILL, Named("cmand"))
	must(t, host1.Start(t.Context(), "cmand"))
	eventually(t, 30*time.Second, "cmand answers again", func() string { return try(t, host1, "cman_tool", "wait", "-q", "-t", "30").Stderr })
	run(t, host1, "ccs", "--stopall")
	if left := host1.Processes(Named("corosync")); len(left) > 0 {
		t.Errorf("corosync still runs after the last node has stopped: %v", left)
	}
}

// wantNoFurtherBoot checks that the guest has written its state only when the test expected it.
func (g *statefulGuest) wantNoFurtherBoot(t *testing.T, hosts ...*Host) {
	t.Helper()
	time.Sleep(2 * time.Second) // after an unnoticed boot, the write for the last key press is still to come
	for _, h := range hosts {
		text, _ := h.ConsoleText(g.name) // a host on which the guest never ran has no console
		if writes := len(stateLine.FindAllString(text, -1)); writes != g.seen[h] {
			t.Errorf("the guest wrote its state %d times on %s; want %d", writes, h.Name, g.seen[h])
		}
	}
}

// ownerOf waits until a service is started, and returns its host.
func (s *story) ownerOf(t *testing.T, service string) (owner *Host) {
	t.Helper()
	eventually(t, time.Minute, service+" is started", func() string {
		st := clustat(t, s.host1)
		if st == nil {
			return "clustat has no answer"
		}
		for _, owner = range s.Hosts {
			if st.service(service) == "started "+owner.ClusterName() {
				return ""
			}
		}
		return st.service(service)
	})
	return owner
}
