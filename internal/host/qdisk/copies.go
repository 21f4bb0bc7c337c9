package qdisk

import "fmt"

// Two nodes that use different copies of the disk would both win its votes. A node therefore makes no claim while it
// is apart from another node, which means that it has no evidence that both use the same copy.

// SetPaired records the Contents.Identity of the witness on which this node has seen its peer in an earlier process.
func (e *Election) SetPaired(identity string) { e.paired = identity }

// Paired returns the Contents.Identity of the witness on which this node has seen its peer, or "". The caller must
// store it, so that the node can claim the witness when it boots alone.
func (e *Election) Paired() string { return e.paired }

// Unseen returns the members whose heartbeat has been missing for so long that they must have given up the votes.
func (e *Election) Unseen() Set {
	if e.set.Optional { // a member may stand in for the disk
		return 0
	}
	return e.ring.Members & e.others() & e.where(func(p *peer) bool { return p.silent > e.voteLifetime(p)+e.set.Membership })
}

// StillVoting records that some members cast the votes although they are Unseen. They use another copy, and the one
// with the lowest node ID keeps its votes.
func (e *Election) StillVoting(members Set) {
	lower := SetOf(e.set.Local) - 1
	if others := members & e.Unseen() & lower; others&^e.apart != 0 {
		e.apart, e.paired = e.apart|others, ""
		e.Withdraw(fmt.Sprintf("%s votes without a heartbeat here, so it uses another copy of the disk; make all nodes use the same one", nodeList(others)))
	}
}

// noticeCopy is called for each read. It reports whether the witness is another one than in the previous read.
func (e *Election) noticeCopy(identity string) bool {
	if !e.set.Witness || e.started && identity == e.identity {
		return false
	}
	e.identity, e.apart = identity, 0
	if identity != e.paired {
		e.apart = e.others()
		e.Withdraw(fmt.Sprintf("the witness counts only after this node has seen %s on it; check that all nodes run and use the same file", nodeList(e.apart)))
	}
	return true
}

// sawHeartbeat records that another node uses the same copy.
func (e *Election) sawHeartbeat(of Set) {
	if e.apart &^= of; e.apart == 0 && e.set.Witness {
		e.paired = e.identity
	}
}
