package local

import (
	"maps"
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

func (c *Core) log(level Level, text string, args ...any) { c.emit(Log{level, text, args}) }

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
