package main

import (
	"cmp"
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/alarm"
	"fangnetz/internal/model/hardstop"
	"fangnetz/internal/sys/wait"
)

const (
	roundInterval = 3 * time.Second
	// claimPatience is how long messages wait while cmand answers no claim. They are then sent without one.
	claimPatience = time.Minute
	// sightSpread is how much later than another a member can see an alarm. It is shorter than alarm.IncidentDelay, which
	// separates two messages that raise one alarm.
	sightSpread = pollInterval + 5*time.Second
	// drainedDelay is the least delay for the absence of a drained node.
	drainedDelay = 12 * time.Hour
)

// courier delivers the messages. Only courier.observe may be called concurrently.
type courier struct {
	*daemon
	cmand wire.Notifier
	clock func() time.Time
	run   func(ctx context.Context, s script, ev event) error

	outbox
	saved        []byte            // the text of the file
	saveFails    bool              // that has been logged
	batches      map[string]*batch // by script
	refusedSince time.Time         // when cmand began to answer no claims; zero if it answers

	mu     sync.Mutex
	facts  alarm.Facts
	alarms alarm.Tracker
}

func (d *daemon) newCourier(cmand wire.Notifier) *courier {
	c := &courier{daemon: d, cmand: cmand, clock: time.Now, run: d.runScript, batches: map[string]*batch{}, alarms: alarm.Tracker{}}
	var err error
	if c.outbox, err = readOutbox(d.outboxFile); err != nil {
		d.log.Warn("cannot read the pending messages; open alarms are sent again", "file", d.outboxFile, "err", err)
	}
	for _, a := range c.Open {
		c.alarms.Resume(alarm.Alarm{Kind: alarm.Kind{Code: a.Code, Severity: a.Severity}, Subject: a.Subject, Text: a.Text, Node: a.Node, Service: a.Service,
			Affects: a.Affects})
	}
	return c
}

// observe takes new facts. It does not block.
func (c *courier) observe(f alarm.Facts, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.facts = f
	c.alarms.Observe(f, now)
}

func (c *courier) serve(ctx context.Context) {
	for wait.Sleep(ctx, roundInterval) == nil {
		c.round(ctx)
	}
}

// round sends whatever is due.
func (c *courier) round(ctx context.Context) {
	scripts := c.recipients()
	facts := c.queueAlarms(scripts)
	c.save()
	defer c.save()
	if len(scripts) == 0 {
		return
	}
	c.confirm(ctx)
	stops, err := c.cmand.HardStops(ctx)
	if err == nil { // otherwise cmand_down follows
		for _, s := range scripts {
			c.sendHardStops(ctx, s, stops, facts)
		}
	}
	held := map[[2]string]bool{} // by script and alarm; an end must not overtake its beginning
	c.Queue = slices.DeleteFunc(c.Queue, func(l *letter) bool {
		key := [2]string{l.Script, l.Alarm}
		i := slices.IndexFunc(scripts, func(s script) bool { return s.name == l.Script })
		if c.clock().Sub(l.Due) > hardstop.Recent {
			c.log.Warn("dropped a message that could not be delivered for three days", "script", l.Script, "text", l.Text)
			return true
		}
		waits := held[key] || i < 0 // the script may be missing only while it is replaced
		held[key] = waits || !l.toldWith(stops) && !c.sendLetter(ctx, scripts[i], l)
		return !held[key]
	})
}

func (c *courier) save() {
	var err error
	if c.saved, err = c.write(c.outboxFile, c.saved); err != nil && !c.saveFails {
		c.log.Warn("cannot save the pending messages; a restart may repeat or lose some", "err", err)
	}
	c.saveFails = err != nil
}

// queueAlarms queues the changes of alarms whose delay has passed, and returns the current facts.
func (c *courier) queueAlarms(scripts []script) alarm.Facts {
	c.mu.Lock()
	defer c.mu.Unlock()
	st, now := c.facts.Status, c.clock()
	c.Cluster = cmp.Or(st.Cluster.Name, c.Cluster)
	delay := func(change alarm.Change) time.Duration {
		for _, m := range st.Members {
			away := m.Drained && !m.Manager && !st.AwaitsFencing(m.ID)
			if away && m.Name == change.Node && !change.Ended && change.Severity < alarm.Critical {
				return drainedDelay
			}
		}
		return change.Wait()
	}
	for _, change := range append(c.alarms.DueAfter(now, delay), c.alarms.Grown(now, delay)...) {
		ev := alarmEvent(change, st)
		ev.environment["TIME"] = change.Since.Format(timeLayout)
		for _, s := range scripts {
			if s.takesMessages {
				c.Queue = append(c.Queue, &letter{Script: s.name, Alarm: change.Key(), Local: change.Local(), Since: change.Since, Due: now,
					Text: ev.text, Quorum: ev.quorum, Variables: ev.environment})
			}
		}
	}
	c.Open = nil
	for _, a := range c.alarms.Reported() {
		c.Open = append(c.Open, openAlarm{a.Code, a.Subject, a.Severity, a.Text, a.Node, a.Service, a.Affects})
	}
	return c.facts
}

// toldWith reports whether the letter says that a node is offline, which the account of its fencing says too.
func (l *letter) toldWith(stops []hardstop.Stop) bool {
	return l.Variables["ALARM"] == "raised" && slices.ContainsFunc(stops, func(s hardstop.Stop) bool {
		duringDelay := s.FencedAt >= l.Since.Add(-sightSpread).UnixMilli() && s.FencedAt <= l.Due.UnixMilli()
		return l.Alarm == alarm.Key(alarm.NodeOffline, s.NodeName) && duringDelay && s.NeedsMessage()
	})
}

// sendLetter reports whether this member or another has delivered a letter.
func (c *courier) sendLetter(ctx context.Context, s script, l *letter) bool {
	if c.clock().Before(l.NotBefore) {
		return false
	}
	step := wire.Delivery{Script: s.name, Subject: l.Variables["ALARM"] + " " + l.Alarm, At: min(l.Since.UnixMilli(), l.Due.Add(-sightSpread).UnixMilli())}
	if !l.Local {
		if verdict := c.claim(ctx, step); verdict != wire.VerdictSend {
			return verdict == wire.VerdictSent
		}
	}
	sent := c.attempt(ctx, s, event{kind: "alarm", text: l.Text, quorum: l.Quorum, environment: maps.Clone(l.Variables)}, &l.retry)
	if step.Step, step.At = wire.StepFailed, l.Due.UnixMilli(); sent {
		step.Step = wire.StepSent
	}
	if !l.Local {
		c.cmand.Deliver(ctx, step) // after an error, another member may send a duplicate
	}
	return sent
}

// sendHardStops sends one message about all stops that a script has not reported on any member, if it is due.
func (c *courier) sendHardStops(ctx context.Context, s script, stops []hardstop.Stop, f alarm.Facts) {
	b := cmp.Or(c.batches[s.name], &batch{})
	c.batches[s.name] = b
	step := wire.Delivery{Script: s.name, Subject: "hard stops"}
	if untold, told := c.divide(s, stops); !b.due(untold, told, f, c.clock()) || c.claim(ctx, step) != wire.VerdictSend {
		return
	}
	stops, _ = c.cmand.HardStops(ctx) // the previous holder of the claim may have sent them; an error gives none
	untold, _ := c.divide(s, stops)
	if len(untold) == 0 || !c.attempt(ctx, s, hardStopEvent(untold, f.Status), &b.retry) {
		step.Step = wire.StepFailed
		c.cmand.Deliver(ctx, step) // the claim also ends by itself
		return
	}
	step.Step, step.Stops, *b = wire.StepSent, untold, batch{}
	c.Unconfirmed = append(c.Unconfirmed, step)
	c.confirm(ctx)
}

// divide sorts the stops that need a message by whether a script has reported them.
func (c *courier) divide(s script, stops []hardstop.Stop) (untold, told []hardstop.Stop) {
	for _, stop := range stops {
		sentHere := func(d wire.Delivery) bool { return d.Script == s.name && slices.ContainsFunc(d.Stops, stop.SameRun) }
		switch {
		case !stop.NeedsMessage():
		case slices.Contains(stop.Told, s.name) || slices.ContainsFunc(c.Unconfirmed, sentHere):
			told = append(told, stop)
		default:
			untold = append(untold, stop)
		}
	}
	return untold, told
}

// confirm tells cmand of the hard stops that were reported.
func (c *courier) confirm(ctx context.Context) {
	c.Unconfirmed = slices.DeleteFunc(c.Unconfirmed, func(d wire.Delivery) bool {
		_, err := c.cmand.Deliver(ctx, d)
		return err == nil
	})
}

// claim asks whether this member sends a message. A duplicate is better than a lost message, so it does if cmand
// cannot tell.
func (c *courier) claim(ctx context.Context, step wire.Delivery) wire.Verdict {
	step.Step = wire.StepClaim
	answer, err := c.cmand.Deliver(ctx, step)
	if err == nil {
		c.refusedSince = time.Time{}
		return answer.Verdict
	}
	if c.refusedSince.IsZero() {
		c.refusedSince = c.clock()
	}
	if c.clock().Sub(c.refusedSince) < claimPatience {
		return wire.VerdictWait
	}
	return wire.VerdictSend
}

// attempt runs a script, and reports whether the message is done with. Only a script that takes messages is repeated,
// because the exit status of others has never had a meaning.
func (c *courier) attempt(ctx context.Context, s script, ev event, r *retry) bool {
	if ctx.Err() != nil {
		return false
	}
	ev.environment["CLUSTER"] = c.Cluster
	ev.environment["HOST"], _ = os.Hostname() // it is only displayed
	err := c.run(ctx, s, ev)
	if err == nil {
		return true
	}
	r.failed(c.clock())
	c.log.Warn("a script has failed", "script", filepath.Join(c.dirs.alert, s.name), "err", err, "repeated", s.takesMessages)
	return !s.takesMessages
}
