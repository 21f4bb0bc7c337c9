package corosync

import "time"

// lossDelay is how long quorum must be missing in an unchanged membership before the loss takes effect. It
// is longer than the members need to load a new configuration.
const lossDelay = 10 * time.Second

// debounceQuorumLoss forwards quorum changes that occur within one membership. It delays a loss of quorum by
// `timeout`, and suppresses the loss if quorum returns in that time.
//
// When a new configuration changes votes, each node expects the new total as soon as it has loaded the file,
// but still counts the votes that the other nodes last announced. The count may briefly be too low although
// no node has left. The delay is safe while the membership is unchanged, because no other partition can have
// gained quorum.
func debounceQuorumLoss(in <-chan quorumState, timeout time.Duration, send func(quorumState)) {
	var loss quorumState
	var over <-chan time.Time // non-nil while a loss is being delayed
	for {
		select {
		case v, ok := <-in:
			switch {
			case !ok:
				return
			case !v.quorate:
				loss, over = v, time.After(timeout)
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
