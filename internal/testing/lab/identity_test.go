package lab

import (
	"fmt"
	"testing"

	"fangnetz/internal/testing/prereq"
)

// friendlyName is a device name that each host assigns by itself.
const friendlyName = "/dev/mapper/mpathc"

func assignName(t *testing.T, h *Host, lun string) { run(t, h, "ln", "-sfn", lun, friendlyName) }

// defineOn returns the command that gives a guest of a toolPair another disk.
func defineOn(name, device string) string {
	return fmt.Sprintf("sed s,%s,%s, /root/%s.xml | virsh define /dev/stdin", lunPath(name), device, name)
}

// TestDiskIdentity gives a VM a name that means another bootable LUN on host2.
func TestDiskIdentity(t *testing.T) {
	const cause = "mpathc is another device"
	p := newToolPair(t, 2)
	assignName(t, p.host1, "web")
	assignName(t, p.host2, "db")
	shell(t, p.host1, defineOn("web", friendlyName))
	p.form(t)
	untouched := func() {
		t.Helper()
		if s := sectorIn(t, p.luns["db"].file); s.Count > 0 {
			t.Fatalf("a guest has written to the wrong LUN: %+v", s)
		}
	}
	try(t, p.host2, "clusvcadm", "-e", "vm:web", "-m", p.host2.ClusterName())
	p.wantOnlyOn(t, "web", p.host1, 1)
	awaitScript(t, p.host1, "clustat --check | grep 'vm:web cannot restart.*"+cause+"'")
	wantFailure(t, p.host1, "clusvcadm -M vm:web -m "+p.host2.ClusterName())
	wantFailure(t, p.host1, "clusvcadm -r vm:web")
	wantFailure(t, p.host1, migrateTo("web", p.host2), cause)
	assignName(t, p.host1, "db")
	wantFailure(t, p.host2, "clusvcadm -R vm:web", cause)
	p.wantOnlyOn(t, "web", p.host1, 1)
	if untouched(); !prereq.InLongTier() {
		return
	}

	must(t, p.host1.PowerOff())
	awaitScript(t, p.host2, "clustat -s vm:web | grep stopped")
	awaitStatus(t, p.host2, "only if you have replaced the device")
	wantFailure(t, p.host2, "clusvcadm -d vm:web && cmand record show vm:web current | virsh create /dev/stdin", cause)
	untouched()
	shell(t, p.host2, "cmand record restore --moved-disks vm:web current && clusvcadm -e vm:web")
	awaitProgress(t, p.luns["db"].file)
}

// TestCommonDisks has two VMs with one disk, and two with one name for their own disks.
func TestCommonDisks(t *testing.T) {
	prereq.Long(t)
	p := newToolPair(t, 2)
	assignName(t, p.host1, "web")
	assignName(t, p.host2, "db")
	shell(t, p.host1, "virsh undefine db && "+defineOn("web", friendlyName))
	shell(t, p.host2, defineOn("db", friendlyName))
	p.form(t)
	bothRun := func(t *testing.T) {
		p.wantOnlyOn(t, "web", p.host1, 1)
		p.wantOnlyOn(t, "db", p.host2, 1)
	}
	p.step(t, "one name", func(t *testing.T) {
		shell(t, p.host1, "clusvcadm -e vm:web && clusvcadm --sync vm:web")
		shell(t, p.host2, "clusvcadm -e vm:db")
		bothRun(t)
	})
	p.step(t, "one disk", func(t *testing.T) {
		const cause = "vm:web uses one of its disks"
		shell(t, p.host1, "virsh attach-disk web "+lunPath("spare")+" vdb --persistent && clusvcadm --sync vm:web")
		shell(t, p.host2, "virsh attach-disk db "+lunPath("spare")+" vdb --persistent && clusvcadm --sync vm:db")
		wantFailure(t, p.host1, "clusvcadm -R vm:db", cause)
		assignName(t, p.host1, "db") // the common disk is now the only obstacle
		wantFailure(t, p.host1, "clusvcadm --dry-run -r vm:db", cause)
		wantFailure(t, p.host1, "clusvcadm -r vm:db", cause)
		awaitScript(t, p.host1, "cmand doctor | tr -s ' \n' ' ' | grep 'vm:db cannot restart: on [^ ]* "+cause+"'")
		assignName(t, p.host1, "web")
		bothRun(t)
	})
	p.step(t, "repair of a disabled VM", func(t *testing.T) {
		repair := createEdited("s,<name>web,<name>guestfs-1,;" + withoutUUID)
		wantFailure(t, p.host2, repair, "has one of its disks")
		shell(t, p.host2, "clusvcadm -d vm:db && clusvcadm -d vm:web && "+repair)
		wantFailure(t, p.host1, "clusvcadm -e vm:web")
		shell(t, p.host2, "virsh destroy guestfs-1")
		shell(t, p.host1, "clusvcadm -d vm:web && clusvcadm -e vm:web")
	})
}

// TestEditedDisk tries something on a copy of a disk, and then goes back to the original.
func TestEditedDisk(t *testing.T) {
	prereq.Long(t)
	p := newToolPair(t, 2)
	p.form(t)
	original, trial := lunPath("web"), lunPath("spare")
	shell(t, p.host1, "clusvcadm -e vm:web")
	p.wantOnlyOn(t, "web", p.host1, 1)
	shell(t, p.host1, fmt.Sprintf("clusvcadm -d vm:web && dd if=%s of=%s conv=fsync && %s && clusvcadm -e vm:web", original, trial, defineOn("web", trial)))
	boot := awaitProgress(t, p.luns["spare"].file).Boot
	for _, request := range []string{"-R", "-r", "--dry-run -R"} {
		wantFailure(t, p.host1, defineOn("web", original)+" && clusvcadm "+request+" vm:web", original, trial, "--forget-disks")
	}
	if awaitProgress(t, p.luns["spare"].file).Boot != boot {
		t.Fatal("the guest was stopped for a start that was then refused")
	}
	shell(t, p.host1, defineOn("web", trial)+" && clusvcadm -R vm:web && clusvcadm -d vm:web && "+defineOn("web", original))
	for _, h := range []*Host{p.host2, p.host1} {
		wantFailure(t, h, "clusvcadm -e vm:web", original, trial, "--forget-disks")
		wantOutput(t, h, "clustat -s vm:web", "disabled")
	}
	shell(t, p.host1, "cmand record restore --forget-disks vm:web current && clusvcadm -e vm:web")
	p.wantOnlyOn(t, "web", p.host1, 2)
}
