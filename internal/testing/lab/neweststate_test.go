package lab

import (
	"errors"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/prereq"
)

// formWith forms the cluster with the given attributes of <cman>.
func (c *diskCluster) formWith(t *testing.T, cman string) {
	text := strings.Replace(c.conf(`tko="40"`, ""), "<totem ", "<cman "+cman+"/><totem ", 1)
	for _, h := range c.Hosts {
		must(t, h.WriteFile(confFile, text, 0o640))
	}
	c.restore(t)
}

func stopCmand(t *testing.T, h *Host) {
	t.Helper()
	h.Signal(syscall.SIGTERM, Named("cmand"))
	awaitMatch(t, h, "^0\n", "pgrep", "-cx", "qdiskd|cmand")
}

// A disk with the default timings stalls for 30 s, first while a node dies and then on the lone survivor.
func TestDiskMatrixPathFailover(t *testing.T) {
	prereq.Long(t)
	const stall = 30 * time.Second
	c := newDiskCluster(t, 2)
	c.form(t, "", "")
	defer c.untouched(t, c.host1)()
	repair := hangDisk(t, c.host1)
	time.Sleep(2 * time.Second)
	must(t, c.host2.PowerOff())
	time.Sleep(stall - 2*time.Second)
	if started := c.host1.Processes(QEMU(vmOf(c.host2))); len(started) > 0 {
		t.Error("the undecided node has started its peer's VM")
	}
	repair()
	c.awaitTakeover(t, c.host2, c.host1)

	repair = hangDisk(t, c.host1)
	time.Sleep(stall)
	repair()
	c.awaitDisk(t, "votes", c.Hosts[:1], func(d cluster.QuorumDevice) bool { return d.Voting && d.Problem == "" })
}

// A node that thaws after its peer has run alone waits. It leaves the vote to that peer when the
// peer returns behind a broken link.
func TestDiskMatrixOutdatedNode(t *testing.T) {
	prereq.Long(t)
	c := newDiskCluster(t, 2)
	c.formWith(t, `quorum_dev_poll="15000"`)
	stale, current := c.host1, c.host2
	stack := func(p Process) bool { return p.Name == "qdiskd" || p.Name == "corosync" || p.Name == "cmand" }
	stale.SetSwitch(Switch{Mute: true})
	stale.Signal(syscall.SIGSTOP, stack)
	awaitMatch(t, current, "Nodes: 1\n", "cman_tool", "status")
	run(t, current, "clusvcadm", "-d", "vm:"+vmOf(current))
	stopCmand(t, current)
	stale.Signal(syscall.SIGCONT, stack)
	awaitMatch(t, stale, "ran the cluster more recently", "clustat", "--history")
	if started := stale.Processes(QEMU(vmOf(current))); len(started) > 0 {
		t.Error("the outdated node has started a VM that was disabled")
	}

	must(t, stale.Cut(t.Context(), Cluster))
	must(t, current.Start(t.Context(), "cmand"))
	awaitMatch(t, current, "Member Status: Quorate", "clustat")
	awaitMatch(t, stale, "leaves the votes to node 2", "cat", "/var/log/cluster/qdiskd.log")
}

// Two UPSs run out one after the other. The node that went first waits only if it has missed a change.
func TestDiskMatrixMissedChange(t *testing.T) {
	prereq.Long(t)
	c := newDiskCluster(t, 2)
	c.formWith(t, `quorum_dev_poll="15000"`)
	first, second := c.host1, c.host2
	startAlone := func() {
		first.SetSwitch(Switch{})
		second.SetSwitch(Switch{Mute: true}) // so that the fencing does not power it on
		must(t, first.PowerOn(t.Context()))
		must(t, first.Ensure(t.Context(), "cmand"))
	}
	shell(t, first, "clusvcadm --sync vm:vm1; clusvcadm --sync vm:vm2")
	must(t, first.PowerOff())
	c.awaitTakeover(t, first, second)
	shell(t, second, "clusvcadm --sync vm:vm1; cman_tool status | grep 'Nodes: 1'")
	must(t, errors.Join(first.PowerOff(), second.PowerOff()))
	startAlone()
	awaitMatch(t, first, "Member Status: Quorate", "clustat")

	second.SetSwitch(Switch{})
	c.restore(t)
	t.Log("the node fails to store a record")
	shell(t, first, "mount --bind -o ro /var/lib/cmand/records /var/lib/cmand/records")
	run(t, second, "virsh", "desc", "vm2", "--live", "changed")
	awaitMatch(t, second, "store failed on 1", "cat", "/var/log/cmand.log")
	time.Sleep(2 * time.Second)
	must(t, errors.Join(second.PowerOff(), first.PowerOff()))
	startAlone()
	awaitMatch(t, first, "ran the cluster more recently", "clustat", "--history")
}

func TestDiskMatrixRepairedNode(t *testing.T) {
	prereq.Long(t)
	repairedNode(t, "disk")
}

func TestDiskMatrixRepairedNodeTwoNode(t *testing.T) {
	prereq.Long(t)
	repairedNode(t, "two_node")
}

func TestDiskMatrixRepairedNodeWarns(t *testing.T) {
	prereq.Long(t)
	repairedNode(t, "warn")
}

// repairedNode has each node run the cluster without the other. The later work stays, and the history names the rest.
func repairedNode(t *testing.T, quorum string) {
	c := newDiskCluster(t, 2)
	first, second := c.host1, c.host2
	shell(t, first, "cd "+SharedDir+`; truncate -s 1M base; sed -i "s,</domain>,<devices><disk type='file'><source file='$PWD/base'/><target dev='vda'/></disk></devices>&," vm1.xml`)
	text := c.conf(`tko="40"`, "")
	pairs := map[string]string{"two_node": twoNode, "warn": `<cman two_node="1" expected_votes="1" stale_state="warn"/>`}
	if cman := pairs[quorum]; cman != "" {
		text = regexp.MustCompile(`<quorumd .*</quorumd>`).ReplaceAllString(text, cman)
	}
	for _, h := range c.Hosts {
		must(t, h.WriteFile(confFile, text, 0o640))
		must(t, h.Start(t.Context(), "cmand"))
	}
	awaitService(t, 2*time.Minute, "vm:vm1", "started "+first.ClusterName(), c.Hosts...)
	run(t, first, "clusvcadm", "--sync", "vm:vm1")
	stopCmand(t, first)
	awaitService(t, 2*time.Minute, "vm:vm1", "started "+second.ClusterName(), second)
	shell(t, second, "clusvcadm -Z vm:vm1; clusvcadm -U vm:vm1; clusvcadm --sync vm:vm1")
	stopCmand(t, second)

	must(t, first.Start(t.Context(), "cmand"))
	evidence := map[string]string{"disk": "ran the cluster more recently", "two_node": "may have run the cluster more recently"}
	if why := evidence[quorum]; why != "" {
		awaitMatch(t, first, why+".*run 'cman_tool expected -e 1'", "clustat", "--history")
		run(t, first, "cman_tool", "expected", "-e", "1")
	}
	awaitService(t, 2*time.Minute, "vm:vm1", "started "+first.ClusterName(), first)
	run(t, first, "virsh", "snapshot-create-as", "vm1", "--disk-only", "--no-metadata", "--diskspec", "vda,file="+SharedDir+"/overlay")
	run(t, first, "clusvcadm", "--sync", "vm:vm1")
	run(t, first, "clusvcadm", "-d", "vm:vm1")

	must(t, c.PowerOn(t.Context()))
	must(t, second.Ensure(t.Context(), "cmand"))
	awaitMatch(t, first, "the VM record on "+second.ClusterName()+" has changes that the cluster's record lacks", "clustat", "--history")
	awaitService(t, 2*time.Minute, "vm:vm2", "started "+second.ClusterName(), c.Hosts...)
	run(t, first, "clusvcadm", "-e", "vm:vm1", "-m", second.ClusterName())
	if disks := run(t, second, "virsh", "domblklist", "vm1"); !strings.Contains(disks, "/overlay") {
		t.Errorf("the VM runs on its backing file:\n%s", disks)
	}
}
