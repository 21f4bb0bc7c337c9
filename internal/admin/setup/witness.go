package setup

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"fangnetz/internal/admin/backup"
	"fangnetz/internal/model/conf"
)

// setQuorum gives two or more nodes a witness. If the path is empty, it removes the witness, and a pair gets two_node.
func setQuorum(root conf.Element, nodes int, witness string) {
	waits := true
	if cman, found := root.First("cman"); found {
		policy, _ := cman.Attr("stale_state")
		waits = policy != "warn"
	}
	if witness == "" {
		removeAll(root, "quorumd")
	}
	if witness == "" && nodes == 2 {
		cman := child(root, "cman")
		cman.Set("two_node", "1")
		cman.Set("expected_votes", "1")
		if waits {
			cman.Set("stale_state", "wait")
		}
		return
	}
	unsetInCman(root, "two_node", "expected_votes")
	if waits { // that is the default with a witness, and a majority needs no setting
		unsetInCman(root, "stale_state")
	}
	if witness == "" {
		return
	}
	disk := child(root, "quorumd")
	if old, _ := disk.Attr("device"); old != witness { // the declaration was made for other storage
		disk.Unset("independent")
	}
	disk.Unset("label")
	disk.Set("device", witness)
	disk.Set("witness", "1")
	backup.SetWitnessVotes(disk, nodes)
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

// CheckWitness returns an error unless WithWitness can edit a configuration.
func CheckWitness(c *conf.Config) error {
	switch {
	case len(c.Nodes) < 2:
		return errors.New("a witness is for two or more nodes")
	case slices.ContainsFunc(c.Nodes, func(n conf.Node) bool { return n.Votes != 1 }):
		return errors.New("a witness needs one vote for each node")
	case c.Arbiter != nil:
		return errors.New("the cluster has an arbiter; remove that first, as /usr/share/doc/fangnetz/quorum.md shows")
	case c.QuorumDisk != nil && !c.HasWitness() && len(c.Nodes) > 2:
		return errors.New(`the cluster has a quorum disk; set witness="1" and votes="0" in its <quorumd>, or remove <quorumd> first`)
	case c.QuorumDisk != nil && !c.HasWitness():
		return errors.New(`the cluster has a quorum disk; set witness="1" in its <quorumd> and remove two_node, or remove <quorumd> first`)
	case slices.ContainsFunc(c.Nodes, func(n conf.Node) bool { return n.ID > conf.MaxDiskNodeID }):
		return fmt.Errorf("a witness needs node IDs up to %d", conf.MaxDiskNodeID)
	}
	return nil
}

// WithWitness gives a cluster a witness and the watchdog, as setQuorum does. It increments config_version.
// The result is nil if the cluster has that configuration already.
func WithWitness(text []byte, witness string) ([]byte, error) {
	c, err := backup.Load(text)
	if err == nil {
		err = CheckWitness(c)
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
	setQuorum(root, len(c.Nodes), witness)
	if witness != "" {
		addWatchdogs(root, nodes.All("clusternode"))
	} else if len(c.Nodes) == 2 {
		backup.RemoveWatchdogs(root)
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
