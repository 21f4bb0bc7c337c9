package drbdtest

import (
	"context"
	"fmt"
	"slices"
	"time"

	"fangnetz/internal/host/drbd"
	"fangnetz/internal/host/mirror"
)

// replica is one host's side of a resource. Pair.mu guards it.
type replica struct {
	name string
	host *Host
	peer *replica
	metadata
	kernel
}

// metadata is what a replica keeps across a power cut.
type metadata struct {
	disk         string
	peerOutdated bool
	diverged     bool // it has been Primary without its peer since they last met
	last         int  // its newest write
}

// kernel is what a replica loses in a power cut.
type kernel struct {
	up, primary, suspended bool
	connected, standAlone  bool
	peerPrimary            bool // as last heard
	allowsTwo              bool
	connections            int           // DRBD ignores the handler's result after a reconnection
	noticesAt              time.Time     // the end of a connection whose peer is silent
	syncLeft               time.Duration // of a resynchronization, on both sides
	guest                  Guest
}

// Guest is the state of the QEMU that has a device open.
type Guest int

// The values of Guest.
const (
	NoGuest Guest = iota
	Paused
	Writing
)

func (r *replica) path() string { return fmt.Sprint("/dev/drbd", slices.Index(r.host.replicas, r)) }

func (r *replica) trace(format string, args ...any) {
	r.host.pair.trace("node %d, %s: %s", r.host.ID, r.name, fmt.Sprintf(format, args...))
}

// linked reports whether packets pass between the replicas.
func (r *replica) linked() bool {
	listens := func(h *Host) bool { return h.answers() && h.address != 0 }
	return r.host.pair.cable && listens(r.host) && listens(r.peer.host)
}

// reaches reports whether the connection really works.
func (r *replica) reaches() bool { return r.connected && r.peer.connected && r.linked() }

// tick lets DRBD notice a lost connection and copy blocks, and lets the guest write.
func (r *replica) tick() {
	switch {
	case r.host.frozen:
		return
	case !r.connected || r.reaches():
		r.noticesAt = time.Time{}
	case r.noticesAt.IsZero():
		r.noticesAt = time.Now().Add(r.host.pair.noticeTime())
	case time.Now().After(r.noticesAt), r.linked():
		r.loseConnection()
	}
	if binds := r.up && !r.connected && !r.standAlone; binds && r.host.address == 0 {
		r.trace("cannot bind its address")
		r.standAlone = true
	}
	if r.disk == drbd.Inconsistent && r.reaches() {
		r.receive()
	}
	waits := r.suspended || r.connected && !r.reaches()
	if r.guest == Writing && !waits {
		r.write()
	}
}

func (r *replica) receive() {
	r.syncLeft -= Tick
	r.peer.syncLeft = r.syncLeft
	if r.syncLeft <= 0 {
		r.trace("is in sync")
		r.metadata = metadata{disk: drbd.UpToDate, last: r.peer.last}
		r.peer.metadata = r.metadata
	}
}

func (r *replica) write() {
	p := r.host.pair
	if !r.primary || r.last != p.written[r.name] {
		p.fail("the guest of %s on node %d writes after write %d, but %d was acknowledged", r.name, r.host.ID, r.last, p.written[r.name])
	}
	p.written[r.name]++
	r.last = p.written[r.name]
	if r.connected && r.peer.disk == drbd.UpToDate {
		r.peer.last = r.last
	}
}

func (r *replica) loseConnection() {
	r.trace("loses the connection")
	r.connected, r.syncLeft = false, 0
	if r.primary && !r.peerOutdated {
		r.suspended = true
		go r.callHandler(r.host.boot, r.connections)
	}
}

// callHandler is DRBD's call of `cmand storage fence-peer`. It reports whether the peer now counts as outdated.
func (r *replica) callHandler(boot context.Context, connections int) (accepted bool) {
	p := r.host.pair
	for waits := true; waits && boot.Err() == nil; {
		var process *Process
		p.do(func() { process = r.host.process })
		verdict, err := mirror.Unchanged, errEnded
		if process != nil {
			verdict, err = process.Keeper.FencePeer(process.ctx, r.name)
		}
		r.host.awaitThaw(boot)
		p.do(func() {
			current := boot.Err() == nil && connections == r.connections
			waits, accepted = err != nil && r.primary && r.suspended, err == nil && current && verdict >= mirror.PeerOutdated
			if err == nil {
				r.trace("the handler returns %d", verdict)
			}
			if accepted {
				r.disk, r.peerOutdated, r.suspended = drbd.UpToDate, true, false
				r.diverged = r.diverged || r.primary
			}
		})
		if waits {
			time.Sleep(time.Second)
		}
	}
	return accepted
}

// shakeHands connects two replicas that wait for each other.
func (r *replica) shakeHands() {
	listens := func(o *replica) bool { return o.up && !o.connected && !o.standAlone }
	if !r.linked() || !listens(r) || !listens(r.peer) {
		return
	}
	source, target := r, r.peer
	if target.diverged || !source.diverged && target.last > source.last {
		source, target = target, source
	}
	bothPrimary := source.primary && target.primary
	switch {
	case target.diverged:
		r.host.pair.fail("%s has a split brain", r.name)
	case source.allowsTwo != target.allowsTwo, bothPrimary && !source.allowsTwo, source.diverged && target.primary:
		r.trace("the handshake fails")
		source.standAlone, target.standAlone = true, true
	default:
		source.connectTo(target)
	}
}

func (r *replica) connectTo(target *replica) {
	r.trace("connects")
	syncs := r.diverged || r.last != target.last || target.disk == drbd.Inconsistent
	for _, o := range []*replica{r, target} {
		o.disk, o.peerOutdated, o.connected, o.suspended = drbd.UpToDate, false, true, false
		o.connections++
	}
	if syncs {
		r.peerOutdated, r.diverged, target.disk = true, true, drbd.Inconsistent
		r.syncLeft, target.syncLeft = r.host.pair.syncTime, r.host.pair.syncTime
	}
}

// detach takes the resource down, in order or by a power cut.
func (r *replica) detach() {
	r.kernel = kernel{}
	if r.disk == drbd.UpToDate && !r.peerOutdated {
		r.disk = drbd.Consistent
	}
}

// device returns what drbdsetup shows.
func (r *replica) device() drbd.Device {
	role := map[bool]string{true: "Primary", false: "Secondary"}
	peer := drbd.Peer{Connection: "Connecting", Role: "Unknown", Disk: drbd.Unknown, Replication: "Off"}
	switch {
	case r.connected:
		peer = drbd.Peer{Connection: "Connected", Role: role[r.peerPrimary], Disk: drbd.UpToDate, Replication: "Established"}
	case r.standAlone:
		peer.Connection = "StandAlone"
	}
	switch {
	case r.connected && r.disk == drbd.Inconsistent:
		peer.Replication = "SyncTarget"
	case r.connected && r.peerOutdated:
		peer.Replication, peer.Disk = "SyncSource", drbd.Inconsistent
	case r.peerOutdated:
		peer.Disk = drbd.Outdated
	}
	peer.OutOfSync = max(0, r.syncLeft.Milliseconds()) // one MiB per second
	return drbd.Device{Path: r.path(), Resource: r.name, Role: role[r.primary], Disk: r.disk, Suspended: r.suspended, Size: 1 << 30, Peers: []drbd.Peer{peer},
		Mark: r.host.marks[r.name]}
}
