package setup

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"fangnetz/internal/admin/backup"
	"fangnetz/internal/model/conf"
)

// setQuorum gives a pair a witness, or two_node if the path is empty.
func setQuorum(root conf.Element, witness string) {
	waits := true
	if cman, found := root.First("cman"); found {
		policy, _ := cman.Attr("stale_state")
		waits = policy != "warn"
	}
	if witness == "" {
		removeAll(root, "quorumd")
		cman := child(root, "cman")
		cman.Set("two_node", "1")
		cman.Set("expected_votes", "1")
		if waits {
			cman.Set("stale_state", "wait")
		}
		return
	}
	unsetInCman(root, "two_node", "expected_votes")
	if waits { // that is the default with a witness
		unsetInCman(root, "stale_state")
	}
	disk := child(root, "quorumd")
	disk.Unset("label")
	disk.Set("device", witness)
	disk.Set("witness", "1")
}

// unsetInCman removes attributes of <cman>, and the element if it becomes empty.
func unsetInCman(root conf.Element, keys ...string) {
	if cman, found := root.First("cman"); found {
		for _, key := range keys {
			cman.Unset(key)
		}
		if len(cman.Attrs())+len(cman.Elements()) == 0 {
			cman.Remove()
		}
	}
}

func removeAll(parent conf.Element, name string) {
	for _, e := range parent.All(name) {
		e.Remove()
	}
}

// CheckPair returns an error unless WithWitness can edit a configuration.
func CheckPair(c *conf.Config) error {
	switch {
	case len(c.Nodes) != 2:
		return fmt.Errorf("a witness is for two nodes, and cluster.conf has %d", len(c.Nodes))
	case slices.ContainsFunc(c.Nodes, func(n conf.Node) bool { return n.Votes != 1 }):
		return errors.New("a witness needs one vote for each node")
	case c.Arbiter != nil:
		return errors.New("the cluster has an arbiter; replace that with two_node first, as /usr/share/doc/fangnetz/quorum.md shows")
	case c.QuorumDisk != nil && !c.HasWitness():
		return errors.New(`the cluster has a quorum disk; set witness="1" in its <quorumd> and remove two_node, or remove <quorumd> first`)
	case slices.ContainsFunc(c.Nodes, func(n conf.Node) bool { return n.ID > conf.MaxDiskNodeID }):
		return fmt.Errorf("a witness needs node IDs up to %d", conf.MaxDiskNodeID)
	}
	return nil
}

// WithWitness gives a pair a witness and the watchdog, or two_node if the path is empty. It increments config_version.
// The result is nil if the pair has that configuration already.
func WithWitness(text []byte, witness string) ([]byte, error) {
	c, err := backup.Load(text)
	if err == nil {
		err = CheckPair(c)
	}
	if err != nil {
		return nil, err
	}
	editor, err := conf.Edit("cluster.conf", text)
	if err != nil {
		return nil, err
	}
	root, before := editor.Root(), editor.Bytes()
	nodes := child(root, "clusternodes")
	setQuorum(root, witness)
	if witness == "" {
		backup.RemoveWatchdogs(root)
	} else {
		addWatchdogs(root, nodes.All("clusternode"))
	}
	if device, found := defaultDelay(nodes); found && c.TwoNode && witness != "" {
		device.Unset("delay")
	}
	if bytes.Equal(before, editor.Bytes()) {
		return nil, nil
	}
	editor.Bump()
	return indented(editor), nil
}

// defaultDelay returns the device with the delay="5" that release 0.5 gave the first node. Any other delay was
// chosen by an administrator.
func defaultDelay(nodes conf.Element) (conf.Element, bool) {
	delays := 0
	nodes.Walk(func(e conf.Element) {
		if _, found := e.Attr("delay"); found {
			delays++
		}
	})
	device, found := nodes.First("clusternode", "fence", "method", "device")
	if !found {
		return device, false
	}
	delay, _ := device.Attr("delay")
	return device, delay == "5" && delays == 1
}
