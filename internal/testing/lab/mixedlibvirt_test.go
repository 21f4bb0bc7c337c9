package lab

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"fangnetz/internal/testing/prereq"
)

// becomeDebian13 installs the programs of deps/libvirt13.sh on a host that is off.
func becomeDebian13(t *testing.T, h *Host) {
	t.Helper()
	if version, _ := os.ReadFile("/etc/debian_version"); !strings.HasPrefix(string(version), "12.") {
		t.Skip("the older host needs a test machine with Debian 12")
	}
	if out, err := exec.Command("cp", "-an", platformsDir+"/libvirt13/usr", h.Path("/")).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s(deps.sh libvirt13 builds that directory)", err, out)
	}
	for _, dir := range []string{"lib/x86_64-linux-gnu/libvirt", "lib/x86_64-linux-gnu/qemu", "share/libvirt", "share/qemu", "share/OVMF"} {
		must(t, unix.Setxattr(h.Path("/usr/"+dir), "trusted.overlay.opaque", []byte("y"), 0)) // hides the files of Debian 12
	}
	const ownCapabilities = "\n[ $# != 0 ] || mount --bind /var/cache/libvirt13 /var/cache/libvirt\n"
	must(t, os.MkdirAll(h.Path("/var/cache/libvirt13"), 0o755))
	must(t, h.WriteFile("/etc/rc.boot", strings.Replace(bootScript, "\n", ownCapabilities, 1), 0o755))
}

// mixedPair is the pair of ccs --setup. host1 has the libvirt and QEMU of Debian 12, and host2 those of Debian 13.
type mixedPair struct{ *witnessPair }

func newMixedPair(t *testing.T) mixedPair {
	l := rack(t, 2, programs(t)...)
	becomeDebian13(t, l.Hosts[1])
	p := mixedPair{witnessPairIn(t, l)}
	wantOutput(t, p.host1, "virsh version --daemon", "daemon: 9.0.", "QEMU 7.2.")
	wantOutput(t, p.host2, "virsh version --daemon", "daemon: 11.3.", "QEMU 10.0.")
	return p
}

// defineQ35 defines a VM with UEFI. Without `boot` it has nothing to run.
func (p mixedPair) defineQ35(t *testing.T, h *Host, name, boot, devices string) {
	t.Helper()
	p.guests = append(p.guests, writer{name: name})
	run(t, h, "sh", "-c", `echo "$0" | virsh define /dev/stdin`, `<domain type='qemu'><name>`+name+`</name><memory unit='MiB'>256</memory>
		<os firmware='efi'><type arch='x86_64' machine='pc-q35-7.2'>hvm</type>`+boot+`</os><features><acpi/></features>
		<devices><controller type='usb' model='none'/><memballoon model='none'/>`+devices+`</devices>`+UnalignedRAM(256)+`</domain>`)
}

// defineStateful defines the guest of installStatefulGuest as a q35 machine.
func (p mixedPair) defineStateful(t *testing.T, h *Host) *statefulGuest {
	t.Helper()
	image := sharePath(p.share.name) + "/win.qcow2"
	run(t, h, "qemu-img", "create", "-f", "qcow2", image, "4M")
	p.defineQ35(t, h, "win", `<firmware><feature enabled='no' name='enrolled-keys'/></firmware>
		<kernel>`+guestDir+`/vmlinuz</kernel><initrd>`+guestDir+`/initrd</initrd><cmdline>console=ttyS0 quiet `+FastBoot+`</cmdline>`,
		`<disk type='file'><driver type='qcow2' cache='none'/><source file='`+image+`'/><target dev='vda'/></disk>
		<tpm model='tpm-tis'><backend type='emulator' version='2.0'><active_pcr_banks><sha256/></active_pcr_banks></backend></tpm>
		<serial type='file'><source path='`+consoleFile("win")+`' append='on'/></serial>`)
	return &statefulGuest{name: "win", seen: map[*Host]int{}}
}

// firmwareOf returns the files of a running VM's firmware.
func firmwareOf(t *testing.T, h *Host, name string) string {
	t.Helper()
	return run(t, h, "sh", "-c", `virsh dumpxml $0 | grep -o "/[^'<>]*\.fd"`, name)
}

func TestMixedLibvirt(t *testing.T) {
	prereq.Long(t)
	p := newMixedPair(t)
	older, newer := p.host1, p.host2
	guest := p.defineStateful(t, older)
	p.form(t)
	enable(t, older, "win")
	guest.awaitWrite(t, older, "at the first boot")
	firmware := firmwareOf(t, older, "win")
	migrate := func(to *Host) {
		t.Helper()
		run(t, to, "clusvcadm", "-M", "vm:win", "-m", to.ClusterName())
		guest.write(t, to, "after a migration to "+to.Name)
	}
	failOver := func(to *Host) {
		t.Helper()
		shell(t, to, "clusvcadm --sync vm:win && clusvcadm --dry-run -r vm:win")
		must(t, p.peer(to).PowerOff())
		guest.awaitWrite(t, to, "after a failover to "+to.Name)
		awaitService(t, vmDeadline, "vm:win", "started "+to.ClusterName(), to)
		if got := firmwareOf(t, to, "win"); got != firmware {
			t.Errorf("the firmware on %s is\n%swant\n%s", to.Name, got, firmware)
		}
		p.bringUp(t, p.peer(to))
		p.awaitWhole(t)
	}
	migrate(newer)
	shell(t, newer, "virsh snapshot-create-as win backup --disk-only && virsh checkpoint-create-as win monday")
	migrate(older)
	wantOutput(t, older, "virsh snapshot-list win; virsh checkpoint-list win", "backup", "monday")
	shell(t, older, `echo "<domainbackup><incremental>monday</incremental></domainbackup>" | virsh backup-begin win /dev/stdin`)
	awaitScript(t, older, "virsh domjobinfo win --completed --keep-completed | grep -A1 Completed | grep Backup")
	failOver(newer)
	shell(t, newer, "virsh desc win --config pending-edit")
	failOver(older)
	wantOutput(t, older, "virsh desc win --live; virsh snapshot-list win", "pending-edit", "backup")
}

// The report names the VMs that the older host cannot run, while they still run on the newer one.
func TestMixedLibvirtReport(t *testing.T) {
	prereq.Long(t)
	p := newMixedPair(t)
	older, newer := p.host1, p.host2
	p.defineQ35(t, newer, "web", "", "")
	p.form(t)
	enable(t, newer, "web")
	shell(t, newer, "virsh dumpxml --inactive web >/root/web.xml")
	for _, c := range []struct{ edit, want string }{
		{"s/pc-q35-7.2/pc-q35-10.0/", `machine type "pc-q35-10.0"`},
		{"/itco/s/reset/none/", "needs a newer libvirt than 9.0: .*itco"},
		{`s,</devices>,<panic model="pvpanic"/>&,`, "needs a newer libvirt than 9.0: .*pvpanic"},
	} {
		shell(t, newer, "sed '"+c.edit+"' /root/web.xml | virsh define /dev/stdin")
		awaitCheck(t, newer, "vm:web cannot restart.*"+c.want)
		t.Log(try(t, newer, "clustat", "--check").Stdout)
		wantFailure(t, newer, "clusvcadm -r vm:web", "running on original owner")
		run(t, newer, "virsh", "define", "/root/web.xml")
		awaitScript(t, newer, "! clustat --check | grep 'cannot restart'")
	}
	shell(t, older, `test -z "$(virsh list --all --name)" && ! cmand doctor | grep 'definition of'`)

	t.Log("the newer libvirt's own text also starts from a file")
	file := sharePath(p.share.name) + "/web.xml"
	shell(t, newer, "clusvcadm -d vm:web && cp /root/web.xml "+file+` && cd /root &&
		ccs --getconf | sed 's,<vm name="web",& xmlfile="`+file+`",' >next.conf && ccs -f next.conf --incversion && ccs_tool update next.conf`)
	enable(t, older, "web")
}

// A VM that has stopped on the newer host starts on the older one, whichever of them still has the previous release.
func TestMixedLibvirtReleases(t *testing.T) {
	prereq.Long(t)
	previous, current := previousCmand(t), "../../../bin/cmand"
	p := newMixedPair(t)
	older, newer := p.host1, p.host2
	for _, h := range p.Hosts {
		p.install(t, h, previous)
	}
	restart := func(h *Host, cmand, meanwhile string) {
		t.Helper()
		p.install(t, h, cmand)
		p.endUnit(t, h)
		shell(t, h, meanwhile)
		p.startUnit(t, h)
		p.awaitWhole(t)
	}
	guest := p.defineStateful(t, newer)
	p.defineQ35(t, newer, "secure", "", "") // libvirt's default has enrolled keys
	p.form(t)
	firmware := map[string]string{}
	runOnce := func(h *Host, name, when string) {
		t.Helper()
		enable(t, h, name)
		if name == guest.name {
			guest.awaitWrite(t, h, when)
		}
		if got := firmwareOf(t, h, name); firmware[name] == "" {
			firmware[name] = got
		} else if got != firmware[name] {
			t.Errorf("%s, the firmware of %s is\n%swant\n%s", when, name, got, firmware[name])
		}
		shell(t, h, "clusvcadm -d vm:"+name+" && clusvcadm --sync vm:"+name)
	}
	runOnce(newer, "win", "with the previous release")
	runOnce(newer, "secure", "with the previous release")
	const dump = "virsh dumpxml --inactive secure"
	definition := run(t, newer, "sh", "-c", dump)

	restart(older, current, "true")
	runOnce(older, "secure", "from a record of the previous release")
	runOnce(newer, "secure", "back on the newer host")
	if got := run(t, newer, "sh", "-c", dump); got != definition {
		t.Errorf("the definition has become\n%swant\n%s", got, definition)
	}
	restart(older, previous, "true")

	restart(newer, current, "virsh desc secure --config pending-edit")
	awaitScript(t, newer, "clusvcadm --sync vm:win && clusvcadm --sync vm:secure")
	runOnce(older, "win", "from a record that the upgrade has rewritten")
	runOnce(older, "secure", "after an edit during the upgrade")
	wantOutput(t, older, "virsh desc secure", "pending-edit")
	awaitScript(t, newer, `test -z "$(virsh list --all --name)"`)
	shell(t, newer, "! cmand record list vm:win | grep ^local")
}
