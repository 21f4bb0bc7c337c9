package corosync

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"strings"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/proc"
	"fangnetz/internal/sys/wait"
)

const (
	// resolveInterval is the default interval between lookups of names that did not resolve.
	resolveInterval = 10 * time.Second
	// applyTime is the timeout for one attempt to apply a configuration to corosync.
	applyTime = 40 * time.Second
	// toolTime is the timeout for corosync-cfgtool, which would otherwise wait for corosync forever.
	toolTime = 30 * time.Second
	// takeOverTime is the timeout for reloading an already running corosync. That reload happens before
	// this node rejoins cmand's corosync process group (CPG).
	takeOverTime = 5 * time.Second
)

func (o Options) note(text string) {
	if o.Note != nil {
		o.Note(text)
	}
}

// locate resolves the addresses of all nodes. `trouble` is a message for the administrator that describes any
// failed lookup or MTU conflict and its consequence.
func (c *Corosync) locate(ctx context.Context, s RingConfig) (at Addresses, failed map[string]error, trouble string) {
	at, failed = locate(ctx, c.resolve, s.names(), c.addresses(), len(s.Nodes) == 1)
	var reported []string
	if mtu, conflict := s.linkMTU(at); conflict != "" {
		reported = append(reported, fmt.Sprintf("%s (using %d)", conflict, mtu))
	}
	for _, n := range s.Nodes {
		for link, name := range n.Addresses {
			switch a, ok := at[name]; {
			case failed[name] == nil:
			case ok:
				reported = append(reported, fmt.Sprintf("%v: using its last known address %v", failed[name], a))
			case link == 0:
				reported = append(reported, fmt.Sprintf("%v: node %s is omitted from the corosync configuration until its name resolves", failed[name], n.Name))
			default:
				reported = append(reported, fmt.Sprintf("%v: the second link is disabled until the name resolves", failed[name]))
			}
		}
	}
	c.mu.Lock()
	c.failed, c.known = failed, maps.Clone(at)
	c.mu.Unlock()
	return at, failed, strings.Join(reported, "; ")
}

// addresses returns the last known address of each name.
func (c *Corosync) addresses() Addresses {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.known)
}

// report passes a problem to Options.Note, unless it was the last one reported. An empty text means that
// the previous problem has been resolved.
func (c *Corosync) report(text string) {
	c.mu.Lock()
	before := c.reported
	c.reported = text
	c.mu.Unlock()
	switch {
	case text == before:
	case text == "":
		c.opts.note("the corosync configuration matches cluster.conf again, and all node names resolve")
	default:
		c.opts.note(text)
	}
}

// recordApplied records the configuration and addresses that corosync was given. A restarted cmand uses those
// addresses (saved in RunDir). After a reboot, cmand uses the most recently resolved addresses instead (saved
// in StateDir).
func (c *Corosync) recordApplied(s RingConfig, at Addresses) {
	c.mu.Lock()
	c.applied, c.at = s, at
	latest, given := c.known, maps.Clone(c.known)
	c.mu.Unlock()
	maps.Copy(given, at)
	if err := errors.Join(given.keep(c.opts.RunDir), latest.keep(c.opts.StateDir)); err != nil {
		c.opts.note("cannot save the node addresses: " + err.Error())
	}
}

// Reload applies new settings to corosync, such as nodes, votes and timeouts. It does nothing if they are
// already active. A reload on one node makes all nodes reread their files, so every node must have its new
// file before the last one reloads. [Corosync.NeedsRestart] lists the settings that need a restart.
//
// A node whose name does not resolve keeps its previous address. A new node is added once its name
// resolves. After an error, the reload is retried periodically until it succeeds or other settings replace
// these.
func (c *Corosync) Reload(ctx context.Context, s RingConfig) error {
	if s.Local != c.Local() || s.Name != c.opts.Ring.Name {
		return fmt.Errorf("cannot reload corosync: it is node %d of cluster %q and cannot become node %d of cluster %q",
			c.Local(), c.opts.Ring.Name, s.Local, s.Name)
	}
	ctx, cancel := context.WithTimeout(ctx, applyTime)
	defer cancel()
	c.mu.Lock()
	c.wanted = s
	c.mu.Unlock()
	err := c.apply(ctx, true)
	if err != nil {
		c.mu.Lock()
		c.reported = err.Error() // the caller reports this error, so retryReloads must not repeat it
		c.mu.Unlock()
	}
	c.notify()
	return err
}

// apply applies c.wanted to corosync. If recount is set, it also resets votequorum's vote counts to the
// configured values.
func (c *Corosync) apply(ctx context.Context, recount bool) (err error) {
	select {
	case c.reloadLock <- struct{}{}:
		defer func() { <-c.reloadLock }()
	case <-ctx.Done():
		return fmt.Errorf("cannot reload corosync: another reload is in progress: %w", context.Cause(ctx))
	}
	c.mu.Lock()
	s, before := c.wanted, maps.Clone(c.at)
	c.mu.Unlock()
	if err := s.check(); err != nil {
		return err
	}
	at, failed, trouble := c.locate(ctx, s)
	if err := c.checkNoneDropped(s, at, failed); err != nil {
		return err
	}
	defer func() {
		c.mu.Lock()
		c.outdated = err != nil
		c.mu.Unlock()
	}()
	for _, n := range s.Nodes {
		for _, name := range n.Addresses {
			// corosync cannot change the address of an existing link, so keep the old address.
			if was := before[name]; was.IsValid() && at[name].IsValid() && was != at[name] {
				trouble = strings.TrimPrefix(trouble+fmt.Sprintf("; node address %q now resolves to %v: corosync uses %v until it is restarted", name, at[name], was), "; ")
				at[name] = was
			}
		}
	}
	if err := c.load(ctx, s, at, recount); err != nil {
		return err
	}
	c.report(trouble)
	return nil
}

// load writes corosync.conf for s with the given addresses and reloads corosync if the file has changed.
// If recount is set, it also reloads when votequorum's vote counts differ from s.
func (c *Corosync) load(ctx context.Context, s RingConfig, at Addresses, recount bool) error {
	conf, err := c.conf(s, at, logTo(c.opts.LogFile))
	if err != nil {
		return err
	}
	o := c.opts
	o.Ring = s
	changed, err := o.write(conf)
	if err != nil {
		return err
	}
	if changed || recount && c.votesDiffer(ctx, s) {
		if err := cfgtool(ctx, "-R"); err != nil {
			return fmt.Errorf("cannot reload corosync: %w", err)
		}
		// Failing to remove the pending-reload marker is not fatal: it causes just one extra reload.
		if err := c.clearPending(); err != nil {
			o.note(err.Error())
		}
	}
	c.recordApplied(s, at)
	return c.restoreExpected(ctx, s)
}

// onlyLocal returns those of the given addresses that belong to this node.
func (s RingConfig) onlyLocal(at Addresses) Addresses {
	own := Addresses{}
	for _, name := range s.local().Addresses {
		if a, ok := at[name]; ok {
			own[name] = a
		}
	}
	return own
}

// checkNoneDropped guards a reload while some nodes have no address. It returns an error if a node in
// corosync's current list would be dropped because its address is unknown. It also deletes from `at` the
// nodes that are not in that list yet. A new node must not be added to an incomplete list, because it may
// already be in a membership with the unlisted nodes.
func (c *Corosync) checkNoneDropped(s RingConfig, at Addresses, failed map[string]error) error {
	if len(s.locate(at).nodes) == len(s.Nodes) {
		return nil
	}
	text, err := os.ReadFile(c.opts.conf())
	if err != nil {
		return fmt.Errorf("cannot read the node list of corosync: %v", err)
	}
	for _, n := range s.Nodes {
		name := n.Addresses[0]
		switch listed := strings.Contains(string(text), fmt.Sprintf("\t\tnodeid: %d\n", n.ID)); {
		case !listed:
			delete(at, name)
		case !at[name].IsValid():
			return fmt.Errorf("corosync keeps its current configuration: %v", failed[name])
		}
	}
	return nil
}

// votesDiffer reports whether a reload would change votequorum's vote counts. That is the case if votes
// were changed at run time or were received from another node.
func (c *Corosync) votesDiffer(ctx context.Context, s RingConfig) bool {
	v, err := answer(ctx, c, func() (cluster.Tally, error) { return votes(s.Local, s.Nodes) })
	if err != nil {
		return false
	}
	return s.differs(v)
}

// differs reports whether v differs from the tally that a reload of s would produce.
func (s RingConfig) differs(v cluster.Tally) bool {
	for _, n := range s.Nodes {
		if votes, ok := v.Nodes[n.ID]; ok && votes != n.Votes {
			return true
		}
	}
	expected := s.ExpectedOverride
	if expected == 0 {
		expected = s.ExpectedVotes
	}
	if expected == 0 {
		expected = s.votes() + s.Device.Votes
	}
	return !s.TwoNode && v.Expected != max(expected, v.Total)
}

// cfgtool runs corosync-cfgtool(8) with the given arguments.
func cfgtool(ctx context.Context, args ...string) error {
	ctx, cancel := context.WithTimeout(ctx, toolTime)
	defer cancel()
	run := func() (string, error) {
		cmd, out := exec.Command("corosync-cfgtool", args...), proc.Head(4<<10)
		cmd.Stdout, cmd.Stderr = out, out
		err := proc.Run(ctx, cmd)
		return out.String(), err
	}
	out, err := run()
	// corosync refuses requests while a membership is forming.
	for strings.Contains(out, "CS_ERR_TRY_AGAIN") && wait.Sleep(ctx, 200*time.Millisecond) == nil {
		out, err = run()
	}
	// corosync-cfgtool 3.1.9 prints this error, but exits with status 0.
	if err == nil && strings.Contains(out, "Could not reload configuration") {
		err = errors.New("request refused")
	}
	if err != nil && ctx.Err() != nil {
		err = errors.New("corosync did not respond in time")
	}
	if err != nil {
		return fmt.Errorf("%w: %s", err, strings.TrimSpace(out))
	}
	return nil
}

// notify makes retryReloads recheck the state immediately.
func (c *Corosync) notify() {
	wait.Wake(c.changed)
}

// retryReloads retries failed lookups every ResolveInterval. It retries a failed reload with exponential
// backoff, from ResolveInterval up to one hour.
func (c *Corosync) retryReloads(ctx context.Context) {
	again := time.Duration(0)
	for {
		c.mu.Lock()
		wrong, open := c.outdated, len(c.failed) > 0
		c.mu.Unlock()
		var due <-chan time.Time
		switch {
		case wrong:
			again = min(max(2*again, c.opts.ResolveInterval), time.Hour)
			due = time.After(again)
		case open:
			again = 0
			due = time.After(c.opts.ResolveInterval)
		default:
			again = 0
		}
		select {
		case <-ctx.Done():
			return
		case <-c.ended:
			return
		case <-c.changed:
			again = 0
			continue
		case <-due:
		}
		inner, cancel := context.WithTimeout(ctx, applyTime)
		if err := c.apply(inner, false); err != nil && ctx.Err() == nil {
			c.report(err.Error())
		}
		cancel()
	}
}
