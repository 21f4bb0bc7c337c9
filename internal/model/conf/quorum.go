package conf

import (
	"fangnetz/internal/model/cluster"
)

// The quorum is votequorum's (votequorum(5); cman, "Quorum arithmetic"). What a
// ring expects is remembered by its members and not in the file: it starts as
// [Config.Expected] says, rises with the votes of nodes that join, and never falls
// when a node goes, cleanly or not. It falls by a new configuration, after
// which it is what Expected says of that, and by cman_tool expected. A
// newcomer takes over what a quorate ring expects; where no part was quorate
// the highest counts.

// VotesOf is the sum of some nodes' votes; a node that the file does not have
// has none.
func (c *Config) VotesOf(nodes cluster.NodeIDs) int {
	sum := 0
	for _, n := range c.Nodes {
		if nodes.Has(n.ID) {
			sum += n.Votes
		}
	}
	return sum
}

// allVotes is the sum of all nodes' votes.
func (c *Config) allVotes() int {
	sum := 0
	for _, n := range c.Nodes {
		sum += n.Votes
	}
	return sum
}

// Expected is how many votes a ring of these nodes expects when none of them
// remembers another number: expected_votes, else all votes, and never
// less than the nodes of the ring have. With two_node it is 2, where cman
// showed 1.
func (c *Config) Expected(members cluster.NodeIDs) int {
	expected := c.ExpectedVotes
	if expected <= 0 || c.TwoNode {
		expected = c.allVotes() + c.Device().Votes
	}
	return max(expected, c.VotesOf(members))
}

// ExpectedAfter is how many votes a ring of these nodes expects that before
// expected so many, or was told to by cman_tool expected; 0 is nothing
// remembered.
func (c *Config) ExpectedAfter(members cluster.NodeIDs, before int) int {
	if before <= 0 {
		return c.Expected(members)
	}
	return max(before, c.VotesOf(members))
}

// Quorum is how many votes the members of a ring need that expects so many:
// more than half of them. Where two_node is set and there are no more than two
// members, one vote is enough.
func (c *Config) Quorum(members cluster.NodeIDs, expected int) int {
	if c.TwoNode && len(members) <= 2 {
		return 1
	}
	return max(expected, c.VotesOf(members))/2 + 1
}

// Quorate tells whether a ring that expects so many votes has its quorum without a quorum device.
func (c *Config) Quorate(members cluster.NodeIDs, expected int) bool {
	return c.VotesOf(members) >= c.Quorum(members, expected)
}

// Majority is the least that is more than half of all votes, the quorum device's included.
func (c *Config) Majority() int { return (c.allVotes()+c.Device().Votes)/2 + 1 }

// QuorumCounts reports whether the quorum of a ring of these nodes can be relied on. Where
// expected_votes is too low the members of two rings can be quorate at a time; of two
// majorities never. With two_node fencing decides.
func (c *Config) QuorumCounts(nodes cluster.NodeIDs) bool {
	return c.TwoNode || c.VotesOf(nodes) >= c.Majority() || c.Quorum(nil, c.Expected(nil)) >= c.Majority()
}

// Tally compares the votes of some nodes with the quorum of their ring.
type Tally struct {
	Nodes  int // the votes of the nodes
	Device int // the votes of the quorum device, whether or not it casts them
	Needed int
}

// Tally counts the votes of some nodes of a ring. byHand is the value of cman_tool expected, or 0.
// Without that override, an expected_votes that is too low does not lower the quorum.
func (c *Config) Tally(nodes, ring cluster.NodeIDs, byHand int) Tally {
	t := Tally{Nodes: c.VotesOf(nodes), Device: c.Device().Votes, Needed: c.Quorum(ring, c.ExpectedAfter(ring, byHand))}
	if byHand == 0 && !c.QuorumCounts(nodes) {
		t.Needed = c.Majority()
	}
	return t
}

// Votes is the total if the quorum device votes for the nodes.
func (t Tally) Votes() int { return t.Nodes + t.Device }

// Enough reports whether the nodes have quorum if the quorum device votes for them.
func (t Tally) Enough() bool { return t.Votes() >= t.Needed }

// EnoughWithoutDevice reports whether the nodes have quorum by their own votes.
func (t Tally) EnoughWithoutDevice() bool { return t.Nodes >= t.Needed }

// CouldFormQuorum reports whether some nodes could run the cluster without the others.
func (c *Config) CouldFormQuorum(nodes cluster.NodeIDs) bool {
	return len(nodes) > 0 && (c.TwoNode || c.VotesOf(nodes)+c.Device().Votes >= c.Majority())
}

// HasNodeMajority reports whether some nodes have more votes than all other nodes.
func (c *Config) HasNodeMajority(nodes cluster.NodeIDs) bool {
	return 2*c.VotesOf(nodes) > c.allVotes()
}
