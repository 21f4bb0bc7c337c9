package qdisk

import (
	"slices"

	"fangnetz/internal/model/cluster"
)

// Standing ranks the nodes of a pair in a split.
type Standing struct {
	cluster.SplitRank
	NetworkFaults uint8 // with a witness: how many kinds of evidence show that the node has lost its network
}

// SetStanding sets the standing that the next blocks state. It takes no effect during a contest, so that both nodes
// compare the same values.
func (e *Election) SetStanding(s Standing) {
	if e.departed == 0 {
		e.standing = s
	}
}

// criterion is one comparison of two partitions. `lead` is positive if ours is better.
type criterion struct {
	lead int
	why  string
}

// outranks compares two partitions, given by their claimants. It reports whether ours wins, and why the winner does.
func (e *Election) outranks(ours, theirs Set) (bool, string) {
	prefer := func(why string, match func(*peer) bool) criterion {
		matching := e.where(match)
		return criterion{int(min(ours&matching, 1)) - int(min(theirs&matching, 1)), why}
	}
	criteria := []criterion{
		prefer("already had the votes", func(p *peer) bool {
			// Ignore votes won before the split, in a ring with members of both partitions.
			return p.Holding && (p.Ring.Members&ours == 0 || p.Ring.Members&theirs == 0)
		}),
		prefer("passes the heuristics", func(p *peer) bool { return !p.Failing }),
	}
	votes := criterion{e.votes(ours) - e.votes(theirs), "has more node votes"}
	master := prefer("has the master", func(p *peer) bool { return p.State == Master })
	if e.set.MasterWins {
		criteria = slices.Concat(criteria, []criterion{master, votes}, e.standings(theirs))
	} else {
		criteria = slices.Concat(criteria, []criterion{votes}, e.standings(theirs), []criterion{master})
	}
	for _, c := range criteria {
		if c.lead != 0 {
			return c.lead > 0, c.why
		}
	}
	return ours.Has((ours | theirs).IDs()[0]), "has the lowest node ID"
}

// standings compares this node with the other node of a pair.
func (e *Election) standings(theirs Set) []criterion {
	if !e.pairKnowsTerms() || theirs != e.others() {
		return nil
	}
	own, other := e.standing, e.peers[theirs.IDs()[0]].Standing
	drained := map[bool]int{true: 1}
	return []criterion{
		{drained[other.Drained] - drained[own.Drained], "is not drained"},
		{int(other.NetworkFaults) - int(own.NetworkFaults), "still has its network"},
		{int(own.Weight) - int(other.Weight), "runs more services, or is favoured by a fence delay"},
	}
}
