package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"fangnetz/internal/admin/setup"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/wait"
)

// networkLike matches the operand after --second-link if it is no node. Parsing reports a malformed one.
var networkLike = regexp.MustCompile(`^[0-9a-fA-F.:]+/[0-9]*$`)

// sharedNetwork is a network in which each host has an address.
type sharedNetwork struct {
	prefix    netip.Prefix
	addresses map[string]netip.Addr // by node
	flaws     []string
	switched  bool // some host has not found a direct cable
	hidden    bool // a switch keeps some host from finding one
	besideDLM bool // some host uses DLM
}

// sharedNetworks returns the networks that hosts have besides that of their node names. `within` is valid if the
// administrator has named one. `pair` is the cluster's name if the hosts should look for a direct cable.
func (p *preflight) sharedNetworks(ctx context.Context, names []string, within netip.Prefix, pair string) (shared []sharedNetwork) {
	for i, a := range wait.Map(names, len(names), func(name string) setup.Answer {
		return ask(ctx, p.hosts[name], setup.Question{Self: name, Networks: true, Cable: pair}) // examine reports the problems
	}) {
		for _, own := range a.Networks {
			prefix := own.Address.Masked()
			if within.Contains(own.Address.Addr()) {
				prefix = within
			}
			at := slices.IndexFunc(shared, func(n sharedNetwork) bool { return n.prefix == prefix })
			if at < 0 {
				at, shared = len(shared), append(shared, sharedNetwork{prefix: prefix, addresses: map[string]netip.Addr{}})
			}
			if n := &shared[at]; !n.addresses[names[i]].IsValid() {
				n.switched, n.hidden, n.besideDLM = n.switched || !own.Direct, n.hidden || own.Hidden, n.besideDLM || a.UsesDLM
				if n.addresses[names[i]] = own.Address.Addr(); own.Flaw != "" {
					n.flaws = append(n.flaws, "on "+names[i]+", "+own.Flaw)
				}
			}
		}
	}
	return slices.DeleteFunc(shared, func(n sharedNetwork) bool {
		distinct := slices.Compact(slices.SortedFunc(maps.Values(n.addresses), netip.Addr.Compare)) // libvirt's NAT has the same address everywhere
		return len(distinct) < len(names) || within.IsValid() && n.prefix != within
	})
}

func flawless(all []sharedNetwork) []sharedNetwork {
	return slices.DeleteFunc(slices.Clone(all), func(n sharedNetwork) bool { return len(n.flaws) > 0 })
}

func prefixes(all []sharedNetwork) string {
	var texts []string
	for _, n := range all {
		texts = append(texts, n.prefix.String())
	}
	return strings.Join(texts, " and ")
}

// namedNetwork returns the argument of --second-link. It is invalid if there is none.
func (c *command) namedNetwork() (netip.Prefix, error) {
	text := c.q.asked["second-link"]
	network, err := netip.ParsePrefix(text)
	if err != nil && text != "" {
		return network, fmt.Errorf("--second-link %q is not a network; write it like 192.168.10.0/24", text)
	}
	return network.Masked(), nil
}

// chooseNetwork returns the network that --second-link means.
func (c *command) chooseNetwork(ctx context.Context, p *preflight, names []string) (sharedNetwork, error) {
	named, err := c.namedNetwork()
	if err != nil {
		return sharedNetwork{}, err
	}
	all := p.sharedNetworks(ctx, names, named, "")
	switch fit := flawless(all); {
	case named.IsValid() && len(all) == 0:
		err = fmt.Errorf("--second-link: not every host has its own address in %s, or that is the network of the node names", named)
	case named.IsValid():
		for _, flaw := range all[0].flaws {
			p.warnings = append(p.warnings, "the second link is unreliable: "+flaw)
		}
		return all[0], nil
	case len(fit) == 1:
		return fit[0], nil
	case len(fit) > 1:
		err = fmt.Errorf("--second-link: the hosts share %s; name one, as in --second-link %s", prefixes(fit), fit[0].prefix)
	case len(all) > 0:
		err = fmt.Errorf("--second-link: the hosts share %s, but %s; to use it anyway, write --second-link %[1]s", all[0].prefix, all[0].flaws[0])
	default:
		err = errors.New("--second-link: the hosts share no network besides that of their names")
	}
	return sharedNetwork{}, err
}

// planSecondLink gives the nodes of a new cluster their altnames, and returns what the administrator should know. A
// repeated set-up keeps its earlier choice.
func (c *command) planSecondLink(ctx context.Context, p *preflight, cluster string, nodes []*setup.Node) (news string) {
	if len(p.reached()) < len(nodes) {
		return ""
	}
	earlier, _ := p.earlierConfig(ctx)
	wanted := c.q.has("second-link")
	switch {
	case earlier != nil && earlier.HasSecondLink() && c.q.asked["second-link"] == "":
		for _, n := range nodes {
			if names := earlier.LinkNames(n.Name); names != nil {
				n.Alt = names[1]
			}
		}
		return ""
	case !wanted && earlier == nil && len(nodes) > 1:
		return p.planCable(ctx, cluster, nodes)
	case !wanted:
		return ""
	}
	network, err := c.chooseNetwork(ctx, p, p.names)
	if err != nil {
		p.problems = append(p.problems, err.Error())
		return ""
	}
	commands := ""
	for _, n := range nodes {
		n.Alt = network.addresses[n.Name].String()
		commands += "ccs --addalt " + n.Name + " " + n.Alt + "; "
	}
	if earlier != nil && !earlier.HasSecondLink() {
		p.problems = append(p.problems, "the cluster exists without a second link; to add one, run "+commands+"ccs --sync --activate")
	}
	return fmt.Sprintf("The second cluster link is %s.", network.prefix)
}

// planCable makes a direct cable the second link of a pair. It only names other networks. Nobody has asked for the
// link, so a failed check leaves it out and does not stop the set-up.
func (p *preflight) planCable(ctx context.Context, cluster string, nodes []*setup.Node) (news string) {
	if len(nodes) > 2 {
		cluster = ""
	}
	const onRequest = "--second-link, or later --addalt, adds a second cluster link."
	fit := flawless(p.sharedNetworks(ctx, p.names, netip.Prefix{}, cluster))
	i := slices.IndexFunc(fit, func(n sharedNetwork) bool { return !n.switched })
	switch {
	case len(fit) == 0:
		return ""
	case i < 0 && fit[0].hidden:
		return "The hosts also share " + prefixes(fit) + ". They cannot tell whether that is a direct cable, because a switch forwards the frames that test for one.\n" + onRequest
	case i < 0:
		return "The hosts also share " + prefixes(fit) + "; " + onRequest
	case fit[i].besideDLM:
		return fmt.Sprintf("The direct cable %s stays unused, because DLM would block while only a second link works.", fit[i].prefix)
	}
	trial := &preflight{names: p.names, hosts: p.hosts, altNames: map[string]string{}, altPort: conf.DefaultPort}
	for name, address := range fit[i].addresses {
		trial.altNames[name] = address.String()
	}
	trial.checkSecondLink(ctx, p.names)
	if len(trial.problems) > 0 {
		return fmt.Sprintf("The direct cable %s stays unused:\n  %s\nAfter the repair, %s", fit[i].prefix, strings.Join(trial.problems, "\n  "), onRequest)
	}
	for _, n := range nodes {
		n.Alt = trial.altNames[n.Name]
	}
	return fmt.Sprintf("The second cluster link is the direct cable %s.\nIf that link passes a switch, remove it: ccs --rmalt %s; ccs --rmalt %s; ccs --sync --activate",
		fit[i].prefix, nodes[0].Name, nodes[1].Name)
}

// joinSecondLink gives a new node its address in the network of the members' altnames, or in the named one.
func (c *command) joinSecondLink(ctx context.Context, p *preflight, config *conf.Config, n *setup.Node) {
	switch {
	case !config.HasSecondLink() && c.q.has("second-link"):
		p.problems = append(p.problems, "the cluster has no second link; join the node without --second-link, and then use ccs --addalt")
		return
	case !config.HasSecondLink() || p.hosts[n.Name] == nil || config.NodeByName(n.Name) != nil:
		return
	case c.q.asked["second-link"] != "":
		if network, err := c.chooseNetwork(ctx, p, []string{n.Name}); err != nil {
			p.problems = append(p.problems, err.Error())
		} else {
			n.Alt = network.addresses[n.Name].String()
		}
		return
	}
	theirs := config.Nodes[0].AltNames[0]
	a := ask(ctx, p.hosts[n.Name], setup.Question{Self: n.Name, Nodes: []string{theirs}, Networks: true})
	p.addAll(n.Name, a.Problems)
	i := slices.IndexFunc(a.Networks, func(own setup.Network) bool { return own.Address.Contains(a.Addresses[theirs]) })
	if i < 0 {
		p.add(n.Name, "it needs an address in the network of %s, the second cluster link; for a routed network, name its own with --second-link NETWORK", theirs)
		if len(config.Nodes) == 2 {
			p.add(n.Name, "if that link is a direct cable, first remove it: ccs --rmalt %s; ccs --rmalt %s; ccs --sync --activate", config.Nodes[0].Name, config.Nodes[1].Name)
		}
		return
	}
	if n.Alt = a.Networks[i].Address.Addr().String(); a.Networks[i].Flaw != "" {
		p.warnings = append(p.warnings, "the second link is unreliable: on "+n.Name+", "+a.Networks[i].Flaw)
	}
}

// checkLinks checks corosync's port on each link, and the SSH logins on the second one. `own` has the addresses on the
// first. With -i, a node may join while one link is out.
func (p *preflight) checkLinks(ctx context.Context, own map[string]netip.Addr, port int, listeners []string) {
	if len(p.altNames) == 0 {
		p.checkPort(ctx, own, port, listeners)
		return
	}
	first, second := &preflight{names: p.names, hosts: p.hosts}, &preflight{names: p.names, hosts: p.hosts, altNames: p.altNames, altPort: p.altPort}
	first.checkPort(ctx, own, port, listeners)
	second.checkSecondLink(ctx, listeners)
	problems := first.problems
	for _, text := range second.problems {
		problems = append(problems, "second link: "+text)
	}
	if oneWorks := len(first.problems) == 0 || len(second.problems) == 0; oneWorks && p.joiner != "" {
		p.doubts = append(p.doubts, problems...)
	} else {
		p.problems = append(p.problems, problems...)
	}
}

func (p *preflight) checkSecondLink(ctx context.Context, listeners []string) {
	names, addresses := p.reached(), map[string]netip.Addr{}
	for i, a := range wait.Map(names, len(names), func(name string) setup.Answer {
		return ask(ctx, p.hosts[name], setup.Question{Self: name, Nodes: slices.Collect(maps.Values(p.altNames)), Networks: true})
	}) {
		p.addAll(names[i], a.Problems)
		if address, found := a.Addresses[p.altNames[names[i]]]; found {
			addresses[names[i]] = address
		}
	}
	p.checkPort(ctx, addresses, p.altPort, listeners)
	for i, a := range wait.Map(names, len(names), func(name string) setup.Answer {
		via := maps.Clone(p.altNames)
		maps.DeleteFunc(via, func(node, _ string) bool { return node == name || p.hosts[node] == nil })
		if len(via) == 0 {
			return setup.Answer{}
		}
		return ask(ctx, p.hosts[name], setup.Question{Via: via})
	}) {
		p.addAll(names[i], a.Problems)
	}
}
