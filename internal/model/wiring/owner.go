// Package wiring judges whether each fence method switches its own node. It says what must be tested in a
// configuration, and what the results prove. Package fence makes the tests.
package wiring

import (
	"cmp"
	"encoding/hex"
	"slices"

	"fangnetz/internal/model/cluster"
)

// Ownership is the verdict on a BMC that is configured for a node. The zero value means unproven.
type Ownership struct {
	Proven  bool
	Foreign bool   // it belongs to another machine
	Owner   string // that machine, if it is a node
}

// Problem describes a foreign BMC as the end of a sentence.
func (o Ownership) Problem() string { return "belongs to " + cmp.Or(o.Owner, "another machine") }

// Owner compares what a node's BMC reports over the network with what the hosts, by node name, read themselves. A
// value that several hosts share proves nothing.
func Owner(node string, bmc cluster.Identity, hosts map[string]cluster.Identity) Ownership {
	var owners []string
	for name, host := range hosts {
		if same, _ := compare(bmc, host); same {
			owners = append(owners, name)
		}
	}
	same, different := compare(bmc, hosts[node])
	switch {
	case len(owners) != 1:
		return Ownership{Foreign: different}
	case same:
		return Ownership{Proven: true}
	}
	return Ownership{Foreign: true, Owner: owners[0]}
}

// compare uses the most reliable value that both sides have. Different addresses prove nothing, because of NAT.
// Nor does a different UUID, because not every firmware passes its UUID to the BMC.
func compare(bmc, host cluster.Identity) (same, different bool) {
	switch {
	case bmc.MAC != "" && host.MAC != "":
		return bmc.MAC == host.MAC, bmc.MAC != host.MAC
	case bmc.GUID != "" && host.GUID != "":
		return bmc.GUID == host.GUID, bmc.GUID != host.GUID
	case bmc.Address != "" && bmc.Address == host.Address:
		return true, false
	}
	return slices.Contains(byteOrders(host.UUID), cmp.Or(bmc.GUID, bmc.UUID)), false
}

// byteOrders returns a UUID in the orders of RFC 4122, SMBIOS and IPMI. BMCs use all three.
func byteOrders(uuid string) []string {
	smbios, err := hex.DecodeString(uuid)
	if err != nil || len(smbios) != 16 {
		return nil
	}
	ipmi := slices.Clone(smbios)
	for _, field := range [][]byte{ipmi, smbios[:4], smbios[4:6], smbios[6:8]} {
		slices.Reverse(field)
	}
	return []string{uuid, hex.EncodeToString(smbios), hex.EncodeToString(ipmi)}
}
