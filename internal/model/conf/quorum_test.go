package conf

import (
	"math/rand/v2"
	"testing"

	"fangnetz/internal/model/cluster"
)

// voters is a configuration of nodes 1, 2 and so on with so many votes.
func voters(votes ...int) *Config {
	c := &Config{}
	for i, v := range votes {
		c.Nodes = append(c.Nodes, Node{ID: cluster.NodeID(i + 1), Votes: v})
	}
	return c
}

func first(n int) (all cluster.NodeIDs) {
	for i := range n {
		all = all.With(cluster.NodeID(i + 1))
	}
	return all
}

// The table of cman, "Quorum arithmetic", and what votequorum was seen to do.
func TestQuorum(t *testing.T) {
	expecting := func(c *Config, n int) *Config { c.ExpectedVotes = n; return c }
	twoNode := func(c *Config) *Config { c.TwoNode = true; return c }
	for _, tc := range []struct {
		fact                string
		c                   *Config
		members             cluster.NodeIDs
		before              int
		votes, expected, qu int
	}{
		{"three nodes", voters(1, 1, 1), first(3), 0, 3, 3, 2},
		{"four nodes", voters(1, 1, 1, 1), first(4), 0, 4, 4, 3},
		{"five nodes", voters(1, 1, 1, 1, 1), first(5), 0, 5, 5, 3},
		{"two_node, both", twoNode(voters(1, 1)), first(2), 0, 2, 2, 1},
		{"two_node, one", twoNode(voters(1, 1)), first(1), 0, 1, 2, 1},
		{"two_node, expected_votes 1", twoNode(expecting(voters(1, 1), 1)), first(2), 0, 2, 2, 1},
		{"two_node, a node file of one", twoNode(voters(1)), first(1), 0, 1, 1, 1},
		{"two_node, three members", twoNode(voters(1, 1, 1)), first(3), 0, 3, 3, 2},
		{"two nodes without two_node, one", voters(1, 1), first(1), 0, 1, 2, 2},
		{"a device's vote in expected_votes, nodes alone", expecting(voters(1, 1), 3), first(2), 0, 2, 3, 2},
		{"a device's two votes in expected_votes", expecting(voters(1, 1, 1), 5), first(3), 0, 3, 5, 3},
		{"expected_votes 1, one of three", expecting(voters(1, 1, 1), 1), first(1), 0, 1, 1, 1},
		{"expected_votes 1, two of three", expecting(voters(1, 1, 1), 1), first(2), 1, 2, 2, 2},
		{"expected_votes 1, all of three", expecting(voters(1, 1, 1), 1), first(3), 2, 3, 3, 2},
		{"expected_votes 1, three were there", expecting(voters(1, 1, 1), 1), first(1), 3, 1, 3, 2},
		{"weights", voters(3, 1, 0), first(1), 0, 3, 4, 3},
		{"a node without a vote comes", voters(3, 1, 0), first(3), 4, 4, 4, 3},
		{"no votes at all", voters(0, 0), first(2), 0, 0, 0, 1},
		{"nobody", voters(1, 1, 1), nil, 0, 0, 3, 2},
		{"a member that the file does not have", voters(1, 1), first(3), 0, 2, 2, 2},
		{"a clean departure", voters(1, 1, 1), first(1), 3, 1, 3, 2},
		{"forced to 1, alone", voters(1, 1, 1), first(1), 1, 1, 1, 1},
		{"forced to 1, one came back", voters(1, 1, 1), first(2), 1, 2, 2, 2},
	} {
		t.Run(tc.fact, func(t *testing.T) {
			votes, expected := tc.c.VotesOf(tc.members), tc.c.ExpectedAfter(tc.members, tc.before)
			if quorum := tc.c.Quorum(tc.members, expected); votes != tc.votes || expected != tc.expected || quorum != tc.qu {
				t.Errorf("votes %d, expected %d, quorum %d; want %d, %d, %d", votes, expected, quorum, tc.votes, tc.expected, tc.qu)
			}
			if got, want := tc.c.Quorate(tc.members, expected), tc.votes >= tc.qu; got != want {
				t.Errorf("Quorate = %v; want %v", got, want)
			}
		})
	}
}

// Of two rings that remember the same, one at most is quorate, unless two_node
// says otherwise; and a node that leaves does not make the rest quorate.
func TestOneSideIsQuorate(t *testing.T) {
	for range 2000 {
		n := 1 + rand.IntN(8)
		var votes []int
		for range n {
			votes = append(votes, rand.IntN(4))
		}
		c := voters(votes...)
		c.ExpectedVotes = rand.IntN(3) * rand.IntN(12)
		expected := c.Expected(first(n))
		var a, b cluster.NodeIDs
		for _, id := range first(n) {
			if rand.IntN(2) == 0 {
				a = a.With(id)
			} else {
				b = b.With(id)
			}
		}
		if c.Quorate(a, expected) && c.Quorate(b, expected) {
			t.Errorf("votes %v, expected %d: %v and %v are both quorate", votes, expected, a, b)
		}
		if !c.Quorate(first(n), expected) && c.Quorate(a, c.ExpectedAfter(a, expected)) {
			t.Errorf("votes %v, expected %d: %v is quorate and all together are not", votes, expected, a)
		}
	}
}
