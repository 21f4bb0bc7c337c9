package doctor

import (
	"context"
	"fmt"
	"slices"

	"fangnetz/internal/host/readiness"
	"fangnetz/internal/model/cluster"
)

// bridgedTraffic reports the bridges of VMs on which the firewall is certain to drop new connections. With br_netfilter,
// bridged packets pass the forward hook, to which Docker gives a dropping policy.
func bridgedTraffic(ctx context.Context, h *host, out *notes, uses map[string][]readiness.Target) {
	bridges := slices.DeleteFunc(used(uses, cluster.NeedUplink), func(name string) bool { return !h.filtersBridge(name) })
	if len(bridges) == 0 {
		return
	}
	text, _ := h.Run(ctx, "nft", "-j", "list", "ruleset") // the "firewall" check reports both errors
	rules, _ := parseRules(text)
	for _, bridge := range bridges {
		if chain := rules.drops(packet{device: bridge, bridged: true}); chain != "" {
			out.add("firewall", cluster.FoundWarning, acceptBridged(chain, bridge),
				fmt.Sprintf("guests on bridge %s are unreachable on the node, because br_netfilter passes their traffic to the firewall, which drops it (chain %s)", bridge, chain))
		}
	}
}

// filtersBridge reports whether a link is a Linux bridge whose IPv4 traffic passes the firewall.
func (h *host) filtersBridge(name string) bool {
	forAll := h.read("/proc/sys/net/bridge/bridge-nf-call-iptables") // it is missing without br_netfilter
	forOne := h.read("/sys/class/net", name, "bridge/nf_call_iptables")
	return forAll != "" && forOne != "" && (forAll == "1" || forOne == "1")
}

// acceptBridged returns the command that lets the traffic within a bridge pass a chain.
func acceptBridged(chain, bridge string) string {
	const persist = " # also add the rule to the firewall's configuration"
	if ofIPTables := chain == "ip filter FORWARD"; ofIPTables {
		return fmt.Sprintf("iptables -I FORWARD -i %s -o %[1]s -j ACCEPT", cluster.ShellWord(bridge)) + persist
	}
	return fmt.Sprintf("nft insert rule %s iifname %s oifname %[2]s accept", chain, cluster.ShellWord(bridge)) + persist
}

// used returns the sorted names of the needs of one kind.
func used(uses map[string][]readiness.Target, kind cluster.NeedKind) (names []string) {
	for _, targets := range uses {
		for _, t := range targets {
			if t.Need.Kind == kind {
				names = append(names, t.Need.Name)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
