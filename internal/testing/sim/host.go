package sim

import (
	"math/rand/v2"
	"strings"
	"time"

	"fangnetz/internal/admin/simhost"
	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/core/local"
	"fangnetz/internal/core/replica"
	"fangnetz/internal/model/cluster"
)

// host is a node: its power, its corosync, its disk, its hypervisor and what
// runs there. It is the actual state, not what any node believes.
type host struct {
	stoppedManager stoppedManager
	blocksStarts   bool // libvirtd answers no start

	*simhost.Host
	s   *Sim
	rng *rand.Rand

	diskReplaced bool   // its system disk has been wiped or restored
	reusedEpoch  uint64 // the epoch that it had stored when a quorum formed without it, and without a higher epoch

	powered  bool
	offAt    int64 // when it last lost power
	crashed  bool  // it runs nothing, but its BMC says "on"
	shutdown bool  // it goes down when its cmand has ended
	corosync bool
	listed   settings        // that corosync knows: nodes and votes
	group    int             // hosts of one number reach each other
	parted   cluster.NodeIDs // except these, though others reach both
	ring     *ring
	ringSeq  uint64   // of its latest ring; corosync keeps it on the disk
	pending  []*entry // ordered, on the way to this host
	unsent   [][]byte // not ordered yet
	ordering bool     // is scheduled

	disk    disk
	backup  *backup
	release replica.Versions // of its cmand; zero: this one
	slow    int64            // what a write to it takes, ms
	skew    time.Duration    // what its clock is ahead
	proc    *process

	agent map[string]simhost.Outcome // how fencing this host goes by a device, or by any (""), see agents

	outages map[string]outage // by VM

	gone          bool     // for good
	expected      int      // votes that corosync has learned to expect
	registered    bool     // with its storage
	disarmed      bool     // by maintenance mode, since its boot
	leftIsolated  bool     // see process.leavesIsolated
	leftUnheard   bool     // see process.leavesUnheard
	unwitnessed   bool     // all hosts had given up the hung witness when disarmed last changed
	switchedAt    int64    // when disarmed last changed
	unfenced      bool     // since its boot, as it remembers
	deceived      bool     // an agent said so, and it is not
	cut           bool     // from its storage: what runs here cannot write
	cutBy         *process // that has reported it; nil: none
	cutAt         int64
	cutKnown      int64     // until then its own cmand did not know it
	lied          *host     // an agent run there said that this host is cut off, and it is not; since its boot
	liedAt        int64     // when
	apart         bool      // and it has been out of that one's ring since
	lieHidden     bool      // and a witness has not shown its heartbeats all the time since
	dog           bool      // has a watchdog
	hung          bool      // without that device: the process that would end its machines hangs
	stuckUntil    int64     // its machines cannot be killed
	kept          time.Time // the latest local.Keep in this boot
	portDownUntil int64     // see rebootSwitch
	aloneSince    int64     // without a quorum of its corosync's
	hangs         int64     // until then its corosync and its cmand get no processor

	activeFile    string // the cluster.conf that its cmand has activated last
	powerHiddenAt int64  // see notePowerHidden
	withoutCmand  bool   // it has booted, and cmand has not started since
	memberInBoot  int    // the latest of its Boots in which it was in a quorum
	concealedAt   int64  // see noteConcealed
	heldBackAt    int64  // when its cmand last could not send its events

	proof         proof
	lieDoubted    bool   // the cluster had to doubt each success since lied was set
	noDeadlineAt  int64  // see noteDeadline
	diskChangedAt int64  // when its system disk was last installed or restored
	turnedAway    string // the installation whose cmand has ended with local.ErrReplaced

	witness  witnessUser
	watchdog *watchdogProcess // nil if none runs

	absence
	patching
	toolUser
}

// disk is what outlives a power cut.
type disk struct {
	conf, staged string
	installation string
	record       daemon.StoredClaim
	intent       local.SavedIntent
	vmRecords    map[string]map[string][]byte
}

// boot switches a host on.
func (h *host) boot() {
	if !h.powered && !h.gone {
		h.powered, h.crashed, h.aloneSince = true, false, h.s.now
		h.Boots++
		h.s.trace(h.ID, "boots")
		h.spawn()
	}
}

// hasLeft reports whether the host's cmand has left in order.
func (h *host) hasLeft() bool { return h.proc == nil && h.disk.record.Clean }

// unguarded reports whether the host's cmand has stopped the watchdog process when it left.
func (h *host) unguarded() bool { return h.hasLeft() && h.watchdog == nil }

func isVM(service string) bool { return strings.HasPrefix(service, "vm:") }

// on brings a host up, or its cmand.
func (h *host) on() {
	if h.gone {
		return
	}
	if h.powered {
		h.spawn()
		return
	}
	h.s.after(between(h.rng, 0, 3000), h.boot)
}

// off cuts a host's power.
func (h *host) off() {
	if !h.powered {
		return
	}
	h.s.trace(h.ID, "loses power")
	h.offAt = h.s.now
	for _, name := range h.Names() {
		h.s.checkDestroyed(h, name, "its node loses power")
		h.s.noteRunEnded(location{name, h.ID})
	}
	h.powered, h.shutdown, h.stuckUntil, h.hangs = false, false, 0, 0
	h.disarmed, h.watchdog, h.witness.leases = false, nil, leases{boot: h.Boots}
	h.registered, h.unfenced, h.deceived, h.cut, h.cutBy, h.lied, h.apart = false, false, false, false, nil, nil, false
	h.kept, h.withoutCmand = time.Time{}, false
	h.PowerOff()
	h.toolUser = toolUser{}
	h.bootAfterReboot()
	if h.ring != nil {
		h.ring.torn = true
	}
	if h.proc != nil {
		h.proc.die(cluster.NodeDown)
	}
	h.leaveRing()
}

// leaveRing ends corosync.
func (h *host) leaveRing() {
	if h.ring != nil {
		h.ring.torn = true
	}
	h.corosync, h.ring, h.pending, h.unsent, h.expected = false, nil, nil, nil, 0
	h.apart, h.standIn = h.lied != nil, nil
	h.s.topology()
}

// kill ends cmand as SIGKILL does.
func (h *host) kill() {
	if h.proc != nil {
		h.s.trace(h.ID, "cmand is killed")
		h.proc.die(cluster.ProcessDied)
	}
	if h.rebooting { // systemd continues with the shutdown
		h.off()
	}
}

// wipe takes from a host that is off what it remembers; cluster.conf comes
// from an old backup.
func (h *host) wipe(conf string) {
	recorded := h.s.recordedWrites()
	h.disk.conf, h.disk.staged, h.disk.record = conf, "", daemon.StoredClaim{}
	h.disk.intent, h.disk.installation, h.diskChangedAt = local.SavedIntent{}, "", h.s.now
	clear(h.disk.vmRecords)
	h.diskReplaced = true
	h.witness.paired = ""
	h.s.forgetOverwritten()
	h.s.forgetImages(recorded)
}

// newWorld is what runs on the hosts, with all that it tells the checks.
func (s *Sim) newWorld() *simhost.World {
	w := simhost.NewWorld()
	w.Now = func() int64 { return s.now }
	w.Reaches = func(from, to *simhost.Host) bool {
		h, o := s.host(from.ID), s.host(to.ID)
		return o.powered && o.group == h.group && !h.parted.Has(o.ID)
	}
	w.Attended = func(h *simhost.Host) bool { return s.host(h.ID).proc != nil }
	w.Settles = func(h *simhost.Host, name string) { s.host(h.ID).settleLeftover(name) }
	w.Begins = func(h *simhost.Host, name string, r *simhost.Run) {
		s.trace(h.ID, "machine %s runs", vmOf(name))
		s.checkSwitchover(h, name, r)
		s.followFork(location{name, h.ID})
		s.checkImageAtStart(s.host(h.ID), name, r)
		s.checkWitnessed(s.host(h.ID), name, r)
		s.checkRecordAtStart(s.host(h.ID), name, r)
		s.lastRan[name] = s.host(h.ID)
		s.vmStarted(s.host(h.ID), name, r)
	}
	w.Ends = func(h *simhost.Host, name string) { s.trace(h.ID, "machine %s ends", vmOf(name)) }
	return w
}

// vanish ends a machine by itself; mostly libvirt sends an event.
func (h *host) vanish(name, reason string) {
	if h.Runs[name] == nil {
		return
	}
	m := h.End(name, reason)
	if p := h.proc; p != nil && h.rng.IntN(4) > 0 {
		p.changed(m)
	}
}
