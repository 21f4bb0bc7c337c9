package wiring

import (
	"testing"

	"fangnetz/internal/model/cluster"
)

func TestOwner(t *testing.T) {
	type id = cluster.Identity
	const uuid = "00112233445566778899aabbccddeeff"
	proven, swapped := Ownership{Proven: true}, Ownership{Foreign: true, Owner: "other"}
	for name, c := range map[string]struct {
		bmc, own, other id
		want            Ownership
	}{
		"no in-band IPMI":         {id{GUID: "1"}, id{}, id{}, Ownership{}},
		"silent BMC":              {id{}, id{GUID: "1", UUID: uuid}, id{}, Ownership{}},
		"swapped":                 {id{GUID: "2"}, id{GUID: "1"}, id{GUID: "2"}, swapped},
		"only the owner can tell": {id{GUID: "2"}, id{}, id{GUID: "2"}, swapped},
		"outside the cluster":     {id{GUID: "3"}, id{GUID: "1"}, id{GUID: "2"}, Ownership{Foreign: true}},
		"cloned GUID":             {id{GUID: "1"}, id{GUID: "1"}, id{GUID: "1"}, Ownership{}},
		"cloned GUID, own MAC":    {id{GUID: "1", MAC: "a"}, id{GUID: "1", MAC: "a"}, id{GUID: "1", MAC: "b"}, proven},
		"GUID differs by channel": {id{GUID: "9", MAC: "a"}, id{GUID: "1", MAC: "a"}, id{}, proven},
		"Redfish behind NAT":      {id{Address: "c"}, id{Address: "a"}, id{Address: "b"}, Ownership{}},
		"Redfish swapped":         {id{Address: "b"}, id{Address: "a"}, id{Address: "b"}, swapped},
		"Redfish UUID":            {id{UUID: uuid}, id{GUID: "1", UUID: uuid}, id{GUID: "2"}, proven},
		"Redfish UUID swapped":    {id{UUID: "33221100554477668899aabbccddeeff"}, id{}, id{UUID: uuid}, swapped},
		"unrelated Redfish UUID":  {id{UUID: "1"}, id{GUID: "2", UUID: uuid}, id{}, Ownership{}},
		"SMBIOS order":            {id{GUID: "33221100554477668899aabbccddeeff"}, id{UUID: uuid}, id{}, proven},
		"IPMI order":              {id{GUID: "ffeeddccbbaa99887766554433221100"}, id{}, id{UUID: uuid}, swapped},
		"unrelated firmware UUID": {id{GUID: "1"}, id{UUID: uuid}, id{}, Ownership{}},
	} {
		if got := Owner("own", c.bmc, map[string]id{"own": c.own, "other": c.other}); got != c.want {
			t.Errorf("%s: %+v; want %+v", name, got, c.want)
		}
	}
}
