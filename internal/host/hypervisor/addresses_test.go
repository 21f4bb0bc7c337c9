package hypervisor

import (
	"fmt"
	"testing"

	"libvirt.org/go/libvirt"

	"fangnetz/internal/model/cluster"
)

func TestAddressesAreMergedAndLimited(t *testing.T) {
	var seen []libvirt.DomainInterface
	for i := range 100 {
		addrs := []libvirt.DomainIPAddress{{Addr: fmt.Sprint("192.0.2.", i)}}
		seen = append(seen, libvirt.DomainInterface{Hwaddr: "AA:01", Addrs: addrs}, libvirt.DomainInterface{Hwaddr: "aa:01", Addrs: addrs})
	}
	got := addressesByMAC(seen)
	if all := got["aa:01"]; len(got) != 1 || len(all) != maxAddresses || all[1] != "192.0.2.1" {
		t.Errorf("addressesByMAC = %v; want %d different addresses of one interface", got, maxAddresses)
	}
}

func TestARPEntriesOfADomain(t *testing.T) {
	const table = `IP address       HW type     Flags       HW address            Mask     Device
192.0.2.1        0x1         0x2         52:54:00:00:00:01     *        br0
192.0.2.2        0x1         0x0         52:54:00:00:00:01     *        br0
192.0.2.3        0x1         0x6         52:54:00:00:00:01     *        br0
192.0.2.4        0x1         0x2         52:54:00:00:00:02     *        br0
`
	for length := range len(table) + 1 {
		got := addressesByMAC(arpEntries(table[:length], []cluster.VMInterface{{MAC: "52:54:00:00:00:01"}, {}}))
		if len(got) > 1 || length == len(table) && fmt.Sprint(got) != "map[52:54:00:00:00:01:[192.0.2.1 192.0.2.3]]" {
			t.Errorf("the first %d bytes give %v", length, got)
		}
	}
}
