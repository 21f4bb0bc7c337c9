// Package setup holds what ccs --setup, --joinnode and --change share: the recommended cluster.conf, edits of it,
// and the checks of a host that is about to become a node.
package setup

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"fangnetz/internal/admin/backup"
	"fangnetz/internal/model/conf"
)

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
	return append(problems, duplicates(nodes)...)
}

// duplicates reports the names and BMCs that occur twice.
func duplicates(nodes []Node) (problems []string) {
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

// Recommended returns the cluster.conf of a new cluster. `witness` is the path of its witness, or empty.
func Recommended(name string, nodes []Node, witness string) []byte {
	editor := conf.New("cluster", attrs("name", name, "config_version", "1")...)
	root := editor.Root()
	if len(nodes) > 1 {
		setQuorum(root, len(nodes), witness)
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

// addNode adds a node that its BMC fences, or else its watchdog.
func addNode(root conf.Element, n Node, id int) {
	node := child(root, "clusternodes").Add("clusternode", attrs("name", n.Name, "nodeid", strconv.Itoa(id))...)
	if n.Alt != "" {
		node.Add("altname", attrs("name", n.Alt)...)
	}
	fence := node.Add("fence")
	if n.HasBMC() {
		addMethod(fence, "power", addBMCDevice(root, n, id))
	} else {
		name, _ := watchdogDevice(root).Attr("name")
		addMethod(fence, "watchdog", name)
	}
}

func addMethod(fence conf.Element, name, device string) conf.Element {
	method := fence.Add("method", attrs("name", name)...)
	method.Add("device", attrs("name", device)...)
	return method
}

// addBMCDevice adds the <fencedevice> of a node's BMC, and returns its name.
func addBMCDevice(root conf.Element, n Node, id int) string {
	name := freeDeviceName(root, "bmc"+strconv.Itoa(id))
	child(root, "fencedevices").Add("fencedevice", append(attrs("name", name, "agent", n.Agent()), n.Device()...)...)
	return name
}

func freeDeviceName(root conf.Element, wanted string) string {
	return freeName(child(root, "fencedevices"), "fencedevice", wanted)
}

func freeName(parent conf.Element, tag, wanted string) string {
	for i, name := 2, wanted; ; i, name = i+1, fmt.Sprintf("%s-%d", wanted, i) {
		if _, taken := parent.Find(tag, "name", name); !taken {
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
			addMethod(fence, "watchdog", name)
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
// that gets a third node loses two_node, its fence delay and its witness's vote, and gets the watchdog as a second method.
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
	if _, taken := n.DeviceIn(c.FenceDevices); taken {
		return nil, errTaken(n)
	}
	addNode(root, n, id)
	all, wasPair := nodes.All("clusternode"), c.TwoNode || c.WitnessVotes()
	unsetInCman(root, "two_node", "expected_votes")
	switch {
	case len(all) == 2:
		setQuorum(root, 2, witness)
		if witness == "" {
			all = nil
		}
	case wasPair:
		if disk, found := root.First("quorumd"); found && c.HasWitness() {
			backup.SetWitnessVotes(disk, len(all))
		} else {
			removeAll(root, "quorumd")
			unsetInCman(root, "quorum_dev_poll")
		}
		unsetInCman(root, "stale_state")
		nodes.Walk(func(device conf.Element) { device.Unset("delay") })
	default:
		all = all[len(all)-1:]
	}
	addWatchdogs(root, all)
	editor.Bump()
	return indented(editor), nil
}

func errTaken(n Node) error {
	return fmt.Errorf("%s is already the address of a fence device", n.BMC())
}
