package doctor

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
)

// bondModes are the bonding modes that Red Hat supports for a cluster network: 0, 1, 2 and 4. In the other
// modes, the behavior after a link failure depends on the network switches.
var bondModes = []string{"balance-rr", "active-backup", "balance-xor", "802.3ad"}

const secondLink = "man cluster.conf # add an altname, or bond two interfaces with mode=active-backup miimon=100"

// redundancy reports single points of failure in the cluster network. A node needs a bond of two interfaces
// that are up, a team device, or a second corosync link. The ports of a team device are not checked.
func redundancy(ctx context.Context, h *host, out *notes) error {
	if len(h.Conf.Nodes) < 2 {
		return nil
	}
	all, err := h.links()
	if err != nil {
		return err
	}
	var under []device
	for _, name := range h.Node.Names() {
		at, err := h.locate(ctx, name)
		if err != nil {
			continue // the "names" check reports the lookup error
		}
		d := all.with(at)
		switch {
		case d == nil:
			out.fault("ip address; editor /etc/hosts", "the node's name %s resolves to %s, but no interface has that address", name, at)
			continue
		case !d.up():
			out.fault("ip link set "+d.Name+" up", "interface %s, which has the address of %s, has no link", d.Name, name)
		}
		h.snooping(out, *d)
		base := all.below(*d)
		if base.Info.Kind == "bond" {
			all.bond(out, base)
		}
		under = append(under, base)
	}
	bonded := len(under) > 0 && slices.Contains([]string{"bond", "team"}, under[0].Info.Kind)
	if usesDLM := h.Conf.DLM.Wanted || h.hasLockspaces(); usesDLM && len(under) == 2 && !bonded && !h.Conf.DLM.SCTP {
		out.warn("man cluster.conf # dlm", "DLM uses only the first cluster link; if %s fails, no node is fenced, and LVM and GFS2 block on all nodes; "+
			"bond that link, or remove the second one with ccs --rmalt; %s", under[0].Name, sctpFallback)
	}
	switch {
	case len(under) == 2 && under[0].Name == under[1].Name && under[0].Info.Kind != "bond":
		out.warn(secondLink, "both cluster links use %s; if that interface stays down, the node is fenced", under[0].Name)
	case len(under) == 1 && len(h.Node.AltNames) == 0 && !bonded:
		out.advise(secondLink, "the cluster network has no redundancy; if %s, its cable or its switch stays down, the node is fenced", under[0].Name)
	}
	return nil
}

func (h *host) hasLockspaces() bool { return len(h.glob("/sys/kernel/dlm/*")) > 0 }

// bond checks the member interfaces, mode and link monitoring of a bond on the cluster network.
func (all interfaces) bond(out *notes, d device) {
	var how struct {
		Mode   string `json:"mode"`
		MIIMon int    `json:"miimon"`
		ARP    int    `json:"arp_interval"`
	}
	if err := json.Unmarshal(d.Info.Data, &how); err != nil {
		out.warn("cat /proc/net/bonding/"+d.Name, "cannot read the configuration of %s: %v", d.Name, err)
		return
	}
	show := "cat /proc/net/bonding/" + d.Name
	slaves := all.ports(d.Name)
	for _, s := range slaves {
		if !s.up() {
			out.warn("ip link set "+s.Name+" up; "+show, "%s, a member of %s, has no link, so the cluster network has lost redundancy", s.Name, d.Name)
		}
	}
	if len(slaves) < 2 {
		out.warn(show, "%s has %d interface; the cluster network needs two for redundancy", d.Name, len(slaves))
	}
	if !slices.Contains(bondModes, how.Mode) {
		out.warn(show, "%s has mode %s, which is unsuitable for the cluster network; use active-backup (mode=1)", d.Name, how.Mode)
	}
	if how.MIIMon == 0 && how.ARP == 0 {
		out.warn(fmt.Sprintf("ip link set %s type bond miimon 100", d.Name), "%s has no link monitoring and cannot detect a failed interface; set miimon=100", d.Name)
	}
}

// snooping reports a bridge that will stop forwarding corosync's multicast, because it has IGMP snooping but
// no querier.
func (h *host) snooping(out *notes, d device) {
	var how struct {
		Snooping int `json:"mcast_snooping"`
		Querier  int `json:"mcast_querier"`
	}
	if d.Info.Kind != "bridge" || h.Conf.RingTransport() != "udp" || json.Unmarshal(d.Info.Data, &how) != nil {
		return
	}
	if how.Snooping != 0 && how.Querier == 0 {
		out.warn(fmt.Sprintf("ip link set %s type bridge mcast_querier 1", d.Name),
			"corosync uses multicast over %s, which has IGMP snooping but no querier; the nodes will lose contact after a few minutes", d.Name)
	}
}

// sctpFallback follows the advice to use a bond.
const sctpFallback = `only if you cannot, check that "modprobe sctp" works on all nodes (RHEL has it in kernel-modules-extra, and blacklists it), ` +
	`load it at boot, stop the cluster and set <dlm protocol="sctp"/>`
