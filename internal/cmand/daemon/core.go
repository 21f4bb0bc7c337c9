package daemon

import (
	"errors"
	"log/slog"
	"maps"
	"slices"
	"time"

	"fangnetz/internal/core/replica"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// Core is the daemon's deterministic event handler, without goroutines, clock,
// files and sockets. Each call tells it of an event and of the time, and returns
// the effects that are to be carried out, in their order. It is not safe for
// concurrent use.
type Core struct {
	local   cluster.NodeID
	self    Self
	replica *replica.Replica
	now     time.Time // of the call that is handled
	effects []Effect  // that it returns
	born    time.Time // when this daemon began
	ended   bool      // Exit was the last effect

	persisting int      // Persists that have not ended
	deferred   []Effect // until they have, see defers

	intent intentStore

	health, healthSent cluster.NodeHealth // the monitor's latest report, and the latest one sent
	healthSentAt       time.Time

	lastID  uint64                     // of requests
	pending map[string]*pendingRequest // by id, until it is answered

	leaving  bool      // told to end in good order
	host     bool      // because the host is shut down
	leaveBy  time.Time // the latest end; zero: not leaving
	left     int       // services that were here when that was set
	released bool      // the manager has confirmed the departure
	overdue  bool      // this node is empty, and has waited long enough for the others

	deviceLostAt time.Time // since then the quorum device has not voted; zero: it votes, or there is none

	stoppingStorage bool // released, and waiting for shared storage to stop

	heartbeatAt, checkAt, auditAt time.Time
	probeAt                       time.Time // zero: no probe is to be repeated
	viewChangeAt                  time.Time // when the view change of viewChangeKey times out; zero: there is none
	viewChangeKey                 string
	rewriteAt                     time.Time // of cluster.conf; zero: it is the one in force
	lookAt                        time.Time // without quorum: the next look for what could not be stopped; zero: none
	diskEpochAt                   time.Time // the quorum disk is not read again before
	timers                        []timer

	stall     stall
	isolation isolation
	lostAt    time.Time // of the quorum; zero: there is one
	hadQuorum bool      // since this daemon began
	expected  int       // votes, as in the latest ConfigActivated

	absentSinceFence bool // out of contact since the latest Fence of any member, see watchAbsence

	work    map[string][]*Task     // by what they touch: the first is under way, the others wait for it
	fencing map[rgmanager.Op]*Task // under way
	probing *Task                  // the latest probe: under way or waiting
	looking map[string]*Task       // looks under way, by machine; "": at all
	checks  checks
	records vmRecords
	codec   *replica.Codec
	parsed  struct { // the configuration, as long as there is no manager
		text string
		conf *conf.Config
	}
}

// timer is an rgmanager.Wait whose time is counted here.
type timer struct {
	at    time.Time
	id    rgmanager.Op
	quiet bool
}

// Self is what a daemon knows of its node and of its own life.
type Self struct {
	Node     cluster.NodeID
	Boot     string                        // differs each time cmand starts
	Host     string                        // differs each time the host is booted
	Unfenced bool                          // since the host was booted
	Intent   SavedIntent                   // as read from disk
	Disarmed bool                          // by maintenance mode, since the host was booted
	Unclean  bool                          // this host went down without cmand having left
	Epochs   rgmanager.Epochs              // that were remembered
	Expected int                           // votes, by cman_tool expected, since the host was booted; 0: as cluster.conf says
	InForce  bool                          // its cluster.conf was in force in that quorum
	Clock    func(now time.Time) time.Time // what this node's clock shows, where that is not now; for simulations
	Versions replica.Versions              // of the protocol that another release speaks, for tests; zero: replica.Spoken
	Watchdog time.Duration                 // after which an armed watchdog resets this host when it is not fed; 0: there is none

	// AlignHeartbeats: see Core.nextHeartbeat. Simulations leave it unset, to cover all phases of the nodes.
	AlignHeartbeats bool

	Storage *cluster.Storage // the latest report of the storage supervisor; nil: there is no supervisor

	Records     map[string]cluster.RecordVersion // the VM records on this node's disk, by service
	RecordKey   []byte                           // the public key for which other nodes encrypt VM records
	Definitions []string                         // services with a definition that release 0.1 or 0.2 stored
	Leftovers   []string                         // services whose outdated state is still in this node's libvirt
}

// replica is what the replica needs of it.
func (s Self) replica() replica.Self {
	return replica.Self{Member: rgmanager.Member{Node: s.Node, Host: s.Host, Unfenced: s.Unfenced, Watchdog: s.Watchdog.Milliseconds()}, Boot: s.Boot,
		Unclean: s.Unclean, Epochs: s.Epochs, Expected: s.Expected, InForce: s.InForce, Versions: s.Versions,
		Intent: s.Intent.Intent, Warm: s.Intent.Host == s.Host}
}

// NewCore returns the core of a daemon that starts from the text of
// cluster.conf. Codec may be nil.
func NewCore(self Self, config string, codec *replica.Codec, now time.Time) *Core {
	c := &Core{
		local: self.Node, self: self, now: now, born: now, codec: codec,
		replica: replica.New(self.replica(), config, codec), pending: map[string]*pendingRequest{},
		work: map[string][]*Task{}, fencing: map[rgmanager.Op]*Task{}, looking: map[string]*Task{}, checks: newChecks(),
	}
	c.records = vmRecords{stored: map[string]cluster.RecordVersion{}, watched: map[string]*watchedVM{}}
	maps.Copy(c.records.stored, self.Records)
	c.expected = self.Expected
	c.heartbeatAt, c.auditAt = now.Add(replica.HeartbeatInterval), now.Add(auditTime)
	c.checkAt = now.Add(c.Conf().StatusPollInterval)
	return c
}

// Conf is the configuration in force.
func (c *Core) Conf() *conf.Config {
	if m := c.replica.Manager(); m != nil {
		return m.Conf()
	}
	if c.parsed.conf == nil || c.parsed.text != c.replica.Config() {
		c.parsed.text, c.parsed.conf = c.replica.Config(), c.codec.Conf(c.replica.Config())
		if c.parsed.conf == nil {
			c.parsed.conf = &conf.Config{StatusPollInterval: time.Minute}
		}
	}
	return c.parsed.conf
}

// Text is the cluster.conf in force.
func (c *Core) Text() string { return c.replica.Config() }

// Manager is the replica's manager; nil before there is one. The caller may
// only ask it.
func (c *Core) Manager() *rgmanager.Manager { return c.replica.Manager() }

// InStep reports whether the manager is up to date with what was delivered.
func (c *Core) InStep() bool { return c.replica.InStep() }

// Applied counts the events that the manager has seen.
func (c *Core) Applied() uint64 { return c.replica.Applied() }

func (c *Core) begin(now time.Time) { c.now, c.effects = now, nil }

func (c *Core) end() []Effect {
	effects := c.effects
	c.effects = nil
	return effects
}

// emit adds an effect to those that are returned, or defers it (Persist).
func (c *Core) emit(e Effect) {
	switch {
	case c.ended:
	case c.defers(e):
		c.deferred = append(c.deferred, e)
	default:
		c.effects = append(c.effects, e)
	}
}

// finish ends the daemon.
func (c *Core) finish(err error) {
	c.emit(Exit{err})
	c.ended = true
}

func (c *Core) log(level slog.Level, text string, args ...any) { c.emit(Log{level, text, args}) }

// stamp is what this node's clock says.
func (c *Core) stamp() rgmanager.Time {
	if c.self.Clock != nil {
		return c.self.Clock(c.now).UnixMilli()
	}
	return c.now.UnixMilli()
}

// Deliver takes the channel's next delivery.
func (c *Core) Deliver(now time.Time, d cluster.Delivery) []Effect {
	c.begin(now)
	c.watchAbsence()
	if d.Message != nil {
		if d.Message.From == c.local {
			c.isolation.stopping = false
		}
		if d.Message.From == c.local && len(c.pending) > 0 {
			c.markOrdered(d.Message.Data)
		}
	} else {
		c.watchQuorum(*d.View)
	}
	c.applyOutput(c.replica.Deliver(now, d))
	if m := c.replica.Manager(); m != nil && m.ExpectedByHand > 0 && !c.lostAt.IsZero() {
		c.watchQuorum(c.replica.View())
	}
	return c.end()
}

// watchQuorum notes since when there is none.
func (c *Core) watchQuorum(v cluster.View) {
	m := c.replica.Manager()
	switch {
	case v.Quorate && (m != nil && m.ExpectedByHand > 0 || c.Conf().QuorumCounts(v.Online)):
		c.lostAt, c.hadQuorum = time.Time{}, true
	case c.lostAt.IsZero():
		c.lostAt = c.now
		c.lookAgain() // for what the manager has not told to stop
	}
}

// Leave asks to end in good order: this node's services are stopped, so that
// others start them. When its host is shut down it is the configuration that
// says what becomes of them.
func (c *Core) Leave(now time.Time, host bool) []Effect {
	c.begin(now)
	c.leaving, c.host = true, host
	if c.replica.Manager() == nil && len(c.replica.View().Members) == 0 {
		c.finish(ErrLeft)
		return c.end()
	}
	c.log(slog.LevelInfo, "Shutting down")
	if c.replica.Manager() == nil { // the others may count this node already: loaded tells them
		c.patience()
		return c.end()
	}
	c.multicast(rgmanager.Leaving{Node: c.local, At: c.stamp(), Host: host})
	c.patience()
	return c.end()
}

// Next is when Tick is to be called, unless something happens before.
func (c *Core) Next() time.Time {
	next := c.heartbeatAt
	for _, at := range []time.Time{c.checkAt, c.auditAt, c.viewChangeAt, c.probeAt, c.rewriteAt, c.lookAt, c.isolationDeadline(), c.leaveBy} {
		if !at.IsZero() && at.Before(next) {
			next = at
		}
	}
	for _, w := range c.timers {
		if w.at.Before(next) {
			next = w.at
		}
	}
	return next
}

// Tick does what is due.
func (c *Core) Tick(now time.Time) []Effect {
	c.begin(now)
	due := func(at *time.Time) bool {
		if at.IsZero() || now.Before(*at) {
			return false
		}
		*at = time.Time{}
		return true
	}
	c.stopIfIsolated()
	if due(&c.viewChangeAt) {
		c.viewChangeAt = now.Add(replica.ViewChangeTimeout)
		c.applyOutput(c.replica.Timeout(c.viewChangeKey))
	}
	for _, w := range slices.Clone(c.timers) {
		if !now.Before(w.at) {
			c.multicast(rgmanager.Elapsed{Wait: w.id, At: c.stamp(), Quiet: w.quiet})
		}
	}
	c.timers = slices.DeleteFunc(c.timers, func(w timer) bool { return !now.Before(w.at) })
	if due(&c.probeAt) && c.probing != nil {
		c.probing.begun = false
		c.probe()
	}
	if due(&c.rewriteAt) {
		c.queue(c.task(rgmanager.Activate{On: c.local, Text: c.replica.Config(), Version: c.Conf().Version}, configKey))
	}
	if due(&c.lookAt) && !c.lostAt.IsZero() {
		c.look("")
	}
	if due(&c.leaveBy) {
		c.leaveTimedOut()
	}
	if due(&c.heartbeatAt) {
		if !c.hears(now) { // another member fences them by now: an agent that ends later would hit a node that was let in again
			c.cancelFencing() // Ended says that it has failed
		}
		c.heartbeat()
		c.syncIntent()
		c.syncStorage()
		c.syncHealth()
		c.syncDevice()
		c.confirmStops()
		c.heartbeatAt = c.nextHeartbeat()
	}
	if due(&c.checkAt) {
		c.look("")
		c.gather()
		c.requestMissingRecords()
		c.checkAt = now.Add(c.Conf().StatusPollInterval)
	}
	if due(&c.auditAt) {
		c.applyOutput(c.replica.Audit())
		c.auditAt = now.Add(auditTime)
	}
	return c.end()
}

// ErrLeft says that the daemon ended in good order.
var ErrLeft = errors.New("left the cluster")
