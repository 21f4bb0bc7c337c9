package conf

import (
	"fangnetz/internal/model/cluster"
)

// Quorum is computed as in votequorum (votequorum(5); docs/dev/rhcs/cman.md, "Quorum arithmetic"). The
// expected votes are runtime state of the members, not a value in the file. The expected votes start at
// [Config.Expected] and rise with the votes of nodes that join. They never fall when a node leaves or fails.
// Only two things lower them: the command `cman_tool expected`, and a new configuration, which resets them to
// the new Config.Expected. A joining node adopts the value of a quorate membership. If partitions merge and
// none was quorate, the highest value wins.

// VotesOf returns the total votes of the given nodes. A node that is not configured has no votes.
func (c *Config) VotesOf(nodes cluster.NodeIDs) int {
	sum := 0
	for _, n := range c.Nodes {
		if nodes.Has(n.ID) {
			sum += n.Votes
		}
	}
	return sum
}

// allVotes returns the total votes of all nodes.
func (c *Config) allVotes() int {
	sum := 0
	for _, n := range c.Nodes {
		sum += n.Votes
	}
	return sum
}

// Expected returns the initial expected votes of a membership, which apply if no member remembers another
// value. The result is expected_votes, or else the total of all votes, and is never less than the members'
// own votes. With two_node the result is 2, although cman showed 1.
func (c *Config) Expected(members cluster.NodeIDs) int {
	expected := c.ExpectedVotes
	if expected <= 0 || c.TwoNode {
		expected = c.allVotes() + c.Device().Votes
	}
	return max(expected, c.VotesOf(members))
}

// ExpectedAfter returns the expected votes of a membership. `before` is the previous value or the value set
// with `cman_tool expected`; it is 0 if there is neither.
func (c *Config) ExpectedAfter(members cluster.NodeIDs, before int) int {
	if before <= 0 {
		return c.Expected(members)
	}
	return max(before, c.VotesOf(members))
}

// Quorum returns the number of votes that the members need for quorum: more than half of the expected
// votes. If two_node is set and there are at most two members, one vote is enough.
func (c *Config) Quorum(members cluster.NodeIDs, expected int) int {
	if c.TwoNode && len(members) <= 2 {
		return 1
	}
	return max(expected, c.VotesOf(members))/2 + 1
}

// Quorate reports whether the members have quorum without a quorum device, given the expected votes.
func (c *Config) Quorate(members cluster.NodeIDs, expected int) bool {
	return c.VotesOf(members) >= c.Quorum(members, expected)
}

// Majority returns the smallest majority of all votes, including those of the quorum device.
func (c *Config) Majority() int { return (c.allVotes()+c.Device().Votes)/2 + 1 }

// QuorumCounts reports whether corosync's quorum can be trusted for a membership of these nodes. It is false
// if expected_votes is so low that two partitions could be quorate at once, and the nodes lack a majority of
// all votes. With two_node it is always true, because fencing decides between the partitions.
func (c *Config) QuorumCounts(nodes cluster.NodeIDs) bool {
	return c.TwoNode || c.VotesOf(nodes) >= c.Majority() || c.Quorum(nil, c.Expected(nil)) >= c.Majority()
}

// Tally compares the votes of a set of nodes with the quorum that their membership needs.
type Tally struct {
	Nodes  int // the votes of the nodes
	Device int // the votes of the quorum device, whether or not it casts them
	Needed int
}

// Tally counts the votes of `nodes`, a subset of the corosync membership `ring`. manualFenceResult is the value set with
// `cman_tool expected`, or 0. If manualFenceResult is 0 and expected_votes is too low to trust (see QuorumCounts),
// Needed is a majority of all votes.
func (c *Config) Tally(nodes, ring cluster.NodeIDs, override int) Tally {
	t := Tally{Nodes: c.VotesOf(nodes), Device: c.Device().Votes, Needed: c.Quorum(ring, c.ExpectedAfter(ring, override))}
	if override == 0 && !c.QuorumCounts(nodes) {
		t.Needed = c.Majority()
	}
	return t
}

// Votes returns the total, assuming that the quorum device votes for the nodes.
func (t Tally) Votes() int { return t.Nodes + t.Device }

// Enough reports whether the nodes have quorum if the quorum device votes for them.
func (t Tally) Enough() bool { return t.Votes() >= t.Needed }

// EnoughWithoutDevice reports whether the nodes have quorum by their own votes.
func (t Tally) EnoughWithoutDevice() bool { return t.Nodes >= t.Needed }

// CouldFormQuorum reports whether the given nodes could run the cluster without the others.
func (c *Config) CouldFormQuorum(nodes cluster.NodeIDs) bool {
	return len(nodes) > 0 && (c.TwoNode || c.VotesOf(nodes)+c.Device().Votes >= c.Majority())
}

// DoubtsUnprovenFencing reports whether a power-off by an unproven device waits for the victim's own deadline. With
// two_node, a node keeps its quorum and has no deadline.
func (c *Config) DoubtsUnprovenFencing() bool { return !c.TwoNode }

// HasNodeMajority reports whether the given nodes have more votes than all other nodes together.
func (c *Config) HasNodeMajority(nodes cluster.NodeIDs) bool {
	return 2*c.VotesOf(nodes) > c.allVotes()
}
