package qdisk

// The witness of three or more nodes has no vote, so there is no contest, and corosync never waits for it. The nodes of
// a majority hold it together. Their claims only renew their leases, and show that they may judge the other nodes.

// isQuorum reports whether some nodes have quorum if the disk votes for them.
func (e *Election) isQuorum(s Set) bool {
	return 2*(e.votes(s)+e.set.Votes) > e.votes(e.nodes)+e.set.Votes
}

func (e *Election) yieldToMajority() {
	if !e.isQuorum(e.ring.Members) {
		e.Withdraw("this node is not in a majority of the nodes")
	}
}

func (e *Election) claimWithMajority() {
	if e.fit() && e.apart == 0 {
		e.claim, e.holding = true, true
		e.yieldToMajority()
	}
}
