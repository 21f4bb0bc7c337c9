package mirrorsetup

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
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

// The capacities are those that DRBD 8.4 reports for volumes of 16 MiB, 20 MiB and 1 GiB.
func TestReplacementMustHoldTheData(t *testing.T) {
	for _, c := range []struct {
		dataKiB, replacementMiB int64
		want                    string
	}{
		{16344, 16, "<nil>"},
		{20440, 16, "it has 16 MiB, and needs 20 MiB; run lvextend -L 20M /dev/vms/web there"},
		{1048508, 1024, "<nil>"},
		{1048512, 1024, "needs 1025 MiB"},
		{16344, 20, "<nil>"}, // the other device is larger than the mirror
		{0, 16, "<nil>"},     // the first command was interrupted
	} {
		for hasFile := range 2 {
			sides := blankSides()
			sides[0].Size, sides[0].ID, sides[0].Text = c.replacementMiB<<20, "LVM-a", []string{"", "earlier"}[hasFile]
			sides[1].Data, sides[1].Text, sides[1].Resources = c.dataKiB<<10, "earlier", existing("web")
			sides[0].Resources = existing("web")
			own := &sides[0].Resources[0]
			own.Self, own.Peers[0] = own.Peers[0], own.Self
			if _, err := Choose("web", sides, "secret"); !strings.Contains(fmt.Sprint(err), c.want) {
				t.Errorf("%+v: %v", c, err)
			}
		}
	}
}

func TestAFailureNamesDRBD9(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("PATH", dir)
	for version, named := range map[string]bool{"9.2.12": true, "10.0.0": true, "8.4.11": false, "0": false} {
		script := "#!/bin/sh\n[ $1 = --version ] && echo DRBD_KERNEL_VERSION=" + version + " && echo DRBDADM_VERSION=9.22.0\n"
		if err := os.WriteFile(filepath.Join(dir, "drbdadm"), []byte(script), 0o755); err != nil {
			t.Fatal(err)
		}
		problem := Do(t.Context(), Request{Step: Survey, Name: "web"}).Problem
		if problem == "" || strings.Contains(problem, "DRBD "+version+" is unsupported") != named {
			t.Errorf("DRBD %s: %q", version, problem)
		}
	}
}
