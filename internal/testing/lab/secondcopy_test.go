package lab

import (
	"testing"

	"fangnetz/internal/host/startguard"
	"fangnetz/internal/testing/prereq"
)

// TestNoSecondCopy has the cluster itself meet guests that it does not control, without the start guard.
func TestNoSecondCopy(t *testing.T) {
	prereq.Long(t)
	p := newToolPair(t, 3)
	p.form(t, withoutGuard...)
	run(t, p.host1, "clusvcadm", "-e", "vm:web")
	p.wantOnlyOn(t, "web", p.host1, 1)
	p.step(t, "wrong migration_mapping", func(t *testing.T) {
		const cause = "reaches a host without its address"
		change, migrate := "ccs --change vm:web migration_mapping="+p.host2.ClusterName()+":", "clusvcadm -M vm:web -m "
		wantFailure(t, p.host1, change+p.outside.ClusterName(), cause)
		wantFailure(t, p.host1, change+p.outside.ClusterName()+" -i >/dev/null 2>&1 && "+migrate+p.host2.ClusterName(), "Failed")
		wantOutput(t, p.host1, "clustat --history", cause)
		shell(t, p.host1, change+p.host2.Name+" && "+migrate+p.host2.ClusterName()+" && "+migrate+p.host1.ClusterName())
		p.wantOnlyOn(t, "web", p.host1, 1)
	})
	p.step(t, "migrated out", p.emigrate)
	p.step(t, "copied definition", p.shareOneDisk)
	p.step(t, "unmanaged copy", func(t *testing.T) {
		shell(t, p.host2, "clusvcadm -d vm:web && "+createEdited(asCopy+withoutUUID))
		boots := awaitProgress(t, p.luns["web"].file).Boot
		wantFailure(t, p.host1, "clusvcadm -e vm:web")
		wantOutput(t, p.host1, "clustat --history vm:web", "the unmanaged guest copy on "+p.host2.ClusterName())
		shell(t, p.host2, "virsh destroy copy && clusvcadm -e vm:web")
		p.wantOnlyOn(t, "web", p.host2, boots+1)
	})
	p.step(t, "retired node", func(t *testing.T) {
		for _, h := range p.Hosts {
			must(t, h.WriteFile("/usr/sbin/systemctl", stopAndStartCmand, 0o755))
			must(t, h.WriteFile("/root/systemctl", "#!/bin/sh\necho running\n", 0o755))
		}
		shell(t, p.host1, "clusvcadm -d vm:web && ccs --change rm start_guard=1")
		awaitScript(t, p.host2, "virsh dominfo web && [ -e "+startguard.HookFile+" ]")
		run(t, p.host1, "ccs", "--retirenode", p.host2.ClusterName())
		shell(t, p.host2, "! virsh dominfo web && [ ! -e "+startguard.HookFile+" ]")
	})
}

func (p *toolPair) emigrate(t *testing.T) {
	const incident = "migrated away outside cluster control"
	waits := func() {
		t.Helper()
		awaitStatus(t, p.host2, incident)
		wantFailure(t, p.host2, "clusvcadm -e vm:web")
		if n := len(p.host1.Processes(QEMU("web"))) + len(p.host2.Processes(QEMU("web"))); n > 0 {
			t.Fatal("the cluster has started a second copy")
		}
	}
	shell(t, p.host1, migrateTo("web", p.outside))
	waits()
	shell(t, p.outside, migrateTo("web", p.host1))
	p.wantOnlyOn(t, "web", p.host1, 1)

	t.Log("no cmand sees the migration, and the source then fails")
	p.endUnit(t, p.host1)
	shell(t, p.host1, migrateTo("web", p.outside))
	p.startUnit(t, p.host1)
	waits()
	must(t, p.host1.PowerOff())
	awaitScript(t, p.host2, "clustat --history | grep 'fence.*Success'")
	p.bringUp(t, p.host1)
	p.awaitWhole(t)
	waits()
	run(t, p.outside, "virsh", "destroy", "web")
	shell(t, p.host1, "clusvcadm -d vm:web && clusvcadm -e vm:web")
	p.wantOnlyOn(t, "web", p.host1, 2)
}

func (p *toolPair) shareOneDisk(t *testing.T) {
	const cause = "vm:web uses one of its disks"
	shell(t, p.host2, "sed s,mapper/db,mapper/web, /root/db.xml | virsh define /dev/stdin && clusvcadm --sync vm:db")
	wantOutput(t, p.host2, "cmand doctor; true", "has a disk of vm:web")
	wantFailure(t, p.host2, "clusvcadm --dry-run -e vm:db", cause)
	wantFailure(t, p.host2, "clusvcadm -e vm:db")
	awaitStatus(t, p.host1, cause)
	p.wantOnlyOn(t, "web", p.host1, 2)

	const disableBoth = "clusvcadm -d vm:db && clusvcadm -d vm:web"
	shell(t, p.host1, disableBoth)
	web, db := inBackground(t, p.host1, "clusvcadm -e vm:web"), inBackground(t, p.host2, "clusvcadm -e vm:db")
	if (web().Exit == 0) == (db().Exit == 0) {
		t.Fatalf("two starts at once: %+v, %+v; want one success", web(), db())
	}
	shell(t, p.host1, disableBoth+" && "+disableBoth)

	const shareable = "s,mapper/db,mapper/web,;s,</disk>,<shareable/>&,"
	shell(t, p.host1, "set -e; for vm in web db; do sed '"+shareable+"' /root/$vm.xml | virsh define /dev/stdin; clusvcadm -e vm:$vm; done")
	shell(t, p.host1, disableBoth+" && virsh define /root/web.xml")
}
