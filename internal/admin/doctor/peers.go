package doctor

import (
	"slices"

	"fangnetz/internal/model/conf"
)

// sampledPeers is the number of nodes that one node contacts while all nodes are examined at once. Testing
// every pair of nodes would take a quadratic number of connections, and would exceed the ten simultaneous
// logins that sshd allows by default.
const sampledPeers = 4

// peers returns the nodes that this node logs in to and pings. With SamplePeers, it returns only the next few
// nodes in cluster.conf, wrapping around, so that every node is contacted equally often.
func (h *Host) peers() []conf.Node {
	nodes := h.Conf.Nodes
	me := slices.IndexFunc(nodes, func(n conf.Node) bool { return n.Name == h.Node.Name })
	others := slices.Concat(nodes[me+1:], nodes[:max(me, 0)])
	if h.SamplePeers {
		return others[:min(len(others), sampledPeers)]
	}
	return others
}
