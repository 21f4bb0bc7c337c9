package lab

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"fangnetz/internal/testing/prereq"
)

// bootSector prints a dot on the first serial port at each timer interrupt.
var bootSector = fmt.Sprintf("%-510s\x55\xaa", "\xfb"+ // sti
	"\xba\xf8\x03"+ // mov dx, 0x3f8
	"\xb0."+ // mov al, '.'
	"\xee"+ // out dx, al
	"\xf4"+ // hlt
	"\xeb\xfc") // jmp to the out instruction

// bootSectorVM returns the definition of a VM that runs bootSector. Its disk is read-only, because a writable one
// on SharedDir would count as unshared.
func bootSectorVM(name, domainType, cpu, devices string) string {
	return fmt.Sprintf(`<domain type='%[2]s'><name>%[1]s</name><memory unit='MiB'>32</memory><os><type arch='x86_64' machine='pc'>hvm</type></os>%[3]s
<devices><disk type='file'><driver type='raw'/><source file='%[5]s/boot.img'/><target dev='vda'/><readonly/></disk>
<serial type='file'><source path='%[6]s' append='on'/></serial>%[4]s</devices></domain>`, name, domainType, cpu, devices, SharedDir, consoleFile(name))
}

// kvmDevice returns the device number of /dev/kvm, and skips the test if it cannot create a VM there.
func kvmDevice(t *testing.T) uint64 {
	const createVM = 0xae01 // KVM_CREATE_VM
	f, err := os.OpenFile("/dev/kvm", os.O_RDWR, 0)
	if err != nil {
		t.Skipf("this machine has no usable KVM: %v", err)
	}
	defer f.Close()
	vm, err := unix.IoctlRetInt(int(f.Fd()), createVM)
	if err != nil {
		t.Skipf("this machine has no usable KVM: /dev/kvm cannot create a VM: %v", err)
	}
	unix.Close(vm)
	var st unix.Stat_t
	must(t, unix.Fstat(int(f.Fd()), &st))
	return st.Rdev
}

// giveKVM gives a host its own node for the KVM device, which QEMU's user may open. The host also gets its own
// cache of QEMU's capabilities, because the shared one must stay without KVM.
func giveKVM(t *testing.T, h *Host, device uint64) {
	run(t, h, "sh", "-ec", fmt.Sprintf("mount -t tmpfs tmpfs /var/cache/libvirt; mknod -m 666 /dev/kvm c %d %d", unix.Major(device), unix.Minor(device)))
	run(t, h, "mkdir", "-p", "/var/cache/libvirt/qemu/capabilities")
}

// bootSectorPair is a cluster of two hosts whose VMs are defined in SharedDir.
type bootSectorPair struct{ story }

func startBootSectorPair(t *testing.T, l *Lab, vms ...string) *bootSectorPair {
	p := &bootSectorPair{story{Lab: l, host1: l.Hosts[0], host2: l.Hosts[1]}}
	must(t, p.host1.WriteFile(SharedDir+"/boot.img", bootSector, 0o644))
	run(t, p.host1, "truncate", "-s", "1M", SharedDir+"/boot.img") // the firmware needs one cylinder
	rm := "<rm>"
	for _, name := range vms {
		rm += fmt.Sprintf(`<vm name="%s" path="%s" autostart="0"><action name="stop" timeout="1"/></vm>`, name, SharedDir)
	}
	text := strings.NewReplacer("</cluster>", rm+"</rm></cluster>", `token="2000"`, `token="10000"`).Replace(Article{Version: 1}.Text(l.Hosts))
	for _, h := range l.Hosts {
		run(t, h, "virsh", "capabilities") // a new libvirtd probes QEMU first
		must(t, h.WriteFile(confFile, text, 0o640))
	}
	for _, h := range l.Hosts {
		must(t, h.Start(t.Context(), "cmand"))
	}
	p.awaitMembers(t, time.Minute, l.Hosts...)
	return p
}

// enable starts a VM on host1.
func (p *bootSectorPair) enable(t *testing.T, name, definition string) {
	t.Helper()
	must(t, p.host1.WriteFile(SharedDir+"/"+name+".xml", definition, 0o644))
	awaitScript(t, p.host1, "clusvcadm --dry-run -e vm:"+name) // all nodes have said what they run
	run(t, p.host1, "clusvcadm", "-e", "vm:"+name, "-m", p.host1.ClusterName())
	wantTicking(t, p.host1, name)
}

// wantTicking requires that the boot sector of a VM is running on a host.
func wantTicking(t *testing.T, h *Host, name string) {
	t.Helper()
	run(t, h, "truncate", "-s", "0", consoleFile(name))
	run(t, h, "timeout", "60", "sh", "-c", "until grep -qF .. "+consoleFile(name)+"; do sleep 0.3; done")
}

// move runs clusvcadm -M or -r after its dry run. Both must succeed.
func (p *bootSectorPair) move(t *testing.T, option, name string, to *Host) {
	t.Helper()
	run(t, p.host1, "clusvcadm", "--dry-run", option, "vm:"+name, "-m", to.ClusterName())
	run(t, p.host1, "clusvcadm", option, "vm:"+name, "-m", to.ClusterName())
	wantTicking(t, to, name)
}

// wantReady requires that all nodes, after a new check, report that they can run a VM.
func (p *bootSectorPair) wantReady(t *testing.T, name string) {
	t.Helper()
	run(t, p.host1, "clusvcadm", "--dry-run", "-R", "vm:"+name)
	if status := run(t, p.host1, "clustat", "--json", "-s", "vm:"+name); strings.Contains(status, "not_ready") || !strings.Contains(status, `"no_failover_target": false`) {
		t.Errorf("a node is not ready for %s:\n%s", name, status)
	}
}

// TestKVM starts and moves guests on KVM, with each way to choose a CPU. A boot sector also runs on nested
// hypervisors that cannot boot Linux.
func TestKVM(t *testing.T) {
	prereq.Long(t)
	device := kvmDevice(t)
	l := start(t, 2, programs(t)...)
	for _, h := range l.Hosts {
		giveKVM(t, h, device)
	}
	p := startBootSectorPair(t, l, "default", "host-model", "host-passthrough", "dumped", "foreign")
	exercise := func(t *testing.T, name, definition string) {
		p.enable(t, name, definition)
		defer run(t, p.host1, "clusvcadm", "-d", "vm:"+name)
		wantOutput(t, p.host1, "virsh qemu-monitor-command --hmp "+name+" info kvm", "kvm support: enabled")
		p.wantReady(t, name)
		p.move(t, "-M", name, p.host2)
		p.move(t, "-r", name, p.host1)
		run(t, p.host1, "clusvcadm", "--drain", p.host1.ClusterName())
		wantTicking(t, p.host2, name)
		run(t, p.host1, "clusvcadm", "--undrain", p.host1.ClusterName())
		awaitService(t, time.Minute, "vm:"+name, "started "+p.host1.ClusterName(), l.Hosts...)
		wantTicking(t, p.host1, name)
	}
	t.Run("default", func(t *testing.T) { exercise(t, "default", bootSectorVM("default", "kvm", "", "")) })
	for _, mode := range []string{"host-model", "host-passthrough"} {
		t.Run(mode, func(t *testing.T) { exercise(t, mode, bootSectorVM(mode, "kvm", "<cpu mode='"+mode+"'/>", "")) })
	}
	// RHCS users filled <vm path> with the XML of running guests, in which libvirt has expanded host-model.
	t.Run("dumped", func(t *testing.T) {
		must(t, p.host1.WriteFile("/run/vm.xml", bootSectorVM("dumped", "kvm", "<cpu mode='host-model'/>", ""), 0o600))
		exercise(t, "dumped", run(t, p.host1, "sh", "-ec", "virsh -q create /run/vm.xml >&2; virsh dumpxml dumped; virsh -q destroy dumped >&2"))
	})
	// No CPU has the features of both vendors.
	t.Run("foreign", func(t *testing.T) {
		cpu := "<cpu check='full'><model>qemu64</model><feature policy='require' name='vmx'/><feature policy='require' name='svm'/></cpu>"
		must(t, p.host1.WriteFile(SharedDir+"/foreign.xml", bootSectorVM("foreign", "kvm", cpu, ""), 0o644))
		wantOutput(t, p.host1, "clusvcadm --dry-run -e vm:foreign; true", "would fail: CPU model qemu64 is not available")
		if out := try(t, p.host1, "virsh", "create", SharedDir+"/foreign.xml"); out.Exit == 0 {
			t.Error("libvirt has started the VM")
		}
	})
}
