package rgmanager

import (
	"fmt"
	"slices"

	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// online returns the nodes in the corosync membership, whether or not their cmand has joined.
func (m *Manager) online() cluster.NodeIDs {
	return m.nodesWhere(func(n *node) bool { return n.Online })
}

// tally counts the votes of some nodes against the quorum of the current corosync membership.
func (m *Manager) tally(c *conf.Config, nodes cluster.NodeIDs) conf.Tally {
	return c.Tally(nodes, m.online(), m.ExpectedOverride)
}

// deviceChangeProblem returns why an update cannot add, remove or replace the quorum device, or "" if it
// can. The device does not vote during the change, and an absent node would keep counting the old votes.
func (m *Manager) deviceChangeProblem(next *conf.Config) string {
	if next.Device().Identity == m.conf.Device().Identity {
		return ""
	}
	if was, is := m.conf.Device().Kind, next.Device().Kind; was != "" && is != "" && was != is {
		return fmt.Sprintf("Cannot replace the quorum %s in one update. Remove it first, and add the quorum %s in a second update.", was, is)
	}
	absent := m.nodesWhere(func(n *node) bool { return !n.isMember() })
	if len(next.Nodes) == 1 && m.conf.WitnessVotes() {
		return "" // the absent node is removed, and the last one has quorum by itself
	}
	if len(absent) > 0 {
		return fmt.Sprintf("The quorum device can be added, changed or removed only while all nodes are members. Start cmand on %s first.", m.names(absent))
	}
	for _, c := range []*conf.Config{m.conf, next} {
		if t := m.tally(c, m.online()); !t.EnoughWithoutDevice() {
			return fmt.Sprintf("Without the quorum device, the nodes have %d of the %d votes required, so this change %s.", t.Nodes, t.Needed, cluster.NeedsFullStop)
		}
	}
	return ""
}

// lowersQuorum reports whether some nodes could have quorum under the new configuration but not under the
// current one.
func (m *Manager) lowersQuorum(next *conf.Config) bool {
	gainsVotes := func(n conf.Node) bool { return n.Votes > m.conf.VotesOf(cluster.NodeIDs{n.ID}) }
	needed := func(c *conf.Config) int { return c.Majority() - c.Device().Votes }
	return needed(next) < needed(m.conf) || next.TwoNode && !m.conf.TwoNode || slices.ContainsFunc(next.Nodes, gainsVotes)
}

// expected handles cman_tool expected.
func (m *Manager) expected(ev Expected) {
	m.ExpectedOverride = ev.Votes
	m.Tracker.Override(m.quorumView())
	m.note(0, "warning", "expected votes set to %d by %s", ev.Votes, ev.By)
	m.addHistory(cluster.Entry{What: cluster.EntryExpected, By: ev.By}, reason.Literal(cluster.Plural(ev.Votes, "vote")))
}
