package daemontest

import (
	"context"
	"errors"
	"sync"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/timing"
	"fangnetz/internal/sys/wait"
	"fangnetz/internal/testing/drbdtest"
)

const (
	witnessLease = 30 * time.Second // a node keeps the vote for that long after its last heartbeat
	pulseTime    = 3 * time.Second  // a node counts as writing for that long
)

var (
	errWitnessHangs  = errors.New("the witness does not answer")
	errWitnessIsSlow = errors.New("the witness has not answered yet")
)

// witness is the result of package qdisk's election for a pair. It gives the vote sooner than the real one, which also
// waits for a silent node's BMC.
type witness struct {
	mu     sync.Mutex
	holder cluster.NodeID // of the vote, while the nodes are apart
	blocks [2]witnessBlock
}

// witnessBlock is one node's part of the witness, and the state of its qdiskd and corosync.
type witnessBlock struct {
	stamp, pending cluster.EpochStamp
	reaches        bool
	beatAt         time.Time
	outdated       bool // cmand waits for newer state
	yielded        bool // it has been without the vote since the split, so cmand compares the epochs
	overridden     bool // by cman_tool expected
	lease          shortLease

	latency          time.Duration // of each heartbeat
	writing, written heartbeat     // the one in flight, and the latest complete one
}

type heartbeat struct {
	began time.Time
	stamp cluster.EpochStamp
}

func otherOf(id cluster.NodeID) cluster.NodeID { return 3 - id }

func (w *witness) with(id cluster.NodeID, change func(own, other *witnessBlock)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	change(&w.blocks[id-1], &w.blocks[otherOf(id)-1])
}

// beat is one cycle of a node's qdiskd. A slow heartbeat writes the stamp that it had when it began.
func (w *witness) beat(id cluster.NodeID, reaches bool, latency time.Duration) {
	w.with(id, func(own, _ *witnessBlock) {
		own.reaches, own.latency = reaches, latency
		if own.writing.began.IsZero() || latency == 0 {
			own.writing = heartbeat{time.Now(), own.pending}
		}
		if reaches && time.Since(own.writing.began) >= latency {
			own.beatAt, own.stamp = time.Now(), own.stamp.Merge(own.writing.stamp)
			own.written, own.writing = own.writing, heartbeat{}
		}
	})
}

// forget ends a node's qdiskd and corosync.
func (w *witness) forget(id cluster.NodeID) {
	w.with(id, func(own, _ *witnessBlock) {
		*own = witnessBlock{stamp: own.stamp, beatAt: own.beatAt, lease: own.lease}
	})
}

// quorate implements Net.device.
func (w *witness) quorate(online cluster.NodeIDs) (votes bool) {
	id := online[0]
	w.with(id, func(own, other *witnessBlock) {
		if len(online) == 2 {
			w.holder, own.yielded, other.yielded, own.overridden, other.overridden = 0, false, false, false, false
			return
		}
		taken := w.holder == otherOf(id) && time.Since(other.beatAt) < witnessLease+pulseTime
		behind := other.stamp.Epoch > own.stamp.Epoch && !own.yielded
		switch {
		case w.holder == id && !own.outdated && time.Since(own.beatAt) < witnessLease:
		case own.reaches && !own.outdated && !taken && !behind:
			w.holder = id
		case w.holder == id:
			w.holder = 0
		}
		own.yielded = own.yielded || w.holder != id
		votes = w.holder == id || own.overridden
	})
	return votes
}

// qdiskd is one node's access to the witness. It implements daemon.EpochStore, daemon.Witness and daemon.Quorum.
type qdiskd struct {
	*witness
	id cluster.NodeID
}

func (q qdiskd) Epoch(ctx context.Context) (stamp cluster.EpochStamp, err error) {
	err = q.StoreEpoch(ctx, cluster.EpochStamp{})
	if errors.Is(err, errWitnessIsSlow) {
		err = q.awaitHeartbeat(ctx)
	}
	q.with(q.id, func(own, other *witnessBlock) { stamp = own.stamp.Merge(other.stamp) })
	return stamp, err
}

// awaitHeartbeat waits for a whole heartbeat, but not longer than the lease.
func (q qdiskd) awaitHeartbeat(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, witnessLease)
	defer cancel()
	for asked, done := time.Now(), false; !done; {
		if err := wait.Sleep(ctx, drbdtest.Tick); err != nil {
			return err
		}
		q.with(q.id, func(own, _ *witnessBlock) { done = own.written.began.After(asked) })
	}
	return nil
}

func (q qdiskd) StoreEpoch(_ context.Context, stamp cluster.EpochStamp) (err error) {
	q.with(q.id, func(own, _ *witnessBlock) {
		own.pending = own.pending.Merge(stamp)
		switch {
		case own.latency > 0:
			err = errWitnessIsSlow
		case own.reaches:
			own.stamp = own.stamp.Merge(own.pending)
		default:
			err = errWitnessHangs
		}
	})
	return err
}

func (q qdiskd) RaiseSerial(serial int64) {
	q.with(q.id, func(own, _ *witnessBlock) { own.pending = own.pending.Merge(cluster.EpochStamp{Serial: serial}) })
}

func (q qdiskd) SetQuorateIn(uint64) {}

func (q qdiskd) setOutdated(outdated bool) {
	q.with(q.id, func(own, _ *witnessBlock) { own.outdated = outdated })
}

func (q qdiskd) status(context.Context) *cluster.QuorumDevice {
	d := &cluster.QuorumDevice{Kind: cluster.DeviceDisk, Name: "witness", Votes: 1, Running: true}
	q.with(q.id, func(own, _ *witnessBlock) { d.Voting = q.holder == q.id || q.holder == 0 && own.reaches })
	d.Disk = &cluster.DiskStatus{Visible: cluster.NodeIDs{1, 2}}
	if q.peerSilentFor(q.id, timing.ShortLapse) {
		d.Disk.ShortLease.Lost = []cluster.LostLease{{Node: otherOf(q.id), Lapsed: true}}
	}
	q.with(q.id, func(own, _ *witnessBlock) { d.Disk.ShortLease.Lapsed = own.lease.lapsed() })
	return d
}

func (q qdiskd) AwaitEnded(ctx context.Context, _ cluster.NodeID, outage time.Duration) error {
	for began, ended := time.Now(), false; !ended; {
		if err := wait.Sleep(ctx, time.Second); err != nil {
			return err
		}
		q.with(q.id, func(own, other *witnessBlock) { ended = own.reaches && time.Since(other.beatAt) > witnessLease })
		ended = ended && time.Since(began) > outage || q.peerSilentFor(q.id, shortEnded)
	}
	return nil
}

func (q qdiskd) Pulse(context.Context, cluster.NodeID) (p cluster.Pulse) {
	time.Sleep(100 * time.Millisecond) // cmand asks again as soon as it has the answer
	q.with(q.id, func(own, other *witnessBlock) {
		p.Lag = 2 * own.latency
		p.Beats = own.reaches && time.Since(other.beatAt) < pulseTime+p.Lag
	})
	return p
}

func (q qdiskd) SetExpected(context.Context, int) error {
	q.with(q.id, func(own, _ *witnessBlock) { own.overridden = true })
	return nil
}

func (q qdiskd) Votes(context.Context) (cluster.Tally, error) {
	return cluster.Tally{}, errors.ErrUnsupported
}
func (q qdiskd) SetVotes(context.Context, cluster.NodeID, int) error { return errors.ErrUnsupported }
func (q qdiskd) Kill(context.Context, cluster.NodeID) error          { return errors.ErrUnsupported }
