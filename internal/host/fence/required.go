package fence

import (
	"slices"

	"fangnetz/internal/model/conf"
)

// plugOptional are agents whose metadata requires a plug, although they work without one.
var plugOptional = []string{"fence_amt", "fence_drac5", "fence_openstack"}

// required warns of a node's fence devices that lack an address, a user name or a plug (the outlet, port or
// VM to act on).
func (r *report) required(n *conf.Node) {
	reported := map[[2]string]bool{}
	for _, l := range slices.Concat(r.uses(n), r.lines(n, n.Unfence)) {
		for _, name := range l.missing() {
			if key := [2]string{l.device, name}; !reported[key] {
				reported[key] = true
				r.add(conf.Warning, n.Name, "", l.device, "device %q of clusternode %q lacks the attribute %s, which %s requires", l.device, n.Name, name, l.name())
			}
		}
	}
}

// missing returns the required connection parameters that this fence agent invocation lacks, if the agent
// connects to a network device. Other parameters are not checked, because agents often compute values that
// their metadata marks as required.
func (l line) missing() (names []string) {
	if l.meta.parameter("ip") == nil {
		return nil
	}
	unset := func(name string) bool {
		value, _ := l.value(name)
		p := l.meta.parameter(name)
		return value == "" && (p == nil || p.Default == "")
	}
	lacks := func(name string) bool {
		p := l.meta.parameter(name)
		return p != nil && p.Required && unset(name)
	}
	// Agents for a baseboard management controller (BMC) accept its address in either ip or plug, so their
	// metadata marks neither parameter as required.
	isBMC := l.meta.parameter("port_as_ip") != nil
	if lacks("ip") || isBMC && unset("ip") && unset("plug") && unset("target") {
		names = append(names, "ip")
	}
	if lacks("username") {
		names = append(names, "username")
	}
	if lacks("plug") && l.meta.parameter("nodename") == nil && !slices.Contains(plugOptional, l.name()) {
		names = append(names, "plug")
	}
	return names
}
