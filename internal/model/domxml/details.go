package domxml

import (
	"cmp"
	"encoding/xml"
	"strings"

	"fangnetz/internal/model/cluster"
)

// InterfacesOf returns the network interfaces of a definition. An unreadable definition has none.
func InterfacesOf(definition string) []cluster.VMInterface {
	all := []cluster.VMInterface{}
	d, _ := Parse(definition)
	for _, i := range d.Interfaces {
		all = append(all, cluster.VMInterface{MAC: strings.ToLower(i.MAC.Address), Type: i.Type,
			Source: cmp.Or(i.Source.Network, i.Source.Bridge, i.Source.Dev), Model: i.Model.Type})
	}
	return all
}

// SnapshotOf returns the creation time and the guest's state from the XML of a snapshot
// (https://libvirt.org/formatsnapshot.html). Both are zero if the XML is unreadable.
func SnapshotOf(text string) (created int64, state string) {
	var s struct {
		Created int64  `xml:"creationTime"`
		State   string `xml:"state"`
	}
	if xml.Unmarshal([]byte(text), &s) != nil {
		return 0, ""
	}
	return s.Created, s.State
}
