package doctor

import (
	"context"
	"slices"

	"fangnetz/internal/host/readiness"
	"fangnetz/internal/sys/netlink"
)

// uplinks reports the bridges on this node that have lost their uplink, whether or not a VM uses them.
func uplinks(_ context.Context, h *host, out *notes) error {
	devices, _ := h.links() // the "links" check reports the error
	var all netlink.Links
	for _, d := range devices {
		all = append(all, netlink.Link{Name: d.Name, Kind: d.Info.Kind, Master: d.Master, Up: slices.Contains(d.Flags, "UP"), Carrier: d.up()})
	}
	for _, l := range all {
		if p := readiness.LostUplink(all, l); p != nil && l.Kind == "bridge" && l.Up {
			out.problem(*p, nil)
		}
	}
	return nil
}
