package conf

import (
	"path"
	"slices"
	"strings"
)

// StorageUses lists the storage that a cluster manages or fences.
type StorageUses struct {
	Mounts    []string // mount points of file system resources
	Devices   []string // devices of file system resources
	Groups    []string // volume groups of <lvm> resources
	Replicas  []string // resources of <drbd> elements
	Addresses []string // of <ip> resources

	Reserved []string // the devices of fence_scsi and fence_mpath
	// ReservesShared is set if such an agent has no list of devices, and so takes those of the shared volume groups.
	ReservesShared bool
}

// StorageUsesOf reads the uses from a cluster.conf.
func StorageUsesOf(text []byte) (u StorageUses) {
	editor, err := Edit("cluster.conf", text)
	if err != nil {
		return u
	}
	add := func(list *[]string, e Element, key string) {
		if value, _ := e.Attr(key); value != "" {
			*list = append(*list, strings.TrimSpace(value))
		}
	}
	var reserving []string // names of fence devices
	editor.Root().Walk(func(e Element) {
		switch agent, _ := e.Attr("agent"); e.Name() {
		case "fs", "clusterfs", "netfs", "bind-mount":
			add(&u.Mounts, e, "mountpoint")
			add(&u.Devices, e, "device")
		case "lvm":
			add(&u.Groups, e, "vg_name")
		case "drbd":
			add(&u.Replicas, e, "resource")
		case "ip":
			add(&u.Addresses, e, "address")
		case "fencedevice":
			if base := path.Base(agent); UsesReservations(base) {
				add(&reserving, e, "name")
			}
		}
	})
	for _, device := range reserving {
		var lists []string
		editor.Root().Walk(func(e Element) {
			if name, _ := e.Attr("name"); name == device && (e.Name() == "device" || e.Name() == "fencedevice") {
				add(&lists, e, "devices")
			}
		})
		u.ReservesShared = u.ReservesShared || len(lists) == 0
		u.Reserved = append(u.Reserved, strings.Fields(strings.ReplaceAll(strings.Join(lists, " "), ",", " "))...)
	}
	return u
}

// HasAddress reports whether an <ip> resource has an address.
func (u StorageUses) HasAddress(address string) bool {
	return slices.ContainsFunc(u.Addresses, func(a string) bool {
		a, _, _ = strings.Cut(a, "/")
		return a == address
	})
}
