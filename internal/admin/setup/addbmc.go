package setup

import (
	"errors"
	"fmt"
	"slices"

	"fangnetz/internal/model/conf"
)

// WithBMCs gives nodes of the cluster.conf `text`, whose parsed form is c, their BMCs as a fence method before the
// watchdog. It increments config_version. The result is nil if all nodes have these BMCs already.
func WithBMCs(text []byte, c *conf.Config, nodes []Node) ([]byte, error) {
	if problems := duplicates(nodes); len(problems) > 0 {
		return nil, errors.New(problems[0])
	}
	editor, err := conf.Edit("cluster.conf", text)
	if err != nil {
		return nil, err
	}
	changed := false
	for _, n := range nodes {
		old := c.NodeByName(n.Name)
		if old == nil {
			return nil, fmt.Errorf("%s is not in cluster.conf", n.Name)
		}
		bmcs := bmcsOf(c, *old)
		if d, found := n.DeviceIn(bmcs); found && d.Agent == n.Agent() {
			continue
		}
		if len(bmcs) > 0 {
			return nil, fmt.Errorf("%s has a BMC already; change it with ccs --change fencedevice:%s NAME=VALUE", n.Name, bmcs[0].Name)
		}
		if _, taken := n.DeviceIn(c.FenceDevices); taken {
			return nil, errTaken(n)
		}
		addBMC(editor.Root(), c, *old, n)
		changed = true
	}
	if !changed {
		return nil, nil
	}
	editor.Bump()
	return indented(editor), nil
}

func bmcsOf(c *conf.Config, n conf.Node) (devices []conf.FenceDevice) {
	for _, m := range n.Fence {
		devices = append(devices, c.Resolve(m)...)
	}
	return slices.DeleteFunc(devices, func(d conf.FenceDevice) bool { return !conf.IsBMC(d.Agent) })
}

// addBMC puts the new method before those that only wait, for the watchdog or for an administrator.
func addBMC(root conf.Element, c *conf.Config, old conf.Node, n Node) {
	node, _ := child(root, "clusternodes").Find("clusternode", "name", old.Name)
	fence := child(node, "fence")
	methods := fence.All("method")
	added := addMethod(fence, freeName(fence, "method", "power"), addBMCDevice(root, n, int(old.ID)))
	if i := slices.IndexFunc(old.Fence, func(m conf.FenceMethod) bool { return c.KindOf(m).BuiltIn() }); i >= 0 && i < len(methods) {
		added.MoveBefore(methods[i])
	}
}
