package lab

import (
	"testing"

	"fangnetz/internal/testing/prereq"
)

// TestReleasedVM takes a snapshot of a released VM, cuts the power of its node, and adds the VM again.
// The VM must not start on the backing file that its record names.
func TestReleasedVM(t *testing.T) {
	prereq.Long(t)
	c := newVMCluster(t)
	c.addVM(t, "web", "", "")
	inShared(t, c.host1, "virsh define web.xml")
	c.form(t)
	enable(t, c.host1, "web")
	inShared(t, c.host1, "clusvcadm --sync vm:web; ccs --releasevm web; overlay web")
	c.version++
	must(t, c.host1.Enable(false)) // fencing powers the host on again
	must(t, c.host1.PowerOff())
	awaitScript(t, c.host2, "clustat --history | grep -i 'fence.*"+c.host1.ClusterName()+"'")

	c.vms = `<vm name="web"><action name="stop" timeout="1"/></vm>`
	must(t, c.host2.WriteFile("/root/next.conf", c.conf(), 0o640))
	stale := "may have changed on " + c.host1.ClusterName()
	wantOutput(t, c.host2, "ccs_tool update /root/next.conf 2>&1", stale)
	awaitScript(t, c.host2, "virsh domid web || clustat --history -s vm:web | grep 'VM record is stale'")
	if disks := try(t, c.host2, "virsh", "domblklist", "web"); disks.Exit == 0 {
		t.Fatalf("the VM was started without its holder, on these disks:\n%s", disks.Stdout)
	}

	eventually(t, vmDeadline, "cmand starts on host1", func() string {
		if err := c.host1.Start(t.Context(), "cmand"); err != nil {
			return err.Error()
		}
		return ""
	})
	awaitScript(t, c.host2, "clustat | grep 'vm:web.*started'")
	run(t, c.host2, "clusvcadm", "-d", "vm:web")
	enable(t, c.host2, "web")
	wantOutput(t, c.host2, "virsh domblklist web", "web.overlay")
}
