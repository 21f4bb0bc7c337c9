package lab

import (
	"testing"

	"fangnetz/internal/testing/prereq"
)

// TestSharedDefinitions runs a VM whose file in cluster.conf is libvirt's own on both hosts.
// TestVMChanges covers one such file per host.
func TestSharedDefinitions(t *testing.T) {
	prereq.Long(t)
	c := newVMCluster(t)
	c.addVM(t, "own", `path="/etc/libvirt/qemu"`, "")
	for _, h := range c.Hosts {
		inShared(t, h, "mkdir -p definitions; mount --bind definitions /etc/libvirt/qemu")
	}
	inShared(t, c.host1, "virsh define own.xml")
	inShared(t, c.host2, "virsh define "+ownXML)
	c.form(t)
	enable(t, c.host1, "own")
	inShared(t, c.host1, "virsh blockcopy own hda $PWD/own.copy --format qcow2 --transient-job --pivot --wait; clusvcadm --sync own")
	for _, to := range []*Host{c.host2, c.host1} {
		run(t, to, "clusvcadm", "-M", "vm:own", "-m", to.ClusterName())
		wantOutput(t, to, "virsh domblklist own", "own.copy")
		run(t, to, "test", "-s", ownXML)
	}
	inShared(t, c.host1, "truncate -s 1M own.raw; virsh attach-disk own $PWD/own.raw vdb --persistent; clusvcadm --sync own")

	must(t, c.host1.PowerOff())
	awaitService(t, vmDeadline, "vm:own", "started "+c.host2.ClusterName(), c.host2)
	wantOutput(t, c.host2, "virsh domblklist own", "own.copy", "own.raw")
	run(t, c.host2, "clusvcadm", "-d", "vm:own")
	wantOutput(t, c.host2, "cat "+ownXML, "own.copy", "own.raw")
}
