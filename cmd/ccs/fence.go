package main

import (
	"context"
	"fmt"
	"slices"

	"github.com/beevik/etree"
)

// addMethod appends a fence method to a node, and makes <fence> the node's last child
// (docs/dev/rhcs/ccs.md, "Fencing").
func addMethod(q request, root *etree.Element, method string) (string, error) {
	name := q.operands[0]
	n, err := node(root, name)
	if err != nil {
		return "", err
	}
	fence := child(n, "fence")
	if named(fence, "method", method) != nil {
		return "", refuse("Method '%s' already exists in cluster.conf.", method)
	}
	if fence == nil {
		fence = etree.NewElement("fence")
	}
	// If the node already has a <fence>, AddChild moves it to the end.
	n.AddChild(fence)
	set(fence.CreateElement("method"), "name", method)
	return fmt.Sprintf("Method %s added to %s.", method, name), nil
}

func removeMethod(q request, root *etree.Element, method string) (string, error) {
	name := q.operands[0]
	n, err := node(root, name)
	if err != nil {
		return "", refuse("Node %s does not exist in cluster.conf.", name)
	}
	fence := child(n, "fence")
	m := named(fence, "method", method)
	if m == nil {
		return "", refuse("Method %s is not present for %s.", method, name)
	}
	fence.RemoveChild(m)
	return fmt.Sprintf("Method %s removed from %s.", method, name), nil
}

func addFenceDevice(q request, root *etree.Element, name string) (string, error) {
	devices := made(root, "fencedevices")
	if named(devices, "fencedevice", name) != nil {
		return "", refuse("Fence device '%s' already exists in cluster.conf.", name)
	}
	return "", add(devices, "fencedevice", q.operands, pair{"name", name})
}

func removeFenceDevice(_ request, root *etree.Element, name string) (string, error) {
	return removeNamed(child(root, "fencedevices"), "fencedevice", name, "Fence device '%s' does not exist in cluster.conf.")
}

// registering lists the fence agents that require unfencing: a node must first register with the device, or
// the agent cannot fence it.
var registering = []string{"fence_scsi", "fence_sanlock"}

// addFenceInstance adds a device to a fence method. If the device's agent needs unfencing, it also adds the
// device to <unfence>, in a separate write.
func (c *command) addFenceInstance(ctx context.Context, device string) error {
	unfence := false
	err := c.change(ctx, func(q request, root *etree.Element, _ string) (string, error) {
		d := named(child(root, "fencedevices"), "fencedevice", device)
		if d == nil {
			return "", refuse("Fence device '%s' not found.", device)
		}
		unfence = slices.Contains(registering, get(d, "agent")) && !q.has("nounfence")
		name, method := q.operands[0], q.operands[1]
		m := named(child(named(child(root, "clusternodes"), "clusternode", name), "fence"), "method", method)
		if m == nil {
			return "", refuse("Method '%s' not found in node '%s'.", method, name)
		}
		return "", add(m, "device", q.operands[2:], pair{"name", device})
	}, "")
	if err != nil || !unfence {
		return err
	}
	c.println("Note: Automatically adding unfence action... (use --nounfence to prevent this)")
	return c.change(ctx, func(q request, root *etree.Element, _ string) (string, error) {
		n, err := node(root, q.operands[0])
		if err != nil {
			return "", err
		}
		return "", add(made(n, "unfence"), "device", q.operands[2:], pair{"action", "on"}, pair{"name", device})
	}, "")
}

func removeFenceInstance(q request, root *etree.Element, device string) (string, error) {
	name, method := q.operands[0], q.operands[1]
	m := named(child(named(child(root, "clusternodes"), "clusternode", name), "fence"), "method", method)
	if !removeEach(m, "device", device) {
		return "", refuse("Fence instance '%s' for node '%s' in method '%s' does not exist in cluster.conf.", device, name, method)
	}
	return "", nil
}

func addUnfenceInstance(q request, root *etree.Element, device string) (string, error) {
	n, err := node(root, q.operands[0])
	if err != nil {
		return "", err
	}
	return "", add(made(n, "unfence"), "device", q.operands[1:], pair{"name", device})
}

func removeUnfenceInstance(q request, root *etree.Element, device string) (string, error) {
	n := named(child(root, "clusternodes"), "clusternode", q.operands[0])
	if !removeEach(child(n, "unfence"), "device", device) {
		return "", refuse("Unfence instance '%s' for node '%s' does not exist in cluster.conf.", device, q.operands[0])
	}
	return "", nil
}
