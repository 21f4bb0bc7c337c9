package wiring

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"path"
	"reflect"
	"slices"
	"strings"

	"fangnetz/internal/model/conf"
)

// Method is a fence method that switches a node's power, or waits for its watchdog.
type Method struct {
	Index int // among all methods of the node
	Name  string
	// Wiring is a digest of the node's name and of the attributes that select the machine. A proof holds while it
	// stays the same. It depends on no secret.
	Wiring   string
	BMC      *conf.FenceDevice // nil for a PDU or hypervisor
	Watchdog bool
	// untoldPrivilege is set if a status query also works for an account that may not switch the power. Only an IPMI
	// session asks for its privilege at the login.
	untoldPrivilege bool
}

var wiringAttrs = []string{"ip", "ipaddr", "hostname", "ipport", "udpport", "plug", "port", "switch", "target", "uuid", "systems_uri", "managed", "module_name", "modulename", "nodename"}

// Another spelling of the same device must keep its verdict.
var newerNames = map[string]string{"ipaddr": "ip", "hostname": "ip", "udpport": "ipport", "port": "plug"}

const ipmiPort = "623"

// onlyQueries reports whether the BMC's privilege level is too low to switch the power.
func (m Method) onlyQueries() bool {
	level := ""
	for _, a := range cmp.Or(m.BMC, &conf.FenceDevice{}).Attrs {
		if a.Key == "privlvl" {
			level = strings.ToLower(a.Value)
		}
	}
	return level == "user" || level == "callback"
}

// PowerMethods returns the methods of a node that switch its power.
func PowerMethods(c *conf.Config, n conf.Node) (all []Method) {
	for i, fm := range n.Fence {
		m, wiring, power := Method{Index: i, Name: fm.Name}, []string{n.Name}, len(fm.Devices) > 0
		for _, d := range c.Resolve(fm) {
			power = power && conf.SwitchesPower(d.Agent)
			m.untoldPrivilege = m.untoldPrivilege || !conf.UsesIPMI(d.Agent)
			if conf.IsBMC(d.Agent) && m.BMC == nil {
				m.BMC = &d
			}
			values := map[string]string{}
			for _, a := range d.Attrs {
				if slices.Contains(wiringAttrs, a.Key) {
					values[cmp.Or(newerNames[a.Key], a.Key)] = a.Value
				}
			}
			if values["ipport"] == ipmiPort {
				delete(values, "ipport")
			}
			wiring = append(wiring, fmt.Sprint(path.Base(d.Agent), values))
		}
		if m.Wiring = fmt.Sprintf("%.8x", sha256.Sum256(fmt.Appendf(nil, "%q", wiring))); power {
			all = append(all, m)
		}
	}
	return all
}

// TestedMethods returns the methods of a node that fence_check --prove tests: those that switch its power, and then
// its watchdog.
func TestedMethods(c *conf.Config, n conf.Node) []Method {
	all := PowerMethods(c, n)
	if c.ReliesOnWatchdog(n) {
		i := slices.IndexFunc(n.Fence, func(m conf.FenceMethod) bool { return c.KindOf(m) == conf.FenceWatchdog })
		all = append(all, Method{Index: i, Name: n.Fence[i].Name, Wiring: "watchdog/" + n.Name, Watchdog: true})
	}
	return all
}

// ChangedMethods returns the indexes of those methods of a node in `next` that it lacks in `active`.
func ChangedMethods(active, next *conf.Config, n conf.Node) (changed []int) {
	before := cmp.Or(active.NodeByName(n.Name), &conf.Node{})
	for i, m := range n.Fence {
		same := func(old conf.FenceMethod) bool { return reflect.DeepEqual(active.Resolve(old), next.Resolve(m)) }
		if !slices.ContainsFunc(before.Fence, same) {
			changed = append(changed, i)
		}
	}
	return changed
}

// SameFencing reports whether a node has the same fence methods in two configurations.
func SameFencing(active, next *conf.Config, n conf.Node) bool {
	before := active.NodeByName(n.Name)
	return before != nil && len(before.Fence) == len(n.Fence) && len(ChangedMethods(active, next, n)) == 0
}

// sharedWith returns another node that has the same BMC as a method of n, or "".
func sharedWith(c *conf.Config, n conf.Node, m Method) string {
	// An agent with plugs, such as fence_ilo_moonshot, can select a blade by the node's name.
	if m.BMC == nil || strings.HasSuffix(m.BMC.Agent, "moonshot") || len(c.BMCAddresses(n)) == 0 {
		return ""
	}
	for _, other := range c.Nodes {
		same := func(o Method) bool { return o.Wiring == m.Wiring }
		if other.ID != n.ID && slices.ContainsFunc(PowerMethods(c, conf.Node{Name: n.Name, Fence: other.Fence}), same) {
			return other.Name
		}
	}
	return ""
}
