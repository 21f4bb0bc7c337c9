package corosync

import "time"

// lossDelay is how long the quorum must be missing, while the ring stays, until
// the loss counts: longer than the members take to read a new configuration.
const lossDelay = 10 * time.Second

// debounceQuorumLoss sends quorum states that changed while the ring stayed, but
// no loss of the quorum that is reversed within patience. When a configuration
// changes votes, each node expects those of all from the moment when it has read
// it, and counts those that the others have sent: for a moment they may be too
// few, though no node has gone. Nodes in the same ring as before can wait that
// long: no other ring has come to a quorum.
func debounceQuorumLoss(in <-chan quorumState, patience time.Duration, send func(quorumState)) {
	var loss quorumState
	var over <-chan time.Time // runs while a loss is held back
	for {
		select {
		case v, ok := <-in:
			switch {
			case !ok:
				return
			case !v.quorate:
				loss, over = v, time.After(patience)
			case over != nil && v.ring == loss.ring:
				over = nil
			default:
				over = nil
				send(v)
			}
		case <-over:
			over = nil
			send(loss)
		}
	}
}
