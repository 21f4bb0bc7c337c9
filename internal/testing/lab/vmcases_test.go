package lab

import (
	"fmt"
	"strings"
	"testing"

	"fangnetz/internal/testing/prereq"
)

// addVM creates a VM without an operating system: a disk image and SharedDir/NAME.xml.
func (c *vmCluster) addVM(t *testing.T, name, attributes, devices string) {
	c.vms += fmt.Sprintf(`<vm name=%q autostart="0" migrate_options="--unsafe" %s><action name="stop" timeout="1"/></vm>`, name, attributes)
	must(t, c.host1.WriteFile(SharedDir+"/"+name+".xml", fmt.Sprintf(`<domain type='qemu'><name>%s</name><memory unit='MiB'>32</memory>
<os><type arch='x86_64' machine='pc'>hvm</type></os><features><acpi/></features><devices>
<disk type='file' device='disk'><driver name='qemu' type='qcow2'/><source file='%s/%[1]s.qcow2'/><target dev='hda' bus='ide'/></disk>
%[3]s</devices></domain>`, name, SharedDir, devices), 0o644))
	inShared(t, c.host1, "qemu-img create -f qcow2 "+name+".qcow2 4M")
}

// inShared runs a script in the shared directory. `overlay VM` takes a snapshot as backup tools do.
func inShared(t *testing.T, h *Host, script string) {
	t.Helper()
	run(t, h, "sh", "-exc", "cd "+SharedDir+`
overlay() { virsh snapshot-create-as $1 --disk-only --atomic --no-metadata --diskspec hda,file=$PWD/$1.overlay; }
`+script)
}

func (c *vmCluster) updateVMs(t *testing.T, vms string) {
	t.Helper()
	c.vms = vms
	must(t, c.host1.WriteFile("/root/next.conf", c.conf(), 0o640))
	run(t, c.host1, "ccs_tool", "update", "--force", "/root/next.conf") // some cases undo the previous update
}

// awaitRecord waits until the current record on h matches a pattern, without asking for it.
func awaitRecord(t *testing.T, h *Host, vm, pattern string) {
	t.Helper()
	awaitScript(t, h, fmt.Sprintf("cmand record list %s | grep '^current.*%s'", vm, pattern))
}

// TestVMChanges makes the changes that administrators and backup tools make. The steps build on each other.
func TestVMChanges(t *testing.T) {
	prereq.Long(t)
	c := newVMCluster(t)
	c.addVM(t, "snap", "", "")
	c.addVM(t, "commit", "", "")
	c.addVM(t, "edit", "", "")
	c.addVM(t, "file", `path="`+SharedDir+`"`, `<tpm model='tpm-tis'><backend type='emulator' version='2.0'/></tpm>`)
	c.addVM(t, "legacy", "", "")
	c.addVM(t, "own", `path="/etc/libvirt/qemu"`, "")
	inShared(t, c.host1, "for vm in snap commit edit own; do virsh define $vm.xml; done; virsh dumpxml own >own.xml")
	inShared(t, c.host2, "virsh define own.xml")
	inShared(t, c.host2, "install -D legacy.xml /var/lib/cmand/definitions/legacy.xml")
	c.form(t)
	for _, step := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"a definition stored by release 0.2.0 becomes a record", c.legacyDefinition},
		{"an edit of a stopped VM counts on any node", c.editElsewhere},
		{"a renamed or recreated VM can return to a node", c.renameAndRecreate},
		{"a manual migration moves the record", c.manualMigration},
		{"disk changes survive a power failure", c.disksAfterPowerFailure},
		{"libvirt's own file stays, and does not bring back old disks", c.ownFile},
		{"the support archive has both nodes and no secrets", c.supportArchive},
		{"a VM from a file keeps its state under a new name", c.renameFile},
		{"a start on a backing file is refused", c.backingFile},
		{"a new VM inherits nothing from the VM whose name it takes", c.reuseName},
		{"the newest definition wins after a cold start", c.coldStart},
		{"disabling drops a hot-plugged disk without its node", c.localDisk},
	} {
		if !t.Run(step.name, step.run) {
			return
		}
	}
}

func (c *vmCluster) legacyDefinition(t *testing.T) {
	awaitRecord(t, c.host1, "legacy", "definition")
	awaitScript(t, c.host2, "test ! -e /var/lib/cmand/definitions/legacy.xml")
	enable(t, c.host1, "legacy")
}

func (c *vmCluster) editElsewhere(t *testing.T) {
	enable(t, c.host1, "edit")
	run(t, c.host1, "clusvcadm", "-r", "vm:edit", "-m", c.host2.ClusterName())
	awaitScript(t, c.host1, "! virsh dominfo edit")
	const edit = "cmand record show edit current | sed s/32768/%d/ >/tmp/edit.xml; virsh define /tmp/edit.xml"

	inShared(t, c.host1, fmt.Sprintf(edit, 49152)) // while it runs elsewhere: kept, not applied
	awaitScript(t, c.host1, "cmand record show edit local-1 | grep 49152")
	run(t, c.host1, "clusvcadm", "-R", "vm:edit")
	wantOutput(t, c.host2, "virsh dominfo edit", "32768 KiB")

	inShared(t, c.host1, "clusvcadm -d vm:edit; "+fmt.Sprintf(edit, 65536))
	enable(t, c.host2, "edit")
	wantOutput(t, c.host2, "virsh dominfo edit", "65536 KiB")

	wantOutput(t, c.host1, "cmand record restore edit local-1", "disable it first")
	inShared(t, c.host1, "clusvcadm -d vm:edit; cmand record restore edit local-1")
	enable(t, c.host2, "edit")
	wantOutput(t, c.host2, "virsh dominfo edit", "49152 KiB")
}

func (c *vmCluster) renameAndRecreate(t *testing.T) {
	inShared(t, c.host1, "cmand record show edit current >/tmp/edit.xml; virsh define /tmp/edit.xml") // as release 0.2.0 left it
	inShared(t, c.host2, "clusvcadm -d vm:edit; virsh domrename edit web")
	c.updateVMs(t, strings.Replace(c.vms, `"edit"`, `"web"`, 1))
	enable(t, c.host1, "web")
	wantOutput(t, c.host1, "virsh dominfo web", "49152 KiB")

	vms, oldName := c.vms, `<vm name="edit"><action name="stop" timeout="1"/></vm>`
	c.updateVMs(t, vms+oldName)
	awaitScript(t, c.host1, `clustat --history -s vm:edit | grep 'is now named "web"'`)
	c.updateVMs(t, vms)
	inShared(t, c.host1, "qemu-img create -f qcow2 reused.qcow2 4M; sed s/edit.qcow2/reused.qcow2/ edit.xml >/tmp/new.xml; virsh define /tmp/new.xml")
	c.updateVMs(t, vms+oldName)
	awaitService(t, vmDeadline, "vm:edit", "started "+c.host2.ClusterName(), c.host2)
	wantOutput(t, c.host2, "virsh domblklist edit", "reused.qcow2")
	c.updateVMs(t, vms)

	inShared(t, c.host1, "clusvcadm -d vm:web")
	awaitScript(t, c.host2, "! virsh dominfo web")
	inShared(t, c.host2, "sed 's/>edit</>web</' edit.xml >/tmp/web.xml; virsh define /tmp/web.xml")
	uuid := run(t, c.host2, "virsh", "domuuid", "web")
	enable(t, c.host1, "web")
	wantOutput(t, c.host1, "virsh domuuid web; clusvcadm -d vm:web", uuid)
}

// withoutGuard turns the start guard off, until the returned function is called.
func (c *vmCluster) withoutGuard(t *testing.T) (restore func()) {
	c.version++
	turnOffGuard(t, c.Hosts...)
	return func() {
		c.updateVMs(t, c.vms)
		awaitGuard(t, c.Hosts...)
	}
}

func (c *vmCluster) manualMigration(t *testing.T) {
	defer c.withoutGuard(t)()
	inShared(t, c.host1, "virsh setmaxmem legacy 80M --config; clusvcadm --sync legacy")
	run(t, c.host1, "virsh", "migrate", "--live", "--unsafe", "--p2p", "--tunnelled", "legacy", "qemu+ssh://"+c.host2.ClusterName()+"/system")
	awaitService(t, vmDeadline, "vm:legacy", "started "+c.host2.ClusterName(), c.host2)
	inShared(t, c.host2, "overlay legacy; virsh snapshot-create-as legacy internal; clusvcadm --sync legacy; clusvcadm -r vm:legacy")
	wantOutput(t, c.host1, "virsh domblklist legacy; virsh snapshot-list legacy; virsh dominfo legacy; clusvcadm -d vm:legacy", "legacy.overlay", "internal", "81920 KiB")
}

func (c *vmCluster) disksAfterPowerFailure(t *testing.T) {
	vms := []string{"snap", "commit", "file", "own"}
	for _, vm := range vms {
		enable(t, c.host1, vm)
	}
	inShared(t, c.host1, `overlay snap; overlay commit; overlay file; clusvcadm -R vm:commit; clusvcadm -R vm:file
virsh blockcommit commit hda --active --pivot --wait; rm commit.overlay
truncate -s 1M data.raw live.raw; virsh attach-disk snap $PWD/data.raw vdb --persistent; virsh attach-disk file $PWD/live.raw vdb`)
	inShared(t, c.host1, `virsh blockcopy own hda $PWD/own.copy --format qcow2 --transient-job --pivot --wait
truncate -s 1M own.raw; virsh attach-disk own $PWD/own.raw vdb --persistent`)
	awaitRecord(t, c.host2, "own", "own.copy.*own.raw")
	awaitRecord(t, c.host2, "snap", "snap.overlay.*data.raw")
	awaitRecord(t, c.host2, "commit", "commit.qcow2")
	awaitRecord(t, c.host2, "file", "tpm.*file.overlay.*live.raw")
	uuid := run(t, c.host1, "virsh", "domuuid", "file")

	must(t, c.host1.PowerOff())
	for _, vm := range vms {
		awaitService(t, vmDeadline, "vm:"+vm, "started "+c.host2.ClusterName(), c.host2)
	}
	wantOutput(t, c.host2, "for vm in snap commit file; do virsh domblklist $vm; done; virsh domuuid file",
		"snap.overlay", "data.raw", "commit.qcow2", "file.overlay", "live.raw", uuid)
	wantOutput(t, c.host2, "grep -c 'Starting vTPM manufacturing' /var/log/swtpm/libvirt/qemu/file-swtpm.log", "0\n")
	must(t, c.host1.PowerOn(t.Context()))
	c.awaitMembers(t, vmDeadline, c.Hosts...)
	wantOutput(t, c.host2, "cmand doctor", "file.overlay, but the definition names", ownXML+" differs between the nodes")
}

const ownXML = "/etc/libvirt/qemu/own.xml"

// ownFile continues after the failover to host2, whose file still names the first image.
func (c *vmCluster) ownFile(t *testing.T) {
	const disks = "virsh domblklist own"
	wantOutput(t, c.host2, disks, "own.copy", "own.raw")
	awaitScript(t, c.host1, "cd /var/lib/cmand/records/vm:own; cmand record list own | grep -E '^current +[0-9]+ +2 '; test ! -e installed")
	run(t, c.host2, "clusvcadm", "-d", "vm:own")
	enable(t, c.host2, "own")
	wantOutput(t, c.host2, disks, "own.copy", "own.raw")
	run(t, c.host2, "clusvcadm", "-M", "vm:own", "-m", c.host1.ClusterName())
	inShared(t, c.host1, "clusvcadm --sync own; clusvcadm -R vm:own")
	wantOutput(t, c.host1, disks+"; clusvcadm -d vm:own", "own.copy", "own.raw")
	wantOutput(t, c.host1, "cat "+ownXML, "own.copy")
	wantOutput(t, c.host2, "cat "+ownXML, "own.qcow2")
}

func (c *vmCluster) renameFile(t *testing.T) {
	awaitScript(t, c.host1, `test -z "$(find /var/lib/libvirt/swtpm -type f)"`)
	uuid := run(t, c.host2, "virsh", "domuuid", "file")
	inShared(t, c.host2, "virsh checkpoint-create-as file kept --diskspec hda; clusvcadm --sync file; clusvcadm -d vm:file; clusvcadm --sync file; sed 's/>file</>moved</' file.xml >moved.xml")
	c.updateVMs(t, strings.Replace(c.vms, `"file"`, `"moved"`, 1))
	enable(t, c.host1, "moved")
	wantOutput(t, c.host1, "virsh domblklist moved; virsh domuuid moved; virsh checkpoint-list moved", "file.overlay", uuid, "kept")
	wantOutput(t, c.host1, "grep -c 'Starting vTPM manufacturing' /var/log/swtpm/libvirt/qemu/moved-swtpm.log", "0\n")
}

func (c *vmCluster) backingFile(t *testing.T) {
	inShared(t, c.host2, `clusvcadm -d vm:snap; ln -s snap.qcow2 link.qcow2
sed "s,snap.qcow2,link.qcow2,; s,</name>,&<uuid>$(virsh -q domuuid snap)</uuid>," snap.xml >/tmp/snap.xml; virsh define /tmp/snap.xml`)
	wantOutput(t, c.host2, "clusvcadm -e vm:snap; clustat --history -s vm:snap", "...Failure", "link.qcow2, which is a backing file of "+SharedDir+"/snap.overlay")
	inShared(t, c.host2, "clusvcadm -d vm:snap; cmand record restore --forget-disks vm:snap current")
	enable(t, c.host1, "snap")
}

func (c *vmCluster) reuseName(t *testing.T) {
	inShared(t, c.host1, `clusvcadm -d vm:moved; qemu-img create -f qcow2 other.qcow2 4M; sed -i s/file.qcow2/other.qcow2/ moved.xml`)
	enable(t, c.host2, "moved")
	inShared(t, c.host2, `clusvcadm --sync moved
test "$(virsh -q domblklist moved | xargs; virsh -q checkpoint-list moved)" = "hda $PWD/other.qcow2"`)
	wantOutput(t, c.host2, "cmand record list moved; clusvcadm -d vm:moved", "file.overlay")
}

// localDisk leaves host1 powered off.
func (c *vmCluster) localDisk(t *testing.T) {
	newShare(t, "spare").mount(t, c.host1) // a missing mount prevents the start without the disk
	inShared(t, c.host1, "clusvcadm -R vm:commit; truncate -s 1M /srv/spare/local.raw; virsh attach-disk commit /srv/spare/local.raw vdb; clusvcadm --sync commit")
	must(t, c.host1.PowerOff())
	awaitScript(t, c.host2, `clustat --history -s vm:commit | grep "local.raw.*clusvcadm -d vm:commit"`)
	run(t, c.host2, "clusvcadm", "-d", "vm:commit")
	enable(t, c.host2, "commit")
}

func (c *vmCluster) coldStart(t *testing.T) {
	owners := map[string]*Host{"snap": c.host1, "commit": c.host2}
	for vm, h := range owners {
		inShared(t, h, strings.ReplaceAll(`clusvcadm -d vm:VM; cp VM.qcow2 VM.new
virsh dumpxml VM | sed 's,/[a-z]*\.qcow2,/VM.new,' >/tmp/VM.xml; virsh define /tmp/VM.xml`, "VM", vm))
	}
	c.powerCycle(t)
	for vm, h := range map[string]*Host{"snap": c.host2, "commit": c.host1} {
		enable(t, h, vm)
		wantOutput(t, h, "virsh domblklist "+vm, vm+".new")
	}
}
