package local

import (
	"maps"
	"slices"
	"time"

	"fangnetz/internal/core/replica"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// Core is the deterministic event handler of one cmand. It uses no goroutines, clock, files or sockets. Each
// input method takes the current time, and returns the effects that the caller must carry out in order. It
// is not safe for concurrent use.
type Core struct {
	local   cluster.NodeID
	self    Self
	replica *replica.Replica
	now     time.Time // time of the current call
	effects []Effect  // effects that the current call will return
	born    time.Time // when this daemon started
	ended   bool      // whether Exit was emitted; no effect may follow it

	persisting int       // number of unfinished Persist tasks, which write cluster.conf and the quorum record
	deferred   []Effect  // effects that must wait; see Core.defers
	unsaved    *Task     // the Persist that has failed and is repeated; nil if there is none
	saveAt     time.Time // when to repeat it
	lag        lag
	contact    contact

	intent intentStore

	health, healthSent cluster.NodeHealth // the health monitor's latest report, and the latest one multicast
	healthSentAt       time.Time

	lastID  uint64                     // number of the latest request
	pending map[string]*pendingRequest // unanswered requests, by ID

	leaving      bool      // this node was asked to leave gracefully
	hostShutdown bool      // this node leaves because the host is shutting down
	leaveBy      time.Time // deadline for leaving; zero if there is none
	left         int       // services on this node plus the cluster's remaining stop work, when leaveBy was set
	evacuating   bool      // whether leaveBy allows for rgmanager.LongestEvacuation
	awaitsReturn bool      // whether it allows for the return of a lost node
	released     bool      // the manager has allowed this node to leave
	disarming    disarming
	overdue      bool // this node runs no services, and its wait for other nodes has timed out

	restart restart

	device       *cluster.QuorumDevice
	deviceLostAt time.Time // when the quorum device stopped voting; zero if it votes or does not exist
	deviceKnown  bool      // SetDevice has been called

	stoppingStorage bool // this node may leave once its shared storage has stopped

	heartbeatAt, checkAt, auditAt time.Time
	probeAt                       time.Time // when to repeat a failed probe; zero if none is pending
	viewChangeAt                  time.Time // when the view change identified by viewChangeKey times out; zero if there is none
	viewChangeKey                 string
	rewriteAt                     time.Time      // when to retry writing cluster.conf; zero if the file is current
	pollAt                        time.Time      // without quorum, when to check for services that still run; zero if not planned
	diskEpochAt                   time.Time      // earliest time for the next read of the quorum disk
	stampBy                       time.Time      // when to give up a read of the stamp that the members can do without; zero if there is none
	storedSerial                  rgmanager.Time // see StoredSerial
	readyAt                       time.Time      // when to probe the booting guests again; zero if there are none
	timers                        []timer

	stall     stall
	isolation isolation
	outage    outage
	victims   map[cluster.NodeID]lostNode
	killed    map[string]rgmanager.Op // the VMs that the watchdog process has killed, with their latest operation
	lostAt    time.Time               // when quorum was lost; zero while this node has quorum
	hadQuorum bool                    // this node has had quorum since the daemon started
	expected  int                     // votes set by cman_tool expected, as last emitted in ConfigActivated; 0 if not set

	absentSinceFence bool // this node has lost contact with the cluster since any member last began fencing; see watchAbsence

	work      map[string][]*Task       // task queues, by Task.key; the first task of each is running
	fencing   map[rgmanager.Op]*Task   // running Fence and PowerOn tasks
	probing   *Task                    // the latest probe, running or waiting
	found     []string                 // the services that the latest probe has found, except VMs that have ended since
	presumed  []string                 // the Starting of the latest probe
	probedOp  rgmanager.Op             // of that probe, unless libvirtd did not respond
	askedAt   time.Time                // when the first probe was ordered that libvirtd has yet to answer
	probedAt  time.Time                // when that probe ended, or when the running one was ordered
	polling   map[string]*Task         // tasks that are checking what runs on this node, by VM name; "" checks all services
	inquiries map[cluster.NodeID]*Task // running Inquire tasks, by the node that they concern
	checks    checks
	records   vmRecords
	busy      busyVMs
	guests    map[string]*guestWatch // by service
	booting   map[rgmanager.GuestReady]bootProbe
	codec     *replica.Codec
	parsed    struct { // caches the parsed configuration while there is no manager
		text string
		conf *conf.Config
	}
}

// NewCore returns the Core of a starting daemon. config is the text of its cluster.conf, and codec may be
// nil.
func NewCore(self Self, config string, codec *replica.Codec, now time.Time) *Core {
	c := &Core{
		local: self.Node, self: self, now: now, born: now, lag: lag{applied: now}, codec: codec,
		replica: replica.New(self.replica(), config, codec), pending: map[string]*pendingRequest{},
		work: map[string][]*Task{}, fencing: map[rgmanager.Op]*Task{}, polling: map[string]*Task{}, checks: newChecks(),
		inquiries: map[cluster.NodeID]*Task{}, guests: map[string]*guestWatch{},
		victims: map[cluster.NodeID]lostNode{}, killed: map[string]rgmanager.Op{},
	}
	c.records = vmRecords{stored: map[string]cluster.RecordVersion{}, watched: map[string]*watchedVM{}}
	maps.Copy(c.records.stored, self.Records)
	c.busy = busyVMs{holds: slices.Clone(self.Holds), moves: map[string]*diskMove{}, probing: map[string]bool{}}
	for service, mv := range self.DiskMoves {
		c.busy.moves[service] = &diskMove{DiskMove: mv, service: service, since: now}
	}
	c.expected = self.Expected
	if self.KeptUntil.After(now) {
		c.keep(self.KeptUntil)
	}
	c.contact = contact{proven: c.moment(), next: c.moment()}
	c.heartbeatAt, c.auditAt = now.Add(replica.HeartbeatInterval), now.Add(auditTime)
	c.checkAt = now.Add(c.Conf().StatusPollInterval)
	return c
}

func (c *Core) begin(now time.Time) { c.now, c.effects = now, nil }

func (c *Core) end() []Effect {
	effects := c.effects
	c.effects = nil
	return effects
}

// emit adds an effect to the result of the current call, unless the effect must wait.
func (c *Core) emit(e Effect) {
	switch {
	case c.ended:
	case c.defers(e):
		c.deferred = append(c.deferred, e)
	default:
		c.effects = append(c.effects, e)
	}
}

// finish emits Exit, and suppresses all later effects.
func (c *Core) finish(err error) {
	c.emit(Exit{err})
	c.ended = true
}

func (c *Core) log(level Level, text string, args ...any) { c.emit(Log{level, text, args}) }

// timestamp returns the time on this node's clock, for use in events.
func (c *Core) timestamp() rgmanager.Time {
	if c.self.Clock != nil {
		return c.self.Clock(c.now).UnixMilli()
	}
	return c.now.UnixMilli()
}

// Deliver processes the next message or view from corosync.
func (c *Core) Deliver(now time.Time, d cluster.Delivery) []Effect {
	c.begin(now)
	c.watchAbsence()
	if d.Message != nil {
		if d.Message.From == c.local {
			c.isolation.stopping = false
			if sent, ok := c.lag.received(d.Message.Data); ok {
				c.contact.heartbeatReturned(sent, now)
				c.renewKeep(sent.monotonic)
			}
		}
		if d.Message.From == c.local && len(c.pending) > 0 {
			c.markOrdered(d.Message.Data)
		}
	} else {
		c.watchQuorum(*d.View)
		c.replica.SetAbsent(c.wasAbsent())
		c.replica.SetStalled(c.Conf().Device().Votes > 0 && now.Sub(c.replica.LastReceived(c.local)) > c.timeouts().Membership)
		c.outage.returned = time.Time{}
	}
	c.applyOutput(c.replica.Deliver(now, d))
	if m := c.replica.Manager(); m != nil && m.ExpectedOverride > 0 && !c.lostAt.IsZero() {
		c.watchQuorum(c.replica.View())
	}
	return c.end()
}
