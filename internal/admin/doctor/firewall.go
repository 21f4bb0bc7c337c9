package doctor

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os/exec"
	"strings"
)

// firewall reports rules that are certain to drop incoming corosync traffic, or outgoing traffic that is not
// a reply. If all nodes allow only replies, no node can send the first packet. Rules that might let the
// traffic pass are not reported.
func firewall(ctx context.Context, h *host, out *notes) error {
	if len(h.Conf.Nodes) < 2 {
		return nil
	}
	text, err := h.Run(ctx, "nft", "-j", "list", "ruleset")
	if errors.Is(err, exec.ErrNotFound) {
		if old := h.read("/proc/net/ip_tables_names"); old != "" {
			out.advise("iptables -L INPUT -n -v", "cannot check whether the firewall allows corosync traffic, because nft is not installed")
		}
		return nil
	}
	if err != nil {
		return err
	}
	rules, err := parseRules(text)
	if err != nil {
		return err
	}
	all, err := h.links()
	if err != nil {
		return err
	}
	for link, own := range h.Node.Names() {
		here, err := h.locate(ctx, own)
		if err != nil {
			continue // the "names" check reports the lookup error
		}
		d := all.with(here)
		if d == nil {
			continue // the "links" check reports that no interface has the address
		}
		port := cmp.Or(h.Conf.Port, 5405)
		if link > 0 {
			port = cmp.Or(h.Conf.AltPort, port)
		}
		effect := "cannot form a cluster"
		if len(h.Node.AltNames) > 0 {
			effect = fmt.Sprint("cannot use cluster link ", link)
		}
		for _, n := range h.Conf.Nodes {
			if n.Name == h.Node.Name || link >= len(n.Names()) {
				continue
			}
			from, err := h.locate(ctx, n.Names()[link])
			if err != nil {
				continue
			}
			if chain := rules.drops(packet{device: d.Name, from: from, to: here, port: port}); chain != "" {
				out.fault(h.open(chain, from, port, "saddr"),
					"the firewall drops corosync traffic from %s (UDP port %d, chain %s), so the nodes %s", n.Name, port, chain, effect)
			}
			if chain := rules.drops(packet{device: d.Name, from: here, to: from, port: port, first: true}); chain != "" {
				out.warn(h.open(chain, from, port, "daddr"),
					"the firewall drops corosync traffic to %s unless that node sends first (UDP port %d, chain %s); if all nodes have this rule, they %s", n.Name, port, chain, effect)
			}
		}
	}
	return nil
}

// open returns the command that permanently allows corosync traffic from another node (side "saddr") or to it
// (side "daddr").
func (h *host) open(chain string, other netip.Addr, port int, side string) string {
	switch {
	case strings.Contains(chain, " firewalld "):
		return fmt.Sprintf("firewall-cmd --permanent --add-port=%d/udp; firewall-cmd --reload", port)
	case strings.Contains(h.read("/etc/ufw/ufw.conf"), "ENABLED=yes"):
		if side == "daddr" {
			return fmt.Sprintf("ufw allow out proto udp to %s port %d", other, port)
		}
		return fmt.Sprintf("ufw allow proto udp from %s to any port %d", other, port)
	}
	family := "ip"
	if other.Is6() {
		family = "ip6"
	}
	return fmt.Sprintf("nft insert rule %s %s %s %s udp dport %d accept; editor /etc/nftables.conf # to make the rule persistent", chain, family, side, other, port)
}

// chain is an nftables chain. Packets enter the rule set at the chains that have a hook.
type chain struct {
	Family string `json:"family"`
	Table  string `json:"table"`
	Name   string `json:"name"`
	Hook   string `json:"hook"`
	Policy string `json:"policy"`
	rules  [][]statement
}

func (c chain) String() string { return c.Family + " " + c.Table + " " + c.Name }

// statement is one statement of a rule. It maps the statement's name to its argument.
type statement map[string]json.RawMessage

// ruleset holds the nftables chains, in the order listed by nft (libnftables-json(5)).
type ruleset []*chain

func parseRules(text string) (ruleset, error) {
	var all struct {
		Objects []struct {
			Chain *chain `json:"chain"`
			Rule  *struct {
				Family string      `json:"family"`
				Table  string      `json:"table"`
				Chain  string      `json:"chain"`
				Expr   []statement `json:"expr"`
			} `json:"rule"`
		} `json:"nftables"`
	}
	if err := json.Unmarshal([]byte(text), &all); err != nil {
		return nil, fmt.Errorf("cannot parse the output of nft: %w", err)
	}
	var rules ruleset
	for _, o := range all.Objects {
		if o.Chain != nil {
			rules = append(rules, o.Chain)
		}
	}
	// Rules are attached in a second pass, because nft may list a chain after its rules.
	for _, o := range all.Objects {
		if o.Rule == nil {
			continue
		}
		if c := rules.chain(o.Rule.Family, o.Rule.Table, o.Rule.Chain); c != nil {
			c.rules = append(c.rules, o.Rule.Expr)
		}
	}
	return rules, nil
}

func (r ruleset) chain(family, table, name string) *chain {
	for _, c := range r {
		if c.Family == family && c.Table == table && c.Name == name {
			return c
		}
	}
	return nil
}
