package witness

import (
	"path"
	"slices"
	"strings"

	"fangnetz/internal/model/conf"
)

// Uses lists the storage that a cluster manages or fences, which therefore cannot hold its witness.
type Uses struct {
	Mounts    []string // mount points of file system resources
	Devices   []string // devices of file system resources
	Groups    []string // volume groups of <lvm> resources
	Addresses []string // of <ip> resources

	Reserved []string // the devices of fence_scsi and fence_mpath
	// ReservesShared is set if such an agent has no list of devices, and so takes those of the shared volume groups.
	ReservesShared bool
}

// UsesOf reads the uses from a cluster.conf.
func UsesOf(text []byte) (u Uses) {
	editor, err := conf.Edit("cluster.conf", text)
	if err != nil {
		return u
	}
	add := func(list *[]string, e conf.Element, key string) {
		if value, _ := e.Attr(key); value != "" {
			*list = append(*list, strings.TrimSpace(value))
		}
	}
	var reserving []string // names of fence devices
	editor.Root().Walk(func(e conf.Element) {
		switch agent, _ := e.Attr("agent"); e.Name() {
		case "fs", "clusterfs", "netfs", "bind-mount":
			add(&u.Mounts, e, "mountpoint")
			add(&u.Devices, e, "device")
		case "lvm":
			add(&u.Groups, e, "vg_name")
		case "ip":
			add(&u.Addresses, e, "address")
		case "fencedevice":
			if base := path.Base(agent); conf.UsesReservations(base) {
				add(&reserving, e, "name")
			}
		}
	})
	for _, device := range reserving {
		var lists []string
		editor.Root().Walk(func(e conf.Element) {
			if name, _ := e.Attr("name"); name == device && (e.Name() == "device" || e.Name() == "fencedevice") {
				add(&lists, e, "devices")
			}
		})
		u.ReservesShared = u.ReservesShared || len(lists) == 0
		u.Reserved = append(u.Reserved, strings.Fields(strings.ReplaceAll(strings.Join(lists, " "), ",", " "))...)
	}
	return u
}

func (u Uses) hasAddress(address string) bool {
	return slices.ContainsFunc(u.Addresses, func(a string) bool {
		a, _, _ = strings.Cut(a, "/")
		return a == address
	})
}
