package setup

import (
	"context"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"os/exec"
	"slices"
	"strings"

	"fangnetz/internal/host/cable"
	"fangnetz/internal/host/storage"
	"fangnetz/internal/sys/netlink"
	"fangnetz/internal/sys/ssh"
	"fangnetz/internal/sys/wait"
)

// Network is an address of a host outside the network of its node name.
type Network struct {
	Address netip.Prefix
	Flaw    string `json:",omitempty"` // why it is chosen only on request
	Direct  bool   `json:",omitempty"` // it is a direct cable to the other host
	Hidden  bool   `json:",omitempty"` // a switch hides whether it is one
}

func otherNetworks(ctx context.Context, q Question) (a Answer) {
	a.resolve(ctx, append([]string{q.Self}, q.Nodes...))
	links, err := netlink.Read()
	var list []byte
	if err == nil {
		list, err = exec.CommandContext(ctx, "ip", "-o", "address", "show", "up", "primary", "scope", "global").Output()
	}
	if err != nil {
		a.Problems = append(a.Problems, "cannot list its addresses: "+err.Error())
	}
	a.Networks = parseNetworks(string(list), links, a.Addresses[q.Self])
	if q.Cable != "" && slices.ContainsFunc(a.Networks, func(n Network) bool { return n.Flaw == "" }) {
		a.findCables(ctx, q.Cable, a.Addresses[q.Self])
	}
	return a
}

// findCables also greets from the address of the node name, which can reveal a switch that forwards the greeting.
func (a *Answer) findCables(ctx context.Context, cluster string, name netip.Addr) {
	own := []net.IP{name.AsSlice()}
	for _, n := range a.Networks {
		own = append(own, n.Address.Addr().AsSlice())
	}
	direct, hidden := cable.Find(ctx, cluster, own)
	for i := range a.Networks {
		a.Networks[i].Direct, a.Networks[i].Hidden = slices.ContainsFunc(direct, own[i+1].Equal), hidden
	}
	host := storage.Local()
	a.UsesDLM = host.LVMLocking() == storage.LockingDLM || len(host.ConfiguredMounts()) > 0
}

// parseNetworks reads the output of ip -o address. `own` is the address of the node name.
func parseNetworks(list string, links netlink.Links, own netip.Addr) (all []Network) {
	cards := map[netip.Addr]string{}
	for line := range strings.Lines(list) {
		words := strings.Fields(line)
		if len(words) < 4 {
			continue
		}
		p, err := netip.ParsePrefix(words[3])
		if err != nil {
			continue
		}
		link, _ := links.Named(words[1])
		cards[p.Addr()] = links.Cards(link)[0].Name
		if p.Addr().Is4() != own.Is4() || p.Contains(own) {
			continue
		}
		n := Network{Address: p}
		switch {
		case links.Wiring(link) != netlink.Wired:
			n.Flaw = words[1] + " is not known to lead to a network card"
		case slices.Contains(words, "dynamic"):
			n.Flaw = p.Addr().String() + " is a dynamic address"
		}
		all = append(all, n)
	}
	for i, n := range all {
		if shared := cards[n.Address.Addr()]; shared == cards[own] {
			all[i].Flaw = "both links would use " + shared
		}
	}
	return all
}

func loginsVia(ctx context.Context, addresses map[string]string) (a Answer) {
	nodes := slices.Sorted(maps.Keys(addresses))
	login := func(node string) error { return dial(ctx, ssh.Destination{Host: node, Via: addresses[node]}, nil) }
	for i, err := range wait.Map(nodes, len(nodes), login) {
		if err != nil && !ssh.LacksKeys(err) { // the login by name reports missing keys
			a.Problems = append(a.Problems, fmt.Sprintf("cannot log in to %s at %s: %v; open its SSH port on the second link", nodes[i], addresses[nodes[i]], err))
		}
	}
	return a
}
