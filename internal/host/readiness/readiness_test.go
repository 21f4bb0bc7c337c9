package readiness

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// These tests cover hardware, failures and hangs. TestReadiness in package hypervisor
// covers the rest against a real libvirtd.

type fakeLibvirt struct {
	Libvirt
	refreshes atomic.Int32
	live      string // the XML of every VM, if they run
}

func (*fakeLibvirt) HostUUID(context.Context) (string, error) { return "u", nil }

func (f *fakeLibvirt) Domain(context.Context, string) (string, bool, error) {
	return "u", f.live != "", nil
}

func (f *fakeLibvirt) Definition(context.Context, string, bool) (string, error) { return f.live, nil }

func (*fakeLibvirt) Capabilities(context.Context, Platform) (string, error) {
	return `<domainCapabilities><vcpu max='8'/><devices><graphics><enum><value>vnc</value></enum></graphics>
<video><enum><value>vga</value></enum></video></devices></domainCapabilities>`, nil
}

func (*fakeLibvirt) Pool(_ context.Context, name string) (Object, error) {
	switch name {
	case "hangs":
		time.Sleep(time.Hour)
	case "fails":
		return Object{}, errors.New("connection reset")
	case "logical":
		return Object{Autostart: true, XML: "<pool type='logical'><source><name>vg</name></source></pool>"}, nil
	}
	return Object{Active: true, Autostart: name != "manual", XML: "<pool type='dir'><target><path>/pool</path></target></pool>"}, nil
}

func (f *fakeLibvirt) VolumePath(_ context.Context, _, _ string, refresh bool) (string, error) {
	if refresh {
		f.refreshes.Add(1)
	}
	if f.refreshes.Load() == 0 {
		return "", Missing
	}
	return "rbd/image", nil
}

func check(t *testing.T, root string, l Libvirt, bodies ...string) map[string]Problems {
	node, req := fakeNode(root, l, bodies...)
	return Check(t.Context(), node, req).Problems
}

// fakeNode has one VM per body; they are named vm:0, vm:1 and so on.
func fakeNode(root string, l Libvirt, bodies ...string) (Node, Request) {
	req, definitions := Request{Timeout: time.Minute}, map[string]string{}
	for i, body := range bodies {
		name := fmt.Sprint(i)
		req.VMs = append(req.VMs, conf.Service{Type: "vm", Name: name, VM: &conf.VM{}})
		definitions[name] = "<domain type='kvm'><name>" + name + "</name>" + body + "</domain>"
	}
	return Node{Root: root, Libvirt: func(conf.Service) (Libvirt, error) { return l, nil },
		Definition: func(svc conf.Service) (string, error) { return definitions[svc.Name], nil }}, req
}

func header(backing string) []byte {
	b := make([]byte, 512)
	copy(b, "QFI\xfb\x00\x00\x00\x02")
	binary.BigEndian.PutUint64(b[8:], 512)
	binary.BigEndian.PutUint32(b[16:], uint32(len(backing)))
	copy(b[72:], "\xe2\x79\x2a\xca\x00\x00\x00\x05qcow2")
	return append(b, backing...)
}

func hostFiles(t *testing.T) string {
	root := t.TempDir()
	writeFiles(t, root, map[string]string{"/dev/kvm": "", "/loop": string(header("loop")), "/remote": string(header("nbd://server/x")),
		"/sys/bus/pci/devices/0000:1a:00.1/iommu_group": "", "/sys/kernel/mm/hugepages/hugepages-2048kB/nr_hugepages": "0\n",
		"/sys/bus/usb/devices/1-1/idVendor": "0529\n", "/sys/bus/usb/devices/1-1/idProduct": "0001\n"})
	return root
}

func writeFiles(t *testing.T, root string, files map[string]string) {
	for name, text := range files {
		if err := errors.Join(os.MkdirAll(filepath.Dir(root+name), 0o700), os.WriteFile(root+name, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
}

func device(format string, args ...any) string {
	return "<devices>" + fmt.Sprintf(format, args...) + "</devices>"
}

const volumeDisk = "<disk type='volume'><source pool='%s' volume='%d'/></disk>"

func TestRequirements(t *testing.T) {
	var hosts [2]string // the first one is down
	var servers [2]net.Listener
	for i := range servers {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		servers[i], hosts[i] = l, fmt.Sprintf("<host name='127.0.0.1' port='%d'/>", l.Addr().(*net.TCPAddr).Port)
	}
	servers[0].Close()
	const (
		pci  = "<hostdev type='pci'><source><address bus='0x1a' slot='0' function='%d'/></source></hostdev>"
		usb  = "<hostdev type='usb'><source><vendor id='0x529'/><product id='0x%d'/></source></hostdev>"
		file = "<disk type='file'><driver type='%s'/><source file='%s'/>%s</disk>"
		rbd  = "<disk type='network'><source protocol='rbd'>%s</source></disk>"
	)
	root := hostFiles(t)
	for _, tc := range [][2]string{
		{"<os><nvram>/none</nvram></os>", "[]"},
		{"<os firmware='efi'/>", "[{blocker processors UEFI firmware is not installed"},
		{"<vcpu>9</vcpu>", "[{blocker processors 9 virtual CPUs"},
		{"<name>other</name>", `[{blocker disks the definition is for a VM named "other"`},
		{"<unclosed>", "[{blocker disks cannot use the definition"},
		{device("<tpm><backend type='emulator'/></tpm>"), "[{blocker devices swtpm"},
		{device(pci, 1), "[{migration devices PCI device 0000:1a:00.1 is passed through"},
		{device(pci, 2), "[{blocker devices PCI device 0000:1a:00.2 does not exist"},
		{device(usb, 1), "[]"},
		{device(usb, 2), "[{blocker devices USB device 0529:0002"},
		{device(file, "raw", "/a;b", ""), "[{blocker disks disk /a;b does not exist ls -lL '/a;b'}]"},
		{device(file, "raw", "/loop", ""), "[]"},
		{device(file, "qcow2", "/remote", ""), "[]"},
		{device(file, "qcow2", "/loop", ""), "[{blocker disks the backing chain of /loop is circular"},
		{device(file, "qcow2", "/loop", "<backingStore/>"), "[]"},
		{device(file, "qcow2", "/loop", "<backingStore type='file'><source file='/b'/></backingStore>"), "[{blocker disks backing file /b"},
		{device(rbd, hosts[0]), "[{failing disks storage server"},
		{device(rbd, hosts[0]+hosts[1]), "[{warning disks storage server"},
		{device(volumeDisk, "manual", 1), `[{warning disks storage pool "manual" will not be active after a reboot`},
		{device(volumeDisk, "fails", 1), `[{unknown disks cannot check storage pool "fails"`},
	} {
		if got := fmt.Sprint(check(t, root, &fakeLibvirt{}, tc[0])["vm:0"]); !strings.HasPrefix(got, tc[1]) {
			t.Errorf("%s: %s; want %s", tc[0], got, tc[1])
		}
	}
	if got := check(t, t.TempDir(), &fakeLibvirt{}, "")["vm:0"].Summary(cluster.Blocker); !strings.Contains(got, "/dev/kvm") {
		t.Errorf("without KVM: %q", got)
	}
}

type libvirtWithoutDomains struct{ fakeLibvirt }

func (*libvirtWithoutDomains) Definition(context.Context, string, bool) (string, error) {
	return "", Missing
}

// The record of a new VM may still be on its way. A second definition would compete with it.
func TestMissingDefinitionAdvisesToWaitForTheCopy(t *testing.T) {
	node, req := fakeNode(hostFiles(t), &libvirtWithoutDomains{}, "")
	node.Definition = func(conf.Service) (string, error) { return "", nil }
	got := Check(t.Context(), node, req).Problems["vm:0"]
	if len(got) != 1 || got[0].Severity != cluster.Unknown || !strings.Contains(fmt.Sprint(got), "clusvcadm --sync vm:0;") {
		t.Errorf("the problems are %v; want one that advises clusvcadm --sync", got)
	}
}

func TestHangAffectsOneVMAndPoolIsRefreshedOnce(t *testing.T) {
	root := hostFiles(t)
	synctest.Test(t, func(t *testing.T) {
		l, bodies := &fakeLibvirt{}, []string{device(volumeDisk, "hangs", 0)}
		for i := range 20 {
			bodies = append(bodies, device(volumeDisk, "images", i))
		}
		got := check(t, root, l, bodies...)
		if len(got) != 1 || len(got["vm:0"]) != 1 || got["vm:0"][0].Severity != cluster.Unknown || l.refreshes.Load() != 1 {
			t.Errorf("%v after %d refreshes", got, l.refreshes.Load())
		}
		time.Sleep(2 * time.Hour)
	})
}

// A damaged header gives an error or names that it contains, and never a panic.
func TestDamagedQcow2(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 20000 {
		b := header("base")
		for range random.IntN(12) {
			b[random.IntN(112)] = byte(random.Uint32())
		}
		b = b[:min(len(b), random.IntN(1000))]
		if image, err := parseQcow2(b); err != nil && image != (Qcow2{}) || !strings.Contains(string(b), image.Backing) {
			t.Fatalf("parseQcow2(%x) = %+v, %v", b, image, err)
		}
	}
}

// String leaves the need out of the expected results.
func (p Problem) String() string {
	return fmt.Sprintf("{%s %s %s %s}", p.Severity, p.Check, p.Text, p.Command)
}
