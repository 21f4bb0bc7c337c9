package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"fangnetz/internal/admin/backup"
	"fangnetz/internal/admin/setup"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/ssh"
)

// departureTime is how long the members may take to notice that a stopped node has left.
const departureTime = 30 * time.Second

// retireNode removes a node from the running cluster. Each step is skipped if it has been done,
// so the command can be repeated after an interruption.
func (c *command) retireNode(ctx context.Context, name string) error {
	l, err := c.openLive(ctx)
	known := false
	if err == nil {
		name, known, err = l.presentOrFormerNode(ctx, name)
	}
	interruptible, release := holdSignals(ctx)
	defer release()
	ctx = context.WithoutCancel(ctx)
	if err == nil && l.config.NodeByName(name) != nil {
		if err = c.removeNode(interruptible, l, *l.config.NodeByName(name)); err == nil {
			c.eraseOrWarn(ctx, l, name)
			c.witnessOrWarn(ctx, l.config, name)
			c.revokeAccess(ctx, l, name)
		}
	} else if err == nil {
		if known {
			c.revokeAccess(ctx, l, name)
		}
		if err = c.eraseNode(ctx, l, name); known && errors.Is(err, fs.ErrNotExist) {
			c.println("%s has already been removed, and has no cluster.conf.", name)
			return nil
		} else if known && err != nil {
			return fmt.Errorf("%s has already been removed, but nothing was erased there: %w", name, err)
		} else if err != nil {
			err = fmt.Errorf("it is not in cluster.conf, and nothing was erased: %w", err)
		}
	}
	if err != nil {
		return fmt.Errorf("cannot remove node %s: %w", name, err)
	}
	c.println("Now revoke the storage access and any other SSH key of %s.", name)
	return nil
}

// eraseOrWarn erases a node that has just been removed. A failure is only a warning, because the node may be down.
func (c *command) eraseOrWarn(ctx context.Context, l *live, name string) {
	now, err := c.openLive(ctx) // the node may have received updates since the command began
	if err == nil {
		err = c.eraseNode(ctx, now, name)
	}
	if err != nil {
		c.warn("%s still has the cluster's key and secrets: %v; repeat this command when the node is up, or erase its disk", name, err)
		if l.config.TwoNode || l.config.WitnessVotes() {
			c.warn("keep %s off the network until then: it could form a cluster alone and fence this one", name)
		}
	}
}

// witnessOrWarn gives the pair that remains of three nodes a witness. That takes a second update, because a quorum
// device can be added only while all nodes are members.
func (c *command) witnessOrWarn(ctx context.Context, old *conf.Config, retired string) {
	c.printIf(old.HasWitness() && len(old.Nodes) == 3, "The witness has its vote again, because two nodes remain.")
	if !leavesPair(old) && !c.q.has("witness") {
		return
	}
	switch err := c.changeWitness(ctx, c.q.asked["witness"]); {
	case err == nil:
	case !leavesPair(old):
		c.warn("the witness is unchanged: %v", err)
	case len(without(old.FencedOnlyByWatchdog(), retired)) > 0:
		c.warn("until ccs --setwitness succeeds, the remaining pair loses quorum if either node stops: %v", err)
	default:
		c.warn("the remaining pair needs a witness to survive a pulled power cord: %v", err)
	}
}

// presentOrFormerNode returns the full name of a node, or `typed` and false if no node fits. It also considers the
// earlier configurations, so that a repeated command does not mistake a removed node's name for the short form of another.
func (l *live) presentOrFormerNode(ctx context.Context, typed string) (name string, known bool, err error) {
	names := nodesOf(string(l.text))
	if slices.Contains(names, typed) {
		return typed, true, nil
	}
	history, err := l.client.ConfigHistory(ctx)
	if err != nil {
		return typed, false, l.unanswered(err)
	}
	for _, entry := range history {
		earlier, _ := l.client.Config(ctx, entry.Version) // a version that is no longer stored adds no name
		names = append(names, nodesOf(string(earlier.Text))...)
	}
	name, err = cluster.ResolveNode(once(names), typed)
	if errors.As(err, new(cluster.UnknownNode)) {
		return typed, false, nil
	}
	return cmp.Or(name, typed), true, err
}

// removeNode takes a node out of cluster.conf, or else puts it back into service.
func (c *command) removeNode(ctx context.Context, l *live, node conf.Node) (err error) {
	if node.ID == l.state.Local {
		return errors.New("run the command on another node, or name one with -h")
	}
	if l.state.Manager.Maintenance != "" {
		return errors.New("the cluster is in maintenance mode; run clusvcadm --maintenance off first")
	}
	if err := c.checkWitnessOption(len(l.config.Nodes) - 1); err != nil {
		return err
	}
	next, err := backup.WithoutNode(l.text, node.Name)
	if err != nil {
		return err
	}
	if err := c.checkRemainingPair(ctx, l, next); err != nil {
		return err
	}
	warnings, err := l.precheck(ctx, next)
	if err != nil {
		return err
	}
	m := l.state.Member(node.ID)
	if len(m.LeftRunning) > 0 {
		return fmt.Errorf("%s may still run there, after a removal in the frozen state; add it again and disable it, or stop it and restart cmand there", strings.Join(m.LeftRunning, ", "))
	}
	var done retirement
	defer func() {
		if err != nil {
			err = errors.Join(err, c.putBack(context.WithoutCancel(ctx), l, m, done))
		}
	}()
	if m.Online {
		if err := c.evacuate(ctx, l, m, &done); err != nil && ctx.Err() != nil && !done.stopped {
			return errInterrupted
		} else if err != nil {
			return err
		}
	}
	if l.state.AwaitsFencing(node.ID) {
		return fmt.Errorf("it has not been fenced and may still run services; if you have verified that it is powered off, run fence_ack_manual %s", node.Name)
	}
	if err := c.dropNode(context.WithoutCancel(ctx), l, m, &done); err != nil {
		return err
	}
	for _, text := range warnings {
		c.warn("%s", text)
	}
	return nil
}

// checkRemainingPair refuses to leave a pair that needs a witness for its fencing, and has no place for one. `next` is
// the configuration without the retired node.
func (c *command) checkRemainingPair(ctx context.Context, l *live, next []byte) error {
	pair, err := backup.Load(next)
	lacksWitness := leavesPair(l.config) || len(l.config.Nodes) == 3 && c.q.asked["witness"] == noWitness
	if err != nil || !lacksWitness || len(pair.FencedOnlyByWatchdog()) == 0 {
		return nil // precheck reports an error
	}
	p := c.beginPreflight(ctx, namesOf(pair))
	p.watchdogOnly = pair.FencedOnlyByWatchdog()
	p.requireWitness(p.planWitness(ctx, pair.Name, c.q.asked["witness"], next))
	return p.verdict()
}

// leavesPair reports whether the removal of a node leaves two without a quorum device.
func leavesPair(c *conf.Config) bool { return len(c.Nodes) == 3 && c.Device().Kind == "" }

// dropNode activates the configuration without a node that is down. `m` is the node as the command first saw it.
func (c *command) dropNode(ctx context.Context, l *live, m cluster.Member, done *retirement) error {
	// The configuration may have changed during a long drain.
	active, err := l.client.Config(ctx, 0)
	if err != nil {
		return l.unanswered(err)
	}
	next, err := backup.WithoutNode(active.Text, m.Name)
	if err != nil {
		return err
	}
	if err := l.activate(ctx, active.Version, next); err != nil {
		if !errors.As(err, new(*refused)) { // the update may have been made
			*done = retirement{}
		}
		return err
	}
	c.println("Removed %s from cluster.conf.", m.Name)
	if done.witness == "" && l.config.WitnessVotes() { // evacuate has not removed it
		c.removeWitness(ctx, l.config, l.shellHost)
	}
	return nil
}

// retirement records what the removal of a node has changed before the update.
type retirement struct {
	drained, stopped bool
	witness          string // the path of the witness that was removed
}

// putBack returns a node to service whose removal has failed or was interrupted.
func (c *command) putBack(ctx context.Context, l *live, m cluster.Member, done retirement) (err error) {
	if done.stopped {
		if err = c.hosts[m.Name].host.start(ctx, true); err != nil {
			if done.witness != "" {
				c.warn("the pair has lost its witness; when both nodes are online, run ccs --setwitness %s", done.witness)
			}
			return fmt.Errorf("%s stays drained, and may be stopped: %w; start its cmand, and run clusvcadm --undrain %[1]s", m.Name, err)
		}
		c.println("Started %s again.", m.Name)
	}
	if done.witness != "" {
		if err := c.changeWitness(ctx, done.witness); err != nil {
			c.warn("the pair has lost its witness: %v; run ccs --setwitness %s", err, done.witness)
		}
	}
	if done.drained {
		if err = l.act(ctx, wire.Action{Verb: cluster.Undrain, Target: m.ID}); err != nil {
			return fmt.Errorf("the undrain of %s has failed: %w", m.Name, err)
		}
		c.println("Undrained %s.", m.Name)
	}
	return nil
}

// spareVotes returns an error if the other nodes would lose quorum without the votes of node id.
func spareVotes(votes cluster.VoteTable, id cluster.NodeID) error {
	left := votes.Total
	for _, v := range votes.Nodes {
		if v.ID == id && v.Online {
			left -= v.Votes
		}
	}
	if left < votes.Quorum {
		return fmt.Errorf("without it, the online nodes have %d of the %d votes required; start or remove any offline node first, or set two_node in a cluster of two", left, votes.Quorum)
	}
	return nil
}

// evacuate drains and stops a member, and waits until the others have seen it leave.
func (c *command) evacuate(ctx context.Context, l *live, m cluster.Member, done *retirement) error {
	if err := spareVotes(l.votes, m.ID); err != nil {
		return err
	}
	h, err := c.shellOn(ctx, m.Name)
	if err != nil {
		return err
	}
	if err := l.act(ctx, wire.Action{Verb: cluster.Drain, Target: m.ID, DryRun: true}); err != nil {
		return fmt.Errorf("cannot drain it: %w", err)
	}
	done.drained = !m.Drained
	if err := l.act(ctx, wire.Action{Verb: cluster.Drain, Target: m.ID}); err != nil {
		return fmt.Errorf("cannot drain it: %w", err)
	}
	c.println("Drained %s.", m.Name)
	// Check the votes again, because the membership may have changed during a long drain.
	if l.state, l.votes, err = l.status(ctx); err == nil {
		err = spareVotes(l.votes, m.ID)
	}
	if err != nil {
		return err
	}
	if capacity := l.state.Member(m.ID).Capacity; capacity != nil {
		for _, g := range capacity.Unmanaged {
			if g.Running {
				c.warn("the unmanaged guest %s keeps running on %s", g.Name, m.Name)
			}
		}
	}
	// From here on, finishing is faster than starting the node again.
	ctx = context.WithoutCancel(ctx)
	// A pair without BMCs cannot use two_node, so it loses its witness together with the node.
	if l.config.WitnessVotes() && len(l.config.FencedOnlyByWatchdog()) == 0 {
		if err := c.dropWitness(ctx, l); err != nil {
			return fmt.Errorf("cannot remove the witness: %w", err)
		}
		done.witness = witnessOf(l.config)
	}
	done.stopped = true
	if err := h.stop(ctx, true); err != nil {
		return fmt.Errorf("cannot stop cmand: %w", err)
	}
	for deadline := time.Now().Add(departureTime); l.state.Member(m.ID).Online; time.Sleep(200 * time.Millisecond) {
		if time.Now().After(deadline) {
			return fmt.Errorf("it is still online %v after cmand was stopped", departureTime)
		}
		if l.state, l.votes, err = l.status(ctx); err != nil {
			return err
		}
	}
	c.println("Stopped %s.", m.Name)
	return nil
}

// dropWitness replaces the witness of a pair with two_node.
func (c *command) dropWitness(ctx context.Context, l *live) error {
	now, _, unlock, err := c.openAll(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	next, err := setup.WithWitness(now.text, "")
	if err != nil || next == nil {
		return err
	}
	if err := l.activate(ctx, now.config.Version, next); err != nil {
		return err
	}
	c.removeWitness(ctx, now.config, l.shellHost)
	return nil
}

// eraseScript removes the state in $s, the keys, and cluster.conf ($f) with its copies. It removes $f
// last, because a repeated command needs that file to identify the node.
const eraseScript = `set -e; [ ! -d "$s" ] || find "$s/" -mindepth 1 -xdev -name lost+found -prune -o -type f -exec rm -f {} +
[ ! -d "$s" ] || find "$s/" -mindepth 1 -xdev -type d -empty ! -name lost+found -delete
rm -f "$k" "$k` + conf.PendingKeySuffix + `" "$k` + conf.RevokedKeySuffix + `" "$r"/authkey* "$r/corosync.conf"
for copy in "$f"?*; do [ "$copy" = "$f.example" ] || rm -f "$copy"; done; rm -f "$f"`

// mayHaveQuorum is false for a removed node that has booted, and waits for its cluster in vain.
func mayHaveQuorum(ctx context.Context, h host) bool {
	state, _, err := h.status(ctx)
	return !errors.Is(err, errDown) && (err != nil || state.Quorate)
}

// eraseNode deletes the cluster's files from a former node. It refuses any other host.
func (c *command) eraseNode(ctx context.Context, l *live, name string) error {
	h, err := c.shellOn(ctx, name)
	if err != nil {
		return err
	}
	text, err := h.read(ctx)
	if err != nil {
		return fmt.Errorf("cannot read its cluster.conf: %w", err)
	}
	theirs, err := backup.Load([]byte(text))
	listed, _ := cluster.ResolveNode(nodesOf(text), name) // empty if its own file does not list it
	knowsAMember := slices.ContainsFunc(nodesOf(text), func(n string) bool { return n != listed && l.config.NodeByName(n) != nil })
	switch {
	case err != nil:
		return err
	case theirs.Name != l.config.Name || listed == "" || !knowsAMember || theirs.Version > l.config.Version:
		return fmt.Errorf("its cluster.conf does not show it as a former node of cluster %q", l.config.Name)
	case mayHaveQuorum(ctx, h):
		return errors.New("cmand is running there, and may have quorum; stop it with ccs -h " + name + " --stop")
	}
	key := filepath.Join(filepath.Dir(h.conf), "authkey")
	if filepath.Dir(theirs.KeyFile) == filepath.Dir(h.conf) {
		key = theirs.KeyFile
	} else if theirs.KeyFile != "" {
		// A key file outside the configuration directory may be on shared storage, so keep it.
		c.warn("the key file %s on %s is not erased", theirs.KeyFile, name)
	}
	// Disable cmand at boot, because it is still enabled on a node that was down when it was removed.
	if err := h.stop(ctx, true); err != nil {
		return fmt.Errorf("cannot disable cmand: %w", err)
	}
	if err := c.undefineVMs(ctx, h, name, l.config); err != nil {
		return fmt.Errorf("cannot undefine the cluster's VMs: %w", err)
	}
	names := fmt.Sprintf("s=%s; k=%s; r=%s; f=%s; ", ssh.Quote(h.stateDir), ssh.Quote(key), ssh.Quote(c.runDir), ssh.Quote(h.conf))
	if _, err := h.script(ctx, names+eraseScript, ""); err != nil {
		return err
	}
	c.println("Erased the configuration, keys and state on %s.", name)
	return nil
}
