package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"fangnetz/internal/admin/mirrorsetup"
	"fangnetz/internal/admin/setup"
	"fangnetz/internal/host/drbd"
	"fangnetz/internal/model/conf"
)

// addMirror implements --addmirror.
func (c *command) addMirror(ctx context.Context, name string) error {
	if err := c.createMirror(ctx, name); err != nil {
		return fmt.Errorf("cannot add the mirror: %w", err)
	}
	return nil
}

// mirrorSides reads the operands, which are DEVICE, or NODE=DEVICE twice.
func mirrorSides(l *live, operands []string) (sides [2]mirrorsetup.Side, _ error) {
	if names := namesOf(l.config); len(operands) == 1 && len(names) == 2 {
		operands = []string{names[0] + "=" + operands[0], names[1] + "=" + operands[0]}
	}
	misuse := errors.New("write ccs --addmirror NAME DEVICE for a pair, or ccs --addmirror NAME NODE=DEVICE NODE=DEVICE")
	if len(operands) != 2 {
		return sides, misuse
	}
	for i, operand := range operands {
		node, device, ok := strings.Cut(operand, "=")
		m, err := l.state.FindNode(node)
		if !ok || err == nil && m.Name == sides[0].Node {
			return sides, misuse
		} else if err = cmp.Or(err, mirrorsetup.CheckDevice(device)); err != nil {
			return sides, err
		}
		sides[i] = mirrorsetup.Side{Node: m.Name, Device: device}
	}
	return sides, nil
}

// newMirror is one run of --addmirror.
type newMirror struct {
	name  string
	live  *live
	hosts map[string]*shellHost
	sides [2]mirrorsetup.Side
	plan  mirrorsetup.Plan
}

// address returns a node's name on the second cluster link, or else on the first.
func (m *newMirror) address(side int) string {
	c := m.live.config
	node := c.NodeByName(m.sides[side].Node)
	if c.HasSecondLink() && len(node.AltNames) > 0 {
		return node.AltNames[0]
	}
	return node.Name
}

// take has both nodes take a step, one after the other.
func (m *newMirror) take(ctx context.Context, step mirrorsetup.Step) error {
	for i, s := range m.sides {
		q := mirrorsetup.Request{Step: step, Name: m.name, Device: s.Device, Address: m.address(i), Uses: conf.StorageUsesOf(m.live.text), Text: m.plan.Text, Last: i == 1}
		if disk := m.live.config.QuorumDisk; disk != nil {
			q.QuorumDisk = disk.Device
		}
		switch a := ask(ctx, m.hosts[s.Node], setup.Question{Mirror: &q}); {
		case a.Mirror == nil:
			return fmt.Errorf("%s %s", s.Node, cmp.Or(strings.Join(a.Problems, "; "), "has an older release of Fangnetz; upgrade it first"))
		case a.Mirror.Problem != "":
			return fmt.Errorf("on %s, %s", s.Node, a.Mirror.Problem)
		case step == mirrorsetup.Survey:
			m.sides[i].Reply = *a.Mirror
		}
	}
	return nil
}

// prepare checks both nodes, and sets the plan.
func (m *newMirror) prepare(ctx context.Context) (err error) {
	if err := m.take(ctx, mirrorsetup.Survey); err != nil {
		return err
	}
	for _, s := range m.sides {
		handWritten := slices.IndexFunc(s.Resources, func(r drbd.Resource) bool { return !r.Generated })
		switch {
		case handWritten >= 0 && !m.live.config.ManageDRBD:
			return fmt.Errorf(`it needs drbd="manage", which can also affect the resource %s; read cluster-storage(5), and run ccs --change rm drbd=manage`, s.Resources[handWritten].Name)
		case len(m.live.config.Nodes) > 2 && !drbd.SameHost(s.Node, s.Hostname):
			return fmt.Errorf("with more than two nodes, the node name %s must match the host name %s up to the first dot", s.Node, s.Hostname)
		}
	}
	m.plan, err = mirrorsetup.Choose(m.name, m.sides, rand.Text())
	return err
}

func (c *command) createMirror(ctx context.Context, name string) (err error) {
	m := &newMirror{name: name}
	if err := mirrorsetup.CheckName(name); err != nil {
		return err
	}
	if m.live, err = c.openLive(ctx); err != nil {
		return err
	}
	if m.sides, err = mirrorSides(m.live, c.q.operands); err != nil {
		return err
	}
	p := c.beginPreflight(ctx, []string{m.sides[0].Node, m.sides[1].Node})
	if err := p.verdict(); err != nil {
		return err
	}
	m.hosts = p.hosts
	for _, node := range slices.Sorted(slices.Values(p.names)) { // another command would choose the same minor number
		unlock, err := p.hosts[node].hold(ctx, "/etc/drbd.conf")
		if err != nil {
			return err
		}
		defer unlock()
	}
	if err := m.prepare(ctx); err != nil {
		return fmt.Errorf("%w; nothing was changed", err)
	}
	c.describeMirror(m)
	manage := func(l *live) ([]byte, error) {
		return setup.Change(l.text, "rm", []conf.Attr{{Key: "drbd", Value: "manage"}})
	}
	if _, _, err := c.update(ctx, m.live, manage, nil); err != nil {
		return err
	}
	if c.q.has("dry-run") {
		c.println("Nothing was changed. The path for libvirt would be %s", m.plan.Path)
		return nil
	}
	for _, step := range []mirrorsetup.Step{mirrorsetup.Create, mirrorsetup.Connect} {
		if err := m.take(ctx, step); err != nil {
			return fmt.Errorf("%w; repeat the command after the repair", err)
		}
	}
	c.println("The path for libvirt is %s", m.plan.Path)
	return nil
}

// kernelName matches the device names that depend on the order of detection.
var kernelName = regexp.MustCompile(`^/dev/(sd|vd|nvme|dm-)[^/]*$`)

func (c *command) describeMirror(m *newMirror) {
	if a, b := m.sides[0], m.sides[1]; a.Text+b.Text == "" {
		c.println("Mirror %s replicates between %s and %s, on TCP port %d.", m.name, m.address(0), m.address(1), m.plan.Port)
		if a.Size != b.Size {
			c.warn("the devices have %d and %d bytes, and the mirror gets the smaller size", a.Size, b.Size)
		}
	} else {
		c.println("Mirror %s exists, on TCP port %d.", m.name, m.plan.Port)
	}
	for i, s := range m.sides {
		if other := m.sides[1-i]; s.Blank && !other.Blank {
			c.println("%s on %s is blank, and gets the data of %s.", s.Device, s.Node, other.Node)
		}
		if s.Unsupported != "" {
			c.warn("on %s, %s", s.Node, s.Unsupported)
		}
		if s.Blank && !s.IsLogicalVolume() {
			c.warn("%s on %s is not a logical volume, so that host would activate the guest's own volumes at a boot, and DRBD could not attach; "+
				"use a volume from vgcreate and lvcreate instead, or exclude the device in global_filter of /etc/lvm/lvmlocal.conf", s.Device, s.Node)
		}
		if kernelName.MatchString(s.Device) {
			c.warn("%s can name another disk after a boot of %s; prefer a logical volume, such as /dev/vms/%s", s.Device, s.Node, m.name)
		}
	}
}
