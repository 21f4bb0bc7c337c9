package corosync

import (
	"context"
	"fmt"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/wait"
)

// SplitRingError means that a node is reachable but does not form a membership with this node.
type SplitRingError struct {
	Node string // name of that node
}

func (e *SplitRingError) Error() string {
	return fmt.Sprintf("%s is reachable but does not form a membership with this node: check that both have the same cluster.conf (copy it from that node), "+
		"that the network passes large packets (totem netmtu), and that all nodes reach each other in both directions", e.Node)
}

// Peers lists the other nodes that are in this node's membership (`inRing`), and those that are reachable in
// both directions (`reachable`). A node is reachable if a link is up and a packet arrives within
// timing.Timeouts.Probe. Both ends of a one-way link therefore see the same fault, whichever of them corosync
// excludes. Transports other than knet do not report reachability, so with those transports the two lists are
// equal.
func (c *Corosync) Peers(ctx context.Context) (inRing, reachable cluster.NodeIDs, err error) {
	set := c.ringConfig()
	poll := func() ([]peerStatus, error) {
		return answer(ctx, c, func() ([]peerStatus, error) { return peerStatuses(set.Nodes) })
	}
	before, err := poll()
	if err == nil {
		err = wait.Sleep(ctx, set.timeouts().Probe)
	}
	var now []peerStatus
	if err == nil {
		now, err = poll()
	}
	if err != nil {
		return nil, nil, fmt.Errorf("cannot read the node states from corosync: %w", err)
	}
	for i, n := range set.Nodes {
		if n.ID == set.Local {
			continue
		}
		if now[i].joined {
			inRing = inRing.With(n.ID)
		}
		twoWay := now[i].reached && now[i].packets != before[i].packets
		if twoWay || set.transport() != "knet" && now[i].joined {
			reachable = reachable.With(n.ID)
		}
	}
	return inRing, reachable, nil
}
