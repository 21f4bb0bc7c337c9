package sim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	"fangnetz/internal/admin/scenario"
	"fangnetz/internal/model/cluster"
)

// quorumDevices are the lines of cluster.conf that settings.device can hold.
var quorumDevices = []string{`<quorumd label="sim"/>`, `<arbiter host="arbiter"/>`, `<arbiter host="arbiter" algorithm="lms"/>`}

// quorumDevice is a quorum disk or an arbiter. The command `vote MODE [MS]` sets its mode.
type quorumDevice struct {
	mode       string // lost, late, both; anything else works
	delay      int64  // late: the age of a ring at which it gets the vote
	holder     *ring
	epochStamp cluster.EpochStamp
	knowers    cluster.NodeIDs // nodes that have read that epoch
	strayAt    int64           // when a node without quorum last read an epoch that it had not stored
}

// NewDevice makes up a schedule with a quorum device whose vote is late, lost or held by both sides.
func NewDevice(seed uint64) *Schedule {
	p, r := New(seed), rand.New(rand.NewPCG(seed, 31))
	set := &p.settings
	set.device, set.twoNode, set.weighted, set.expected = pick(r, quorumDevices...), false, false, 0
	// The survivors of a node that never returns may rightly wait for an administrator.
	p.Commands = slices.DeleteFunc(p.Commands, func(c Command) bool { return c.Verb == "gone" })
	add := func(at int64, verb string, args ...string) {
		p.Commands = append(p.Commands, Command{at, scenario.Command{Verb: verb, Args: args}})
	}
	modes := []string{"late", "lost"}
	if !slices.Contains(set.fencing, "watchdog") && !slices.Contains(set.fencing, "fabric") { // these rely on the loser knowing that it lost
		modes = append(modes, "both")
	}
	for range r.IntN(3) {
		at := between(r, 5000, 60_000)
		add(at, "vote", pick(r, modes...), fmt.Sprint(between(r, 100, 20_000)))
		add(at+between(r, 0, 3000), pick(r, "cut", "down"), nodeName(pick(r, set.nodes...)))
		add(at+between(r, 3000, 40_000), "vote", "works")
	}
	if r.IntN(3) == 0 { // the others run without one node, and then it runs alone
		at, absent := between(r, 10_000, 40_000), pick(r, set.nodes...)
		others := set.nodes.Without(absent)
		add(at, pick(r, "down", "leave"), nodeName(absent))
		add(at+between(r, 0, 15_000), pick(r, "update", "disable"), "at", nodeName(others[0]), "vm:a")
		for _, id := range others {
			add(at+20_000, "down", nodeName(id))
		}
		add(at+22_000, "up", nodeName(absent))
		add(at+50_000, "heal")
	}
	slices.SortStableFunc(p.Commands, func(a, b Command) int { return cmp.Compare(a.At, b.At) })
	return p
}

// grantVote reports whether the device votes for a ring that needs it.
func (s *Sim) grantVote(r *ring) bool {
	if s.set.hasWitness() {
		return s.set.witnessVotes() && s.witnessVotes(r)
	}
	d := &s.quorumDevice
	taken := d.holder != nil && d.holder != r && !d.holder.torn && d.holder.quorate && d.holder.hosts[0].ring == d.holder
	switch {
	case d.mode == "lost", slices.ContainsFunc(r.hosts, (*host).isOutdated), d.mode == "late" && d.holder != r && s.now < r.formedAt+d.delay:
		return false
	case !taken && d.holder != r && s.missedEpoch(r):
		return false
	case !taken:
		d.holder = r
	case d.mode == "both":
		s.disturb(doubleVote)
	default:
		return false
	}
	return true
}

// missedEpoch models qdiskd, which withholds the vote once from nodes that find a new epoch.
func (s *Sim) missedEpoch(r *ring) bool {
	d := &s.quorumDevice
	knows := func(h *host) bool { return d.knowers.Has(h.ID) }
	missed := r.hosts[0].listed.conf.QuorumDisk != nil && d.epochStamp.Epoch > 0 && !slices.ContainsFunc(r.hosts, knows)
	for _, h := range r.hosts {
		d.knowers = d.knowers.With(h.ID)
	}
	return missed
}

// pollDevice recounts the votes once a second.
func (s *Sim) pollDevice() {
	if s.faultsOff {
		s.quorumDevice.mode = ""
	}
	s.recount()
	s.after(1000, s.pollDevice)
}

func (s *Sim) recount() {
	for _, h := range s.hosts {
		if e := h.witness.election; e != nil && h.proc != nil {
			e.RaiseEpochStamp(h.disk.record.EpochStamp()) // as every request of cmand does
		} else if h.corosync && !s.set.hasWitness() {
			_ = h.StoreEpoch(context.Background(), h.disk.record.EpochStamp()) // as every heartbeat does
		}
		if p := h.proc; p != nil && h.hangs <= s.now {
			h.RaiseSerial(p.core.StoredSerial())
		}
		s.reportDevice(h)
		h.recount()
	}
}

// hasDeviceQuorum reports whether the device gives quorum to a ring of these nodes.
func (r *ring) hasDeviceQuorum(ids cluster.NodeIDs, expected int) bool {
	h := r.hosts[0]
	return h.listed.device != "" && h.listed.conf.Tally(ids, ids, expected).Enough() && h.s.grantVote(r)
}

var errDeviceLost = errors.New("the quorum disk is not responding")

// Epoch implements daemon.EpochStore.
func (h *host) Epoch(ctx context.Context) (cluster.EpochStamp, error) {
	d := &h.s.quorumDevice
	stamp, err := d.epochStamp, error(nil)
	switch {
	case h.s.set.hasWitness():
		stamp, err = h.readWitness(ctx)
		if err == nil && !h.castsVote() {
			return stamp, cluster.ErrNoVote
		}
	case d.mode == "lost":
		err = errDeviceLost
	}
	if err != nil {
		return cluster.EpochStamp{}, err
	}
	forming := h.proc != nil && h.proc.core.Manager() != nil && !h.proc.core.Manager().Quorate
	if forming && stamp.Epoch > h.disk.record.Latest() {
		d.strayAt = h.s.now
	}
	return stamp, nil
}

// StoreEpoch implements daemon.EpochStore.
func (h *host) StoreEpoch(_ context.Context, stamp cluster.EpochStamp) error {
	if h.s.set.hasWitness() {
		_, err := h.syncWitness(stamp)
		return err
	}
	d := &h.s.quorumDevice
	if d.mode == "lost" {
		return errDeviceLost
	}
	stored := d.epochStamp
	if d.epochStamp = stored.Merge(stamp); stamp.Epoch > stored.Epoch {
		d.knowers = cluster.NodeIDs{h.ID}
		for _, o := range h.s.hosts {
			if o.ring != nil && o.ring == h.ring {
				d.knowers = d.knowers.With(o.ID)
			}
		}
	}
	return nil
}

// RaiseSerial implements daemon.EpochStore.
func (h *host) RaiseSerial(serial int64) {
	stamp := cluster.EpochStamp{Serial: serial}
	if e := h.witness.election; e != nil {
		e.RaiseEpochStamp(stamp)
	} else if !h.s.set.hasWitness() {
		_ = h.StoreEpoch(context.Background(), stamp) // the next poll tries again
	}
}

// SetQuorateIn implements daemon.EpochStore.
func (h *host) SetQuorateIn(ring uint64) {
	if e := h.witness.election; e != nil {
		e.SetQuorateIn(ring)
	}
}

// isOutdated reports whether cmand has stopped this node's client of the arbiter.
func (h *host) isOutdated() bool {
	return h.listed.conf.Arbiter != nil && h.proc != nil && h.proc.core.Manager() != nil && h.proc.core.Manager().Outdated()
}
