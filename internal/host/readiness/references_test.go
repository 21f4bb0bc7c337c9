package readiness

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// Each case lists all problems of a definition. TestReadiness in package hypervisor compares a sample with real starts.
func TestReferences(t *testing.T) {
	root := hostFiles(t)
	const pages = "/sys/kernel/mm/hugepages/hugepages-2048kB/"
	writeFiles(t, root, map[string]string{
		"/sys/devices/system/cpu/online": "0-3\n", "/sys/devices/system/node/online": "0-1\n", "/sys/fs/cgroup/cgroup.controllers": "cpuset cpu\n",
		pages + "free_hugepages": "20\n", pages + "resv_hugepages": "4\n", "/sys/kernel/mm/hugepages/hugepages-1048576kB/free_hugepages": "0\n",
		"/proc/self/mountinfo": "22 1 8:1 / / rw - nfs4 nas:/ rw\n23 22 0:9 / /dev/hugepages rw - hugetlbfs none rw,pagesize=2M\n",
		"/proc/net/tcp":        "sl local rem st\n0: 0100007F:170D 00000000:0000 0A\n1: 0100007F:170E 0100007F:0016 01\n",
		"/proc/net/udp6":       "0: 00000000000000000000000000000000:0035 00000000000000000000000000000000:0000 07\n",
		"/run/pipe.in":         "", "/store.fd": "",
	})
	huge := func(memory int, pages, more string) string {
		return fmt.Sprintf("<memory unit='MiB'>%d</memory><memoryBacking><hugepages>%s</hugepages>%s</memoryBacking>", memory, pages, more)
	}
	for _, tc := range [][2]string{
		{"<sysinfo type='fwcfg'><entry name='opt/a' file='/x'/><entry name='opt/b'>/text</entry></sysinfo>", "blocker fw_cfg file /x does not exist"},
		{"<os><nvram template='/t'>/run/new.fd</nvram></os>", "blocker UEFI variable template /t does not exist"},
		{"<os><nvram template='/t'>/store.fd</nvram><cmdline>/init</cmdline></os>", ""},
		{"<os><varstore template='/t' path='/run/new.json'/></os>", "blocker UEFI variable template /t does not exist"},
		{"<os><varstore path='/x/store.json'/></os>", "blocker UEFI variable directory /x does not exist"},
		{"<os><nvram>/x/store.fd</nvram></os>", "blocker UEFI variable directory /x does not exist"},
		{"<os><nvram type='block'><source dev='/dev/x'/></nvram></os>", "blocker UEFI variable store /dev/x does not exist"},
		{device("<interface type='user'><rom file='/x'/></interface>"), "blocker ROM file /x does not exist"},
		{device("<interface type='ethernet'><script path='/x'/><target dev='tapnone' managed='no'/></interface>"),
			"blocker interface script /x does not exist; blocker tap device tapnone does not exist"},
		{device("<interface type='vhostuser'><source type='unix' path='/x/s' mode='server'/></interface>"), "blocker socket directory /x does not exist"},
		{device("<interface type='vdpa'><source dev='/dev/x'/></interface>"), "blocker vDPA device /dev/x does not exist"},
		{device("<interface type='server'><source port='5901'/></interface>"), "blocker TCP port 5901 is in use"},
		{device("<console type='pty' tty='/dev/pts/9'><source path='/dev/pts/9'/><log file='/x/log'/></console>"), "blocker log directory /x does not exist"},
		{device("<channel type='unix'><source mode='bind' path='/var/lib/libvirt/qemu/channel/target/domain-1-0/agent'/></channel>"), ""},
		{device("<redirdev type='unix'><source mode='connect' path='/run/s'/></redirdev>"), "blocker socket /run/s does not exist"},
		{device("<channel type='unix'><source mode='connect' path='/run/s'><reconnect enabled='yes'/></source></channel>"), ""},
		{device("<serial type='pipe'><source path='/run/pipe'/></serial><parallel type='pipe'><source path='/x'/></parallel>"), "blocker pipe /x does not exist"},
		{device("<rng><backend model='egd' type='dev'><source path='/x'/></backend></rng>"), "blocker character device /x does not exist"},
		{device("<serial type='tcp'><source mode='bind' host='127.0.0.2' service='5901'/></serial>"), ""},
		{device("<smartcard type='tcp'><source mode='bind' host='0.0.0.0' service='5901'/></smartcard>"), "blocker TCP port 5901 is in use"},
		{device("<serial type='udp'><source mode='bind' host='127.0.0.1' service='53'/></serial>"), "blocker UDP port 53 is in use"},
		{device("<serial type='tcp'><source mode='connect' host='peer' service='23'/></serial>"), "unchecked the TCP server peer:23 in serial/source@service is not checked"},
		{device("<graphics type='vnc' port='5901' passwd='/secret'/>"), "warning TCP port 5901 is in use, so the display would get an automatic port"},
		{device("<graphics type='vnc' port='5902'/><graphics type='vnc' port='5901' autoport='yes'/>"), ""},
		{device("<graphics type='spice'><gl rendernode='/dev/x'/></graphics><video><model type='qxl'/></video>"),
			"blocker the installed QEMU does not support the graphics type spice; blocker the installed QEMU does not support the video model qxl; blocker render node /dev/x"},
		{device("<disk type='vhostuser'><source type='unix' path='/x'/></disk>"), "blocker vhost-user socket /x does not exist"},
		{device("<disk type='nvme'><source type='pci' namespace='1'><address bus='0x1a' function='1'/></source></disk>"), "migration PCI device 0000:1a:00.1; unshared a writable disk is on a local NVMe"},
		{device("<disk><backingStore type='network'><source protocol='nbd' name='/a'><host transport='unix' socket='/x'/></source></backingStore></disk>"), "blocker disk socket /x"},
		{device("<disk device='cdrom'><source file='/x' startupPolicy='requisite'/></disk>"), "start CD-ROM image /x does not exist"},
		{device("<disk><source file='/store.fd'><dataStore><source file='/x'/></dataStore></source></disk>"), "blocker data file /x does not exist"},
		{device("<memory model='nvdimm'><source><path>/x</path><nodemask>2</nodemask></source></memory>"), "blocker memory file /x; blocker NUMA node 2 does not exist"},
		{device("<input type='evdev'><source dev='/dev/x'/></input><audio type='file' path='/x/a.wav'/><shmem><server path='/s'/></shmem>"),
			"blocker input device /dev/x; blocker audio directory /x; blocker ivshmem socket /s"},
		{device("<hostdev type='scsi'><source><adapter name='scsi_host2'/><address bus='0' target='1' unit='3'/></source></hostdev>"), "blocker SCSI device 2:0:1:3"},
		{device("<hostdev type='scsi_host'><source wwpn='naa.1'/></hostdev><hostdev type='future'/>"), "blocker vhost SCSI target naa.1; unchecked future in hostdev@type"},
		{device("<hostdev type='usb'><source startupPolicy='requisite'><address bus='1' device='2'/></source></hostdev>"), "start USB device /dev/bus/usb/001/002"},
		{"<vcpu cpuset='0-4,^4'>1</vcpu><numatune><memory nodeset='0-1'/></numatune>", ""},
		{"<cputune><vcpupin vcpu='7' cpuset='3-4'/></cputune>", "blocker pinned CPU 4 is not online"},
		{"<vcpu placement='auto'>1</vcpu>", "blocker numad"},
		{huge(32, "", ""), ""},
		{huge(34, "", ""), "blocker fewer than 17 huge pages of 2048 KiB are free"},
		{huge(64, "<page size='2' unit='M' nodeset='1'/>", "") + "<cpu><numa><cell id='0' memory='32768'/><cell id='1' memory='32768'/></numa></cpu>", ""},
		{huge(1024, "<page size='1' unit='G'/>", ""), "blocker huge page size 1048576 KiB has no hugetlbfs mount"},
		{huge(1024, "<page size='1' unit='G'/>", "<source type='memfd'/>"), "blocker fewer than 1 huge pages of 1048576 KiB"},
		{huge(32, "<page size='16384'/>", ""), "blocker huge page size 16384 KiB is not supported"},
		{"<qemu:commandline><qemu:arg value='/secret'/></qemu:commandline>", "unchecked <qemu:commandline> is not checked"},
		{device("<future><source path='/x'/></future>"), "unchecked /x in future/source@path is not checked"},
		{"<description>/x</description><metadata><a:b xmlns:a='c'>/x</a:b></metadata><resource><partition>/machine</partition></resource>", ""},
	} {
		got := check(t, root, &fakeLibvirt{}, tc[0])["vm:0"]
		want := strings.FieldsFunc(tc[1], func(r rune) bool { return r == ';' })
		if !slices.EqualFunc(got, want, func(p Problem, want string) bool {
			return p.Need.Kind != "" && strings.HasPrefix(fmt.Sprint(p.Severity, " ", p.Text), strings.TrimSpace(want))
		}) {
			t.Errorf("%s: %v; want %s", tc[0], got, tc[1])
		}
	}
	holder := huge(34, "", "") + device("<graphics type='vnc' port='5901'/>")
	if got := check(t, root, &fakeLibvirt{live: "<domain>" + holder + "</domain>"}, holder); len(got) > 0 {
		t.Errorf("the VM's own port and huge pages count against it: %v", got)
	}
}

func TestParseSet(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		var parts []string
		var in [20]bool
		for range random.IntN(5) {
			first := random.IntN(10)
			last, excluded := first+random.IntN(10), random.IntN(3) == 0
			if parts = append(parts, fmt.Sprintf(" %d-%d", first, last)); excluded {
				last, parts[len(parts)-1] = first, fmt.Sprint("^", first)
			}
			for n := first; n <= last; n++ {
				in[n] = !excluded
			}
		}
		text := strings.Join(parts, ",")
		got := parseSet(text)
		for n, want := range in {
			if slices.Contains(got, n) != want {
				t.Fatalf("parseSet(%q) = %v", text, got)
			}
		}
	}
	if got := parseSet("x,-1,16382-99999999999,5-"); !slices.Equal(got, []int{5, 16382, 16383}) {
		t.Errorf("a malformed set gives %v", got)
	}
}
