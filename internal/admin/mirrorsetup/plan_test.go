package mirrorsetup

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"fangnetz/internal/host/drbd"
)

func blankSides() (sides [2]Side) {
	for i, name := range []string{"a", "b"} {
		addresses := []netip.Addr{netip.MustParseAddr("127.0.1.1"), netip.AddrFrom4([4]byte{192, 0, 2, byte(i + 1)})}
		sides[i] = Side{name, "/dev/vms/web", Reply{Hostname: name, Size: 1 << 30, Addresses: addresses, Blank: true}}
	}
	return sides
}

// existing returns a resource of host b with the minor number 4 and the first port.
func existing(name string) []drbd.Resource {
	self := drbd.Host{Name: "b", Volumes: []drbd.Volume{{Disk: "/dev/vms/" + name}}}
	self.Volumes[0].Device.Minor, self.Address.Port = 4, firstPort
	peer := self
	peer.Name = "a"
	return []drbd.Resource{{Name: name, Self: self, Peers: []drbd.Host{peer}}}
}

func TestChoose(t *testing.T) {
	for want, change := range map[string]func(a, b *Side){
		"/dev/drbd0 7788":              func(a, b *Side) {},
		"address ipv4 192.0.2.2:7788;": func(a, b *Side) { a.ID, b.ID = "LVM-cloned", "LVM-cloned" },
		"/dev/drbd5 7790":              func(a, b *Side) { a.BusyPorts, b.Resources = []int{7789}, existing("db") },
		"/dev/drbd4 7788 earlier":      func(a, b *Side) { b.Text, b.Resources = "earlier", existing("web") },
		"exists with other devices":    func(a, b *Side) { a.Device, b.Text, b.Resources = "/dev/sdc", "earlier", existing("web") },
		"differs between the nodes":    func(a, b *Side) { a.Text, b.Text = "one", "another" },
		"the same disk":                func(a, b *Side) { a.ID, b.ID = "naa.6001", "naa.6001" },
		"b has no usable address":      func(a, b *Side) { b.Addresses = b.Addresses[:1] },
		"at least 4 MiB":               func(a, b *Side) { b.Size = 0 },
	} {
		sides := blankSides()
		change(&sides[0], &sides[1])
		if got := fmt.Sprint(Choose("web", sides, "secret")); !strings.Contains(got, want) {
			t.Errorf("got %s; want %q", got, want)
		}
	}
}

func TestNamesStayText(t *testing.T) {
	for _, name := range []string{"", "all", "7", "minor-0", "drbd1", "-d", "../x", "a b", `a"`, "a\n"} {
		if CheckName(name) == nil {
			t.Errorf("the name %q is accepted", name)
		}
	}
	for _, path := range []string{"sdb", `/dev/a"; x`, "/dev/a\n", "/srv/image"} {
		if CheckDevice(path) == nil {
			t.Errorf("the device %q is accepted", path)
		}
	}
	if err := errors.Join(CheckName("web-1.data"), CheckDevice("/dev/disk/by-path/pci-0000:00:1f.2-ata-2")); err != nil {
		t.Error(err)
	}
}
