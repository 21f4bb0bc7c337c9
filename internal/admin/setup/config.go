// Package setup holds what ccs --setup, --joinnode and --change share: the recommended cluster.conf, edits of it,
// and the checks of a host that is about to become a node.
package setup

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"fangnetz/internal/model/conf"
)

// Agent is the fence agent of a BMC.
const Agent = "fence_ipmilan"

// Ciphers lists the IPMI cipher suites that BMCs accept, the most common one first.
var Ciphers = []string{"3", "17"}

// Node is a node with its BMC.
type Node struct {
	Name           string
	Address, Port  string // of the BMC; Port is empty for the default
	User, Password string
	Cipher         string
}

// ParseNode parses an operand of the form NODE=[USER@]ADDRESS[:PORT]. `user` is the default for USER.
func ParseNode(operand, user string) (Node, error) {
	name, bmc, found := strings.Cut(operand, "=")
	if name == "password" || name == "passwd" {
		return Node{}, errors.New("other users can read a command line, so it takes no password; use the prompt or --password-file")
	}
	n := Node{Name: name, Address: bmc, User: user, Cipher: Ciphers[0]}
	if at := strings.LastIndexByte(bmc, '@'); at >= 0 {
		n.User, n.Address = bmc[:at], bmc[at+1:]
	}
	if host, port, err := net.SplitHostPort(n.Address); err == nil {
		if number, err := strconv.ParseUint(port, 10, 16); err != nil || number == 0 {
			return n, fmt.Errorf("the BMC of %s has the invalid port %q", name, port)
		}
		n.Address, n.Port = host, port
	}
	switch {
	case !found:
		return n, fmt.Errorf("%q lacks the address of the BMC; write NODE=BMC", operand)
	case !conf.ValidHost(n.Name):
		return n, fmt.Errorf("%q is not a valid node name", n.Name)
	case strings.Contains(n.User, ":"):
		return n, fmt.Errorf("the BMC of %s has a password on the command line; use the prompt or --password-file", name)
	case !conf.ValidHost(n.Address):
		return n, fmt.Errorf("the BMC of %s has the invalid address %q", name, n.Address)
	case !ValidCredential(n.User):
		return n, fmt.Errorf("the BMC of %s has no valid user; add --bmc-user USER", name)
	}
	return n, nil
}

// ValidCredential reports whether a fence agent reads a user name or password unchanged from its input.
func ValidCredential(text string) bool {
	quoted := len(text) > 1 && text[0] == '"' && text[len(text)-1] == '"'
	return text != "" && text == strings.TrimSpace(text) && !quoted && conf.ValidValue(text) && !strings.ContainsAny(text, "\t\r\n")
}

// BMC returns the address of the BMC, with its port if that is set.
func (n Node) BMC() string {
	if n.Port == "" {
		return n.Address
	}
	return net.JoinHostPort(n.Address, n.Port)
}

func (n Node) sharesBMC(other Node) bool {
	const ipmiPort = "623"
	return strings.EqualFold(n.Address, other.Address) && cmp.Or(n.Port, ipmiPort) == cmp.Or(other.Port, ipmiPort)
}

// Device returns the attributes of the node's fence device, apart from its name and agent.
func (n Node) Device() []conf.Attr {
	list := attrs("ip", n.Address, "ipport", n.Port, "username", n.User, "password", n.Password, "lanplus", "1", "cipher", n.Cipher)
	return slices.DeleteFunc(list, func(a conf.Attr) bool { return a.Value == "" })
}

func attrs(pairs ...string) (list []conf.Attr) {
	for i := 0; i < len(pairs); i += 2 {
		list = append(list, conf.Attr{Key: pairs[i], Value: pairs[i+1]})
	}
	return list
}

var clusterName = regexp.MustCompile(`^[A-Za-z0-9][\w.-]{0,14}$`)

// CheckNames returns the faults of a new cluster's name, and of the names and BMCs of its nodes.
func CheckNames(name string, nodes []Node) (problems []string) {
	if !clusterName.MatchString(name) {
		problems = append(problems, fmt.Sprintf("%q is not a valid cluster name; use up to 15 letters, digits, dots, hyphens and underscores", name))
	}
	for i, n := range nodes {
		for _, earlier := range nodes[:i] {
			if strings.EqualFold(n.Name, earlier.Name) {
				problems = append(problems, n.Name+" is named twice")
			} else if n.sharesBMC(earlier) {
				problems = append(problems, fmt.Sprintf("%s and %s have the same BMC, %s", earlier.Name, n.Name, n.BMC()))
			}
		}
	}
	return problems
}

// SafetySettings returns the attributes of <rm> in a new cluster.
func SafetySettings() []conf.Attr {
	return attrs("shutdown_policy", "migrate", "remember_state", "1", "fault_timeout", "60", "fault_fencing", "1", "failback_delay", "600",
		"outage_timeout", "180", "start_guard", "1")
}

// Recommended returns the cluster.conf of a new cluster. `witness` is the path of a pair's witness, or empty.
func Recommended(name string, nodes []Node, witness string) []byte {
	editor := conf.New("cluster", attrs("name", name, "config_version", "1")...)
	root := editor.Root()
	if len(nodes) == 2 {
		setQuorum(root, witness)
	}
	root.Add("totem", attrs("token", "3000")...)
	root.Add("fence_daemon", attrs("post_join_delay", "300")...)
	root.Add("clusternodes")
	root.Add("fencedevices")
	for i, n := range nodes {
		addNode(root, n, i+1)
	}
	if len(nodes) > 2 || witness != "" { // with two_node, an isolated node keeps quorum and does not reset itself
		addWatchdogs(root, child(root, "clusternodes").Elements())
	}
	root.Add("rm", SafetySettings()...)
	return indented(editor)
}

func indented(editor *conf.Editor) []byte {
	editor.Indent()
	return editor.Bytes()
}

// child returns the first child element with a name, which it adds if there is none.
func child(parent conf.Element, name string) conf.Element {
	if e, found := parent.First(name); found {
		return e
	}
	return parent.Add(name)
}

// addNode adds a node and its BMC.
func addNode(root conf.Element, n Node, id int) {
	name := freeDeviceName(root, "bmc"+strconv.Itoa(id))
	child(root, "fencedevices").Add("fencedevice", append(attrs("name", name, "agent", Agent), n.Device()...)...)
	node := child(root, "clusternodes").Add("clusternode", attrs("name", n.Name, "nodeid", strconv.Itoa(id))...)
	node.Add("fence").Add("method", attrs("name", "power")...).Add("device", attrs("name", name)...)
}

func freeDeviceName(root conf.Element, wanted string) string {
	for i, name := 2, wanted; ; i, name = i+1, fmt.Sprintf("%s-%d", wanted, i) {
		if _, taken := child(root, "fencedevices").Find("fencedevice", "name", name); !taken {
			return name
		}
	}
}

// addWatchdogs gives the watchdog as a second method to those nodes that have only one. A BMC loses its power
// together with its node.
func addWatchdogs(root conf.Element, nodes []conf.Element) {
	for _, n := range nodes {
		fence, found := n.First("fence")
		if !found || len(fence.All("method")) != 1 {
			continue
		}
		name, _ := watchdogDevice(root).Attr("name")
		if _, used := fence.All("method")[0].Find("device", "name", name); !used {
			fence.Add("method", attrs("name", "watchdog")...).Add("device", attrs("name", name)...)
		}
	}
}

// watchdogDevice returns the <fencedevice> of fence_watchdog, which it adds if there is none.
func watchdogDevice(root conf.Element) conf.Element {
	devices := child(root, "fencedevices")
	for _, device := range devices.All("fencedevice") {
		if agent, _ := device.Attr("agent"); conf.AgentKind(agent) == conf.FenceWatchdog {
			return device
		}
	}
	return devices.Add("fencedevice", attrs("name", freeDeviceName(root, "watchdog"), "agent", "fence_watchdog")...)
}

// WithNode adds a node to the cluster.conf `text`, whose parsed form is c, and increments config_version. A pair
// that gets a third node loses its witness, two_node and its fence delay, and gets the watchdog as a second method.
// A single node becomes a pair with `witness`, as in Recommended.
func WithNode(text []byte, c *conf.Config, n Node, witness string) ([]byte, error) {
	editor, err := conf.Edit("cluster.conf", text)
	if err != nil {
		return nil, err
	}
	root, id := editor.Root(), 1
	nodes := child(root, "clusternodes")
	for _, old := range c.Nodes {
		e, _ := nodes.Find("clusternode", "name", old.Name)
		if _, unfences := e.First("unfence"); unfences {
			return nil, errors.New(old.Name + " has an <unfence> section, which this command cannot derive for a new node; use ccs --addnode")
		}
		if c.ImplicitIDs {
			e.Set("nodeid", old.ID.String())
		}
		id = max(id, int(old.ID)+1)
	}
	for _, devices := range root.All("fencedevices") {
		for _, d := range devices.All("fencedevice") {
			var old Node
			old.Address, _ = d.Attr(spelling(d, "ip"))
			if old.Port, _ = d.Attr("ipport"); old.sharesBMC(n) {
				return nil, fmt.Errorf("%s is already the address of a fence device", n.BMC())
			}
		}
	}
	addNode(root, n, id)
	all, wasPair := nodes.All("clusternode"), c.TwoNode || c.HasWitness()
	unsetInCman(root, "two_node", "expected_votes")
	switch {
	case len(all) == 2:
		setQuorum(root, witness)
		if witness == "" {
			all = nil
		}
	case wasPair:
		removeAll(root, "quorumd")
		unsetInCman(root, "stale_state", "quorum_dev_poll")
		nodes.Walk(func(device conf.Element) { device.Unset("delay") })
	default:
		all = all[len(all)-1:]
	}
	addWatchdogs(root, all)
	editor.Bump()
	return indented(editor), nil
}
