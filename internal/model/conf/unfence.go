package conf

import (
	"path/filepath"
	"slices"
)

// implyUnfence adds an unfence step to every node for each fence_scsi device that a fence method uses. The
// step registers the node's SCSI reservation key, as RHEL 5's scsi_reserve service did. An unregistered node
// could neither write nor fence.
func (c *Config) implyUnfence() {
	for _, fd := range c.FenceDevices {
		used := slices.ContainsFunc(c.Nodes, func(n Node) bool { _, ok := n.fenceLine(fd.Name); return ok })
		if filepath.Base(fd.Agent) != "fence_scsi" || !used {
			continue
		}
		for i := range c.Nodes {
			n := &c.Nodes[i]
			if slices.ContainsFunc(n.Unfence, func(d Device) bool { return d.Name == fd.Name }) {
				continue
			}
			own, _ := n.fenceLine(fd.Name) // the node's own <device> may set the key or the disks
			attrs := slices.DeleteFunc(slices.Clone(own.Attrs), func(a Attr) bool { return a.Key == "action" || a.Key == "option" || a.Key == "delay" })
			n.Unfence = append(n.Unfence, Device{Name: fd.Name, Attrs: append(attrs, Attr{"action", "on"})})
		}
	}
}

// fenceLine returns the first <device> element in the node's fence methods that refers to the named device.
func (n *Node) fenceLine(name string) (Device, bool) {
	for _, m := range n.Fence {
		if i := slices.IndexFunc(m.Devices, func(d Device) bool { return d.Name == name }); i >= 0 {
			return m.Devices[i], true
		}
	}
	return Device{}, false
}
