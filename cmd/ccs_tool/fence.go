package main

import "fangnetz/internal/model/conf"

// addFence adds a fencedevice (docs/dev/rhcs/ccs_tool.md, "addfence, delfence").
func addFence(root conf.Element, q options) error {
	name, agent := q.operands[0], q.operands[1]
	devices, err := section(root, "fencedevices", q.config, "")
	if err != nil {
		return err
	}
	if _, ok := devices.Find("fencedevice", "name", name); ok {
		return refuse("fence type %s already exists", name)
	}
	args, err := pairs(q.operands[2:])
	if err != nil {
		return err
	}
	devices.Add("fencedevice", append([]conf.Attr{{Key: "name", Value: name}, {Key: "agent", Value: agent}}, args...)...)
	return nil
}

// delFence removes a fence device, even if nodes use it.
func delFence(root conf.Element, q options) error {
	devices, err := section(root, "fencedevices", q.config, "in ")
	if err != nil {
		return err
	}
	device, ok := devices.Find("fencedevice", "name", q.operands[0])
	if !ok {
		return refuse("fence type %s does not exist", q.operands[0])
	}
	device.Remove()
	return nil
}
