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
	// excluded is set if the replica has been unusable, down or listed as stale since it was last in sync.
	excluded bool
	metadata
	kernel
}

// metadata is what a replica keeps across a power cut.
type metadata struct {
	disk         string
	peerOutdated bool
	diverged     bool // it has begun a generation that the peer's disk lacks
	generation   int  // DRBD's current UUID
	last         int  // its newest write
}

// kernel is what a replica loses in a power cut.
type kernel struct {
	up, primary, suspended bool
	connected, standAlone  bool
	diskless               bool   // DRBD then leaves the metadata alone
	failed                 bool   // DRBD has detached the disk after an error
	exposed                int    // the generation that the device has last served
	refused                bool   // a Primary without a disk has met other data
	peerPrimary            bool   // as last heard
	peerDisk               string // likewise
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

// state returns the state of the disk.
func (r *replica) state() string {
	if r.diskless {
		return drbd.Diskless
	}
	return r.disk
}

func (r *replica) current() bool { return r.state() == drbd.UpToDate }

// hear takes over the state of a peer that the replica reaches.
func (r *replica) hear() {
	r.peerPrimary, r.peerDisk = r.peer.primary, r.peer.state()
	switch {
	case !r.current() && r.peer.current():
		r.exposed = r.peer.generation
	case r.diskless || !r.peer.diskless:
	case r.disk == drbd.Inconsistent:
		r.syncLeft = 0
	default: // DRBD compares nothing, and calls even an Outdated replica current
		r.disk, r.peerOutdated, r.syncLeft = drbd.UpToDate, false, 0
		if r.primary || r.peer.primary {
			r.diverge()
		}
		r.peer.exposed = r.generation
	}
}

// diverge begins a generation, unless the peer's disk already lacks the current one.
func (r *replica) diverge() {
	if !r.diverged {
		r.host.pair.generations++
		r.diverged, r.generation = true, r.host.pair.generations
	}
	r.exposed = r.generation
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
	r.repair()
	stalls := r.host.disk == DiskHangs && !r.diskless || r.connected && r.peer.host.disk == DiskHangs && !r.peer.diskless
	if r.state() == drbd.Inconsistent && r.reaches() && r.peer.current() && !stalls {
		r.receive()
	}
	waits := r.suspended || r.connected && !r.reaches() || stalls
	hasData := r.current() || r.connected && r.peer.current() // otherwise the guest pauses after an I/O error
	if r.guest == Writing && !waits && hasData {
		r.write()
	}
}

func (r *replica) receive() {
	r.syncLeft -= Tick
	r.peer.syncLeft = r.syncLeft
	if r.syncLeft <= 0 {
		r.trace("is in sync")
		r.metadata = metadata{disk: drbd.UpToDate, generation: r.peer.generation, last: r.peer.last}
		r.peer.metadata = r.metadata
	}
}

func (r *replica) write() {
	p, served := r.host.pair, r
	if !r.current() {
		served = r.peer
	}
	if !r.primary || served.last != p.written[r.name] {
		p.fail("the guest of %s on node %d writes after write %d, but %d was acknowledged", r.name, r.host.ID, served.last, p.written[r.name])
	}
	if !r.connected && !r.peer.excluded {
		p.fail("the guest of %s on node %d writes alone, but its peer is neither outdated, nor fenced, nor listed", r.name, r.host.ID)
	}
	p.written[r.name]++
	served.last = p.written[r.name]
	if r.connected && r.peer.current() {
		r.peer.last = served.last
	}
}

// loseConnection suspends a Primary, unless that has no data with which it could continue.
func (r *replica) loseConnection() {
	r.trace("loses the connection")
	r.connected, r.syncLeft = false, 0
	if r.primary && r.current() && !r.peerOutdated {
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
				r.continueAlone()
			}
		})
		if waits {
			time.Sleep(time.Second)
		}
	}
	return accepted
}

func (r *replica) continueAlone() {
	r.suspended = false
	if r.state() == drbd.Consistent {
		r.disk = drbd.UpToDate
	}
	if r.current() {
		r.peerOutdated = true
	}
	if r.current() && r.primary {
		r.diverge()
	}
}

// shakeHands connects two replicas that wait for each other.
func (r *replica) shakeHands() {
	listens := func(o *replica) bool { return o.up && !o.connected && !o.standAlone }
	if !r.linked() || !listens(r) || !listens(r.peer) {
		return
	}
	bothPrimary := r.primary && r.peer.primary
	switch {
	case !r.peer.diskless && r.refusesPeer(), !r.diskless && r.peer.refusesPeer():
	case r.allowsTwo != r.peer.allowsTwo, bothPrimary && !r.allowsTwo, !r.compare():
		r.trace("the handshake fails")
		r.standAlone, r.peer.standAlone = true, true
	default:
		r.trace("connects: %s/%s", r.state(), r.peer.state())
		for _, o := range []*replica{r, r.peer} {
			o.connected, o.suspended = true, false
			o.connections++
		}
		r.hear()
		r.peer.hear()
	}
}

// refusesPeer ends the handshake of a Primary without a disk whose peer offers another generation. That peer may have
// counted the connection by then.
func (r *replica) refusesPeer() bool {
	if !r.diskless || !r.primary || r.peer.generation == r.exposed {
		return false
	}
	r.trace("can only connect to the data that it has served")
	r.standAlone, r.refused = true, true
	if r.peer.disk != drbd.Inconsistent {
		r.peer.disk, r.peer.peerOutdated = drbd.UpToDate, false
	}
	return true
}

// compare begins a resynchronization if two disks differ. It reports whether DRBD accepts them.
func (r *replica) compare() bool {
	if r.diskless || r.peer.diskless {
		return true
	}
	source, target := r, r.peer
	newer := target.diverged || !source.diverged && target.last > source.last
	if source.disk == drbd.Inconsistent || target.disk != drbd.Inconsistent && newer {
		source, target = target, source
	}
	whole := target.disk != drbd.Inconsistent
	if whole && target.diverged {
		r.host.pair.fail("%s has a split brain", r.name)
		return false
	}
	if source.diverged && target.primary && whole {
		return false
	}
	syncs := source.diverged || source.last != target.last || !whole
	for _, o := range []*replica{source, target} {
		o.disk, o.peerOutdated, o.exposed = drbd.UpToDate, false, source.generation
	}
	if syncs {
		source.peerOutdated, source.diverged = true, true
		target.disk, target.diverged, target.generation = drbd.Inconsistent, false, partial
		source.syncLeft, target.syncLeft = r.host.pair.syncTime, r.host.pair.syncTime
	}
	return true
}

// detach takes the resource down, in order or by a power cut.
func (r *replica) detach() {
	r.kernel = kernel{}
	r.dropDisk()
}

// device returns what drbdsetup shows.
func (r *replica) device() drbd.Device {
	role := map[bool]string{true: "Primary", false: "Secondary"}
	peer := drbd.Peer{Connection: "Connecting", Role: "Unknown", Disk: drbd.Unknown, Replication: "Off"}
	switch {
	case r.connected:
		peer = drbd.Peer{Connection: "Connected", Role: role[r.peerPrimary], Disk: r.peerDisk, Replication: "Established"}
	case r.standAlone:
		peer.Connection = "StandAlone"
	}
	switch {
	case r.diskless:
	case r.connected && r.disk == drbd.Inconsistent && r.peerDisk == drbd.UpToDate:
		peer.Replication = "SyncTarget"
	case r.connected && r.peerDisk == drbd.Inconsistent:
		peer.Replication = "SyncSource"
	case !r.connected && r.peerOutdated:
		peer.Disk = drbd.Outdated
	}
	peer.OutOfSync = max(0, r.syncLeft.Milliseconds()) // one MiB per second
	return drbd.Device{Path: r.path(), Resource: r.name, Role: role[r.primary], Disk: r.state(), Suspended: r.suspended, Size: 1 << 30, Peers: []drbd.Peer{peer},
		Mark: r.host.marks[r.name]}
}
