package doctor

import (
	"context"
	"slices"

	"fangnetz/internal/host/readiness"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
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

// noteWiring records whether the links of the VMs have an uplink port, for comparison between the nodes of each VM.
func noteWiring(h *host, out *notes, vms []conf.Service, report readiness.Report) {
	for _, svc := range vms {
		scope := ""
		if len(h.Conf.AllowedNodes(svc.Domain)) < len(h.Conf.Nodes) {
			scope = " in failover domain " + svc.Domain
		}
		for _, t := range report.Uses[svc.FullName()] {
			switch link := t.Need.Name; {
			case t.Need.Kind != cluster.NeedUplink:
			case slices.Contains(report.Wired, link):
				out.fact("uplinks", link+scope, "yes")
			case slices.Contains(report.Portless, link):
				out.fact("uplinks", link+scope, "no")
			}
		}
	}
}
