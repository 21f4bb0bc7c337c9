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
		if err := c.host1.Ensure(t.Context(), "cmand"); err != nil {
			return err.Error()
		}
		return ""
	})
	awaitScript(t, c.host2, "clustat | grep 'vm:web.*started'")
	run(t, c.host2, "clusvcadm", "-d", "vm:web")
	enable(t, c.host2, "web")
	wantOutput(t, c.host2, "virsh domblklist web", "web.overlay")
}

// TestVMDetailsAndRelease reads the interfaces, addresses and snapshots of a real guest from the other node, and
// then releases the guest from there while it is transient.
func TestVMDetailsAndRelease(t *testing.T) {
	prereq.Long(t)
	const get, mac = "curl -sS --unix-socket /run/cluster/cmand.sock http://cmand", "52:54:00:12:34:56"
	c := newVMCluster(t)
	for _, h := range c.Hosts {
		shell(t, h, "ip link add guests type bridge; ip link set guests up")
	}
	c.addVM(t, "web", "", "<interface type='bridge'><mac address='"+mac+"'/><source bridge='guests'/><model type='virtio'/><rom enabled='no'/></interface>")
	inShared(t, c.host1, "virsh define web.xml; virsh snapshot-create-as web clean")
	c.form(t)
	enable(t, c.host1, "web")
	run(t, c.host1, "clusvcadm", "--sync", "vm:web")
	wantOutput(t, c.host2, get+"/v1/details?service=vm:web",
		`{"mac":"`+mac+`","type":"bridge","source":"guests","model":"virtio"}`, `{"name":"clean","created":`, `"state":"shutoff","current":true}`)
	wantOutput(t, c.host2, get+"/v1/addresses?service=vm:web", "{}")
	shell(t, c.host1, "ip neigh add 192.0.2.10 lladdr "+mac+" dev guests nud stale")
	for _, h := range c.Hosts {
		wantOutput(t, h, get+"/v1/addresses?service=vm:web", `{"`+mac+`":["192.0.2.10"]}`)
	}

	id := run(t, c.host1, "virsh", "domid", "web")
	run(t, c.host1, "virsh", "undefine", "web")
	wantOutput(t, c.host2, "ccs --releasevm web", "keeps running on "+c.host1.ClusterName())
	wantOutput(t, c.host1, "virsh list --persistent --name; virsh snapshot-list web --name", "web\n", "clean\n")
	awaitScript(t, c.host2, "clustat --check | grep 'WARNING - web would not fail over: running, but not in cluster.conf'")

	// The event stream ends with a mark, and the guest outlives the cluster.
	wantOutput(t, c.host1, get+`/v1/events -N >/root/events & until [ -s /root/events ]; do sleep 0.1; done
		cman_tool leave; wait; tail -n 1 /root/events`, `"left":true`)
	if now := run(t, c.host1, "virsh", "domid", "web"); now != id {
		t.Errorf("the domain ID has changed from %q to %q", id, now)
	}
}
