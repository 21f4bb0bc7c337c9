package lab

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// TestVirshOnTheOwnHost does what an RHCS administrator does with virsh on a VM's own host. The file does not mention the
// start guard. TestGuestCluster adds fence_xvm.
func TestVirshOnTheOwnHost(t *testing.T) {
	prereq.Long(t)
	p := witnessPairIn(t, rack(t, 2, programs(t)...))
	h, dir := p.host1, sharePath(p.share.name)
	defined, file := writer{name: "defined", share: p.share, qcow2: true}, writer{name: "file", share: p.share}
	defined.define(t, h)
	file.define(t, h)
	stubborn := p.add(t, writer{name: "stubborn"})
	must(t, h.Define(t.Context(), Guest{Name: "linux"}))
	shell(t, h, fmt.Sprintf(`set -e; virsh dumpxml file >%s/file.xml; virsh undefine file
for vm in defined linux; do virsh dumpxml $vm | ssh %s virsh define /dev/stdin; done`, dir, p.host2.ClusterName()))
	const quick = ` autostart="0"><action name="stop" timeout="2"/></vm>`
	p.formAsInRHCS(t, `<rm><vm name="defined"`+quick+`<vm name="file" path="`+dir+`"`+quick+`<vm name="stubborn" no_kill="1"`+quick+`<vm name="linux" autostart="0"/></rm>`)
	defer p.notFenced(t, time.Now())

	// habit runs a script on a started VM. The cluster must then keep the QEMU that the script has left.
	habit := func(name string, w writer, script string) {
		t.Run(name, func(t *testing.T) {
			p.place(t, h, w)
			defer func() {
				if t.Failed() {
					try(t, h, "sh", "-c", "virsh destroy rescue; clusvcadm -U vm:"+w.name+"; clusvcadm -d vm:"+w.name)
				}
			}()
			script = strings.NewReplacer("VM", w.name, "DIR", dir, "NOTE", "virsh domid "+w.name+" >/root/id").Replace(script)
			run(t, h, "sh", "-exc", script)
			p.place(t, h, w)
			p.wantCopies(t, w.name, 1)
			shell(t, h, "virsh domid "+w.name+" | diff - /root/id")
		})
	}
	habit("repair a disabled VM", defined, "clusvcadm -d vm:VM; virsh start VM; virsh destroy VM; virsh start VM; virsh destroy VM; clusvcadm -e vm:VM; NOTE")
	habit("enable it while it runs", defined, "clusvcadm -d vm:VM; virsh start VM; NOTE; clusvcadm -e vm:VM")
	habit("repair a VM from a file", file, "clusvcadm -d vm:VM; virsh create DIR/VM.xml; virsh destroy VM; clusvcadm -e vm:VM; NOTE")
	habit("enable that while it runs", file, "clusvcadm -d vm:VM; virsh create DIR/VM.xml; NOTE; clusvcadm -e vm:VM")
	habit("start a stopped VM", defined, "clusvcadm -s vm:VM; virsh start VM; NOTE; clusvcadm -e vm:VM")
	habit("start a failed VM", stubborn, `clusvcadm -s vm:VM || clustat -s vm:VM | grep failed
virsh destroy VM; virsh start VM; virsh destroy VM; clusvcadm -d vm:VM; clusvcadm -e vm:VM; NOTE`)
	habit("destroy and start", defined, "clusvcadm -Z vm:VM; virsh destroy VM; sleep 3; virsh start VM; NOTE; clusvcadm -U vm:VM")
	habit("destroy and create", file, "clusvcadm -Z vm:VM; virsh destroy VM; sleep 3; virsh create DIR/VM.xml; NOTE; clusvcadm -U vm:VM")
	habit("reset", defined, "NOTE; virsh reset VM")
	habit("save", defined, "clusvcadm -Z vm:VM; virsh save VM /root/saved; sleep 3; virsh restore /root/saved; NOTE; clusvcadm -U vm:VM")
	habit("save a VM from a file", file, "clusvcadm -Z vm:VM; virsh save VM /root/saved; sleep 3; virsh restore /root/saved; NOTE; clusvcadm -U vm:VM")
	habit("managedsave", defined, "clusvcadm -Z vm:VM; virsh managedsave VM; sleep 3; virsh start VM; NOTE; clusvcadm -U vm:VM")
	for _, w := range []writer{defined, file} {
		w.checkHistory(t) // a revert goes back in that history
	}
	habit("revert", defined, "virsh snapshot-create-as VM s; virsh snapshot-revert VM s; NOTE")
	habit("revert with a new QEMU", defined, "clusvcadm -Z vm:VM; virsh destroy VM; virsh snapshot-revert VM s; NOTE; clusvcadm -U vm:VM")
	habit("revert a disabled VM", defined, "clusvcadm -d vm:VM; virsh snapshot-revert VM s; NOTE; clusvcadm -e vm:VM; virsh snapshot-delete VM s")
	habit("a rescue domain", defined, `clusvcadm -d vm:VM; virsh dumpxml VM | sed '/<uuid>/d; s,<name>VM,<name>rescue,' | virsh create /dev/stdin
virsh destroy rescue; clusvcadm -e vm:VM; NOTE`)

	t.Run("a guest that obeys its power button", func(t *testing.T) {
		enable(t, h, "linux")
		const shutDown = "virsh shutdown linux; until virsh domstate linux | grep 'shut off'; do sleep 1; done; "
		for _, script := range []string{
			"clusvcadm -Z vm:linux; " + shutDown + "virsh start linux; clusvcadm -U vm:linux",
			`boots() { grep -c 'power button' ` + consoleFile("linux") + `; }; was=$(boots); virsh reboot linux; while [ $(boots) = $was ]; do sleep 1; done`,
		} {
			eventually(t, vmDeadline, "the guest counts", counts(t, h, "linux"))
			run(t, h, "sh", "-exc", script)
		}
		eventually(t, vmDeadline, "the guest counts", counts(t, h, "linux"))
		awaitService(t, vmDeadline, "vm:linux", "started "+h.ClusterName(), p.Hosts...)
		if p.wantCopies(t, "linux", 1); len(entriesOf(t, h, "linux", "recover")) > 0 {
			t.Errorf("the cluster has recovered the guest:\n%s", run(t, h, "clustat", "--history", "vm:linux"))
		}
	})
}
