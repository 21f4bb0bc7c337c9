package hypervisor

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"fangnetz/internal/host/readiness"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/testing/prereq"
)

func readinessOf(t testing.TB, h *Host, definition string) readiness.Report {
	node := readiness.Node{Libvirt: h.Inventory, Definition: func(conf.Service) (string, error) { return definition, nil }}
	for range 4 { // a new libvirtd first probes QEMU
		if r := readiness.Check(t.Context(), node, readiness.Request{VMs: []conf.Service{vm("vm1")}, Pinned: []string{"vm:vm1"}, Timeout: time.Minute}); r.HostUUID != "" {
			return r
		}
	}
	t.Fatal("libvirtd does not report its host UUID")
	return readiness.Report{}
}

// wantPrediction requires a blocker that contains want, or none if want is empty. It
// then starts the VM, which must fail or succeed as predicted.
func wantPrediction(t *testing.T, h *Host, definition, want string) {
	t.Helper()
	problems := readinessOf(t, h, definition).Problems["vm:vm1"]
	if got := problems.Summary(cluster.Blocker, cluster.StartBlocker); !strings.Contains(got, want) || want == "" && len(problems) > 0 {
		t.Errorf("problems are %+v; want %q", problems, want)
	}
	if err := h.Start(t.Context(), vm("vm1"), definition); (err == nil) != (want == "") {
		t.Errorf("Start = %v; the prediction was %q", err, want)
	}
	sh(t, "virsh -c '%s' 'destroy vm1; undefine --nvram vm1'; true", h.uri)
}

// readinessInput reads a definition and moves its disks into the hosts' shared directory.
func (h *hosts) readinessInput(t testing.TB, file string) string {
	b, err := os.ReadFile("testdata/readiness/" + file)
	if err != nil {
		t.Fatal(err)
	}
	return strings.ReplaceAll(string(b), "/srv/images", h.dir)
}

const uuidElement = "<uuid>11111111-1111-4111-8111-111111111111</uuid>"

func minimalVM(osElements, elements, devices string) string {
	return fmt.Sprintf(`<domain type='qemu'><name>vm1</name><memory unit='MiB'>32</memory><os><type arch='x86_64' machine='pc'>hvm</type>%s</os>
<features><acpi/></features>%s<devices>%s</devices></domain>`, osElements, elements, devices)
}

// TestReadiness compares the predictions of the readiness check with real starts.
func TestReadiness(t *testing.T) {
	prereq.Long(t)
	h := newHosts(t)
	here, there := h.open(t), h.target(t)
	t.Run("secret on one host", func(t *testing.T) { h.secretOnOneHost(t, here, there) })
	t.Run("new volume in a shared pool", func(t *testing.T) { h.newVolume(t, here, there) })
	t.Run("paused VM", func(t *testing.T) { h.pausedVM(t, here, there) })
	t.Run("missing objects", func(t *testing.T) { h.missingObjects(t, here) })
	t.Run("host references", func(t *testing.T) { h.hostReferences(t, here) })
	t.Run("running VM", func(t *testing.T) { h.runningVM(t, here) })
	t.Run("probes", func(t *testing.T) { h.probes(t, here) })
	t.Run("block device", func(t *testing.T) { h.blockDevice(t, here) })
	t.Run("hung mount", func(t *testing.T) { h.hungMount(t, here) })
	t.Run("same host UUID", func(t *testing.T) { h.sameHostUUID(t, here, there) })
}

func (h *hosts) secretOnOneHost(t *testing.T, here, there *Host) {
	const uuid = "11111111-2222-3333-4444-000000000002"
	definition := h.readinessInput(t, "encrypted.xml")
	// qemu-img fails at random when its PBKDF benchmark measures no CPU time.
	sh(t, `cd %s; printf example >key; for try in $(seq 20); do
		qemu-img create -f luks --object secret,id=s,file=key -o key-secret=s,iter-time=10 vm1.luks 2M && exit; done; false`, h.dir)
	h.virsh(t, here, "secret-define testdata/readiness/secret.xml")
	defer h.virsh(t, here, "secret-undefine "+uuid)
	wantPrediction(t, here, definition, "secret "+uuid+" has no value")
	h.virsh(t, here, "secret-set-value "+uuid+" --plain --file "+h.dir+"/key")
	wantPrediction(t, here, definition, "")
	wantPrediction(t, there, definition, "secret "+uuid+" is not defined")
}

func (h *hosts) newVolume(t *testing.T, here, there *Host) {
	using := func(volume string) string {
		return strings.Replace(h.readinessInput(t, "volume.xml"), "vm1.raw", volume, 1)
	}
	wantPrediction(t, there, using("a"), `storage pool "images" is not defined`)
	for _, host := range []*Host{here, there} {
		h.virsh(t, host, "pool-define-as images dir --target "+h.dir+"/pool")
		wantPrediction(t, host, using("a"), `storage pool "images" is not active`)
		h.virsh(t, host, "'pool-autostart images; pool-start --build images'")
		defer h.virsh(t, host, "'pool-destroy images; pool-undefine images'")
	}
	wantPrediction(t, there, using("a"), `volume "images/a" does not exist`)
	h.virsh(t, here, "vol-create-as images a 2M")
	wantPrediction(t, there, using("a"), "")

	// A start and a migration refresh the pool even if no check has run.
	h.virsh(t, here, "vol-create-as images b 2M")
	if err := there.Start(t.Context(), vm("vm1"), using("b")); err != nil {
		t.Fatal(err)
	}
	h.virsh(t, there, "'destroy vm1; undefine vm1'")
	h.virsh(t, here, "vol-create-as images c 2M")
	svc := vm("vm1")
	svc.VM.MigrateOptions = "--unsafe" // libvirt cannot see that the directory is shared
	if err := here.Start(t.Context(), svc, using("c")); err != nil {
		t.Fatal(err)
	}
	// A migration also starts an inactive autostart pool, so that is only a warning.
	h.virsh(t, there, "pool-destroy images")
	if got := readinessOf(t, there, using("c")).Problems["vm:vm1"]; len(got) != 1 || got[0].Severity != cluster.Caution {
		t.Errorf("an inactive autostart pool has %+v", got)
	}
	if err := here.Migrate(t.Context(), svc, "target", nil); err != nil {
		t.Fatal(err)
	}
	h.virsh(t, there, "'destroy vm1; undefine vm1'")
}

// pausedVM migrates a suspended VM. A second migration would crash QEMU 7.2.
func (h *hosts) pausedVM(t *testing.T, here, there *Host) {
	write(t, h.dir+"/paused.raw", strings.Repeat("x", 1<<20))
	svc := vm("vm1")
	svc.VM.MigrateOptions = "--unsafe"
	disk := "<disk type='file'><driver type='raw' cache='none'/><source file='" + h.dir + "/paused.raw'/><target dev='vda'/></disk>"
	if err := here.Start(t.Context(), svc, minimalVM("", "", disk)); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the firmware reads the boot sector", func() error {
		if stats := sh(t, "virsh -c '%s' domblkstat vm1 vda", here.uri); strings.Contains(stats, "rd_req 0") {
			return errors.New(stats)
		}
		return nil
	})
	h.virsh(t, here, "suspend vm1")
	if err := here.Migrate(t.Context(), svc, "target", nil); err != nil {
		t.Fatal(err)
	}
	defer h.virsh(t, there, "'destroy vm1; undefine vm1'")
	wantOutcome(t, there.Migrate(t.Context(), svc, "source", nil), StillHere, "virsh resume vm1")
	wantState(t, there, "vm1", "paused")
}

func (h *hosts) missingObjects(t *testing.T, here *Host) {
	sh(t, `cd %s; qemu-img create -f raw base 1M && qemu-img create -f qcow2 -o compat=0.10 -b base -F raw middle &&
		qemu-img create -f qcow2 -b $PWD/middle -F qcow2 top && qemu-img create -f qcow2 -o data_file=$PWD/data split 1M && rm data`, h.dir)
	device := func(xml string) string { return minimalVM("", "", xml) }
	qcow2 := func(name string) string {
		return device("<disk type='file'><driver type='qcow2'/><source file='" + h.dir + "/" + name + "'/><target dev='vda'/></disk>")
	}
	cdrom := func(policy string) string {
		return device("<disk type='file' device='cdrom'><source file='/none.iso' startupPolicy='" + policy + "'/><target dev='hdc'/></disk>")
	}
	cpu := func(check, model string) string {
		return minimalVM("", "<cpu check='"+check+"'><model fallback='forbid'>"+model+"</model></cpu>", "")
	}
	lan := device("<interface type='network'><source network='lan'/></interface>")
	write(t, h.dir+"/lan.xml", "<network><name>lan</name><forward mode='bridge'/><bridge name='brlan'/></network>")
	write(t, h.dir+"/filter.xml", "<filter name='outer'><filterref filter='inner'/></filter>")
	write(t, h.dir+"/namesake.xml", device(""))
	filtered := strings.Replace(lan, "</interface>", "<filterref filter='outer'/></interface>", 1)
	defer sh(t, "virsh 'net-destroy lan; net-undefine lan; nwfilter-undefine outer'; ip link del brlan; true")
	for _, tc := range []struct{ before, definition, want string }{
		{"", qcow2("top"), ""},
		{"", qcow2("base"), "is not in qcow2 format"},
		{"rm base", qcow2("top"), "backing file " + h.dir + "/base does not exist"},
		{"", qcow2("split"), "data file " + h.dir + "/data does not exist"},
		{"", cdrom("requisite"), "CD-ROM image /none.iso does not exist"},
		{"", cdrom("optional"), ""},
		{"", minimalVM("<kernel>/none</kernel>", "", ""), "kernel /none does not exist"},
		{"", minimalVM("<loader type='rom'>/none.fd</loader>", "", ""), "firmware /none.fd does not exist"},
		{"", strings.Replace(device(""), "<os>", "<os firmware='efi'>", 1), ""},
		{"", strings.Replace(device(""), "'pc'", "'pc-q35-99.0'", 1), `machine type "pc-q35-99.0" is not available`},
		{"", cpu("none", "Future"), "CPU model Future is unknown"},
		{"", cpu("full", "Icelake-Server"), "CPU model Icelake-Server is not available"},
		{"", cpu("none", "Icelake-Server"), ""},
		{"", cpu("partial", "qemu64"), ""},
		{"virsh define namesake.xml", minimalVM("", uuidElement, ""), "has the same name"},
		{"", lan, `network "lan" is not defined`},
		{"virsh net-define lan.xml", lan, `network "lan" is not active`},
		{"ip link add brlan up type bridge; virsh 'net-autostart lan; net-start lan'", filtered, `network filter "outer" is not defined`},
		{"virsh nwfilter-define filter.xml", filtered, `network filter "inner" is not defined`},
		{"ip link del brlan", lan, "bridge brlan does not exist"},
		{"", device("<serial type='file'><source path='/none/log'/></serial>"), "log directory /none does not exist"},
		{"", device("<tpm><backend type='emulator' version='2.0'><encryption secret='11111111-2222-3333-4444-000000000009'/></backend></tpm>"), "000000000009 is not defined"},
	} {
		sh(t, "cd %s\n%s", h.dir, tc.before)
		wantPrediction(t, here, tc.definition, tc.want)
	}
	wantMovedDisplay(t, here, device("<graphics type='vnc' listen='"+targetAddr+"'/>"), "is not an address of the node")
}

// wantMovedDisplay requires only a warning, because cmand moves such a display before the start.
func wantMovedDisplay(t *testing.T, h *Host, definition, want string) {
	t.Helper()
	if got := readinessOf(t, h, definition).Problems["vm:vm1"]; len(got) != 1 || got[0].Severity != cluster.Caution || !strings.Contains(got[0].Text, want) {
		t.Errorf("problems are %+v; want the warning %q", got, want)
	}
}

func (h *hosts) sameHostUUID(t *testing.T, here, there *Host) {
	definition := minimalVM("", "", "")
	predict := func() string {
		return readiness.MigrationProblem("vm:vm1", readinessOf(t, here, definition), readinessOf(t, there, definition))
	}
	restartWith := func(settings string) {
		write(t, "/etc/libvirt/libvirtd.conf", settings)
		pid := sh(t, "cat /run/libvirtd.pid")
		signalLibvirtd(t, syscall.SIGKILL)
		sh(t, "while [ -e /proc/%s ]; do sleep 0.05; done", strings.TrimSpace(pid))
		if err := startLibvirtd(); err != nil {
			t.Fatal(err)
		}
		here = h.open(t)
	}
	if got := predict(); got != "" {
		t.Errorf("with different UUIDs: %s", got)
	}
	defer restartWith(sh(t, "cat /etc/libvirt/libvirtd.conf"))
	restartWith(sh(t, "cat /proc/%d/root/etc/libvirt/libvirtd.conf", h.pid))
	if got := predict(); !strings.Contains(got, "set a unique host_uuid") {
		t.Errorf("with the same UUID: %q", got)
	}
	if err := here.Start(t.Context(), vm("vm1"), definition); err != nil {
		t.Fatal(err)
	}
	wantOutcome(t, here.Migrate(t.Context(), vm("vm1"), "target", nil), StillHere, "its own host_uuid")
	h.virsh(t, here, "'destroy vm1; undefine vm1'")
}

// BenchmarkReadiness is one periodic check of 1,000 VMs, each with a qcow2 image, a
// bridge and as many controllers as virt-install creates.
func BenchmarkReadiness(b *testing.B) {
	h := newHosts(b)
	sh(b, "qemu-img create -f qcow2 %s/disk 1M", h.dir)
	port := `<controller type='pci' index='1' model='pcie-root-port'><model name='pcie-root-port'/><target chassis='1' port='0x10'/>
<address type='pci' domain='0x0000' bus='0x00' slot='0x02' function='0x0'/></controller>`
	definition := minimalVM("", uuidElement, strings.Repeat(port, 28)+"<interface type='bridge'><source bridge='lo'/></interface>"+
		"<disk type='file'><driver type='qcow2'/><source file='"+h.dir+"/disk'/></disk>")
	node := readiness.Node{Libvirt: h.open(b).Inventory,
		Definition: func(svc conf.Service) (string, error) { return strings.Replace(definition, "vm1", svc.Name, 1), nil }}
	req := readiness.Request{Timeout: time.Minute}
	for i := range 1000 {
		req.VMs = append(req.VMs, vm(fmt.Sprint("vm", i)))
		req.Pinned = append(req.Pinned, req.VMs[i].FullName())
	}
	cpuTime := func() float64 {
		var u syscall.Rusage
		syscall.Getrusage(syscall.RUSAGE_SELF, &u)
		return float64(u.Utime.Nano()+u.Stime.Nano()) / 1e6
	}
	before := cpuTime()
	for b.Loop() {
		if r := readiness.Check(b.Context(), node, req); len(r.Problems) > 0 {
			b.Fatal(r.Problems["vm:vm0"])
		}
	}
	b.ReportMetric((cpuTime()-before)/float64(b.N), "cpu-ms/op")
}
