package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"fangnetz/internal/admin/backup"
	"fangnetz/internal/admin/setup"
	"fangnetz/internal/admin/witness"
	"fangnetz/internal/model/alarm"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/wait"
)

// noWitness is the place that asks for no witness. A pair then has two_node.
const noWitness = "none"

// voteTime is how long a new witness may take to work.
const voteTime = time.Minute

// witnessPlan is the witness that a command will give a cluster. Its Path is empty for none.
type witnessPlan struct {
	witness.Choice
	hosts    witness.Hosts
	declined bool     // the administrator asked for none
	kept     bool     // the running cluster has this witness already
	rejected []string // why no mount was chosen
}

// witnessHosts returns nodes that the command has reached. `text` is their cluster.conf, if they have one.
func witnessHosts(cluster string, names []string, hosts map[string]*shellHost, text []byte) witness.Hosts {
	return witness.Hosts{
		Owner: witness.Owner{Cluster: cluster, Nodes: names}, Uses: conf.StorageUsesOf(text),
		Ask: func(ctx context.Context, node string, r witness.Request) witness.Reply {
			// A step is finished even after an interrupt, so that it cannot overtake its own clean-up.
			a := ask(context.WithoutCancel(ctx), hosts[node], setup.Question{Witness: &r})
			if a.Witness == nil {
				return witness.Reply{Problem: "cannot run its checks of the witness; install this release of Fangnetz there"}
			}
			return *a.Witness
		},
	}
}

func namesOf(c *conf.Config) (names []string) {
	for _, n := range c.Nodes {
		names = append(names, n.Name)
	}
	return names
}

// witnessOf returns the path of a configuration's witness, or "" if it has none or names it by its label.
func witnessOf(c *conf.Config) string {
	if !c.HasWitness() || c.QuorumDisk.Label != "" {
		return ""
	}
	return c.QuorumDisk.Device
}

func checkPlace(place string) error {
	if place == noWitness {
		return nil
	}
	return witness.CheckPath(place)
}

// checkWitnessOption refuses --witness if the command results in a single node.
func (c *command) checkWitnessOption(nodes int) error {
	if c.q.has("witness") && nodes < 2 {
		return errors.New("--witness is for two or more nodes, and the cluster would have one")
	}
	return nil
}

// planWitness checks a place, or searches for one if `place` is empty. It leaves nothing behind.
func planWitness(ctx context.Context, hosts witness.Hosts, place string) (w witnessPlan, err error) {
	ctx, release := holdSignals(ctx)
	defer release()
	w.hosts = hosts
	switch place {
	case noWitness:
		w.declined = true
	case "":
		w.Choice, w.rejected, err = hosts.Find(ctx)
	default:
		w.Choice, err = hosts.Check(ctx, place)
	}
	if ctx.Err() != nil {
		err = errInterrupted
	}
	return w, err
}

// planWitness adds the witness of a new cluster to the checks.
func (p *preflight) planWitness(ctx context.Context, cluster, place string, text []byte) witnessPlan {
	if len(p.names) < 2 || len(p.reached()) != len(p.names) || len(p.names) > conf.MaxDiskNodeID && place == "" {
		return witnessPlan{}
	}
	w, err := planWitness(ctx, witnessHosts(cluster, p.names, p.hosts, text), place)
	if err != nil {
		p.problems = append(p.problems, err.Error())
		return witnessPlan{}
	}
	return w
}

// isForPair is also false if nothing was planned, because a problem has been noted.
func (w witnessPlan) isForPair() bool { return len(w.hosts.Owner.Nodes) == 2 }

// missing explains why the search has found nothing.
func (w witnessPlan) missing() string {
	if len(w.rejected) == 0 {
		return "the hosts share no mount"
	}
	return "no mount can hold it (" + strings.Join(w.rejected, "; ") + ")"
}

const witnessRemedy = "ccs --setwitness PATH, with a shared directory or a blank LUN of 1 MiB"

// errNeedsWitness refuses a pair without a witness, in which only their watchdogs would fence some nodes.
func errNeedsWitness(watchdogOnly []string, remedy string) error {
	return fmt.Errorf("a watchdog alone can fence %s only if the pair has a witness; %s", strings.Join(watchdogOnly, " and "), remedy)
}

// requireWitness refuses a new pair whose watchdogs could not fence it.
func (p *preflight) requireWitness(w witnessPlan) {
	if !w.isForPair() || w.Path != "" || len(p.watchdogOnly) == 0 {
		return
	}
	remedy := "add --witness PATH, with a shared directory or a blank LUN of 1 MiB"
	if !w.declined {
		remedy = w.missing() + ", so " + remedy
	}
	p.problems = append(p.problems, errNeedsWitness(p.watchdogOnly, remedy).Error())
}

// announce says which witness a cluster gets, and what that means.
func (c *command) announce(w witnessPlan) {
	const risk = "With two_node, a pulled power cord needs fence_ack_manual, and a node that starts alone may have to wait for its peer."
	switch {
	case w.kept, w.hosts.Ask == nil:
	case w.Path != "" && w.isForPair():
		c.println("The witness is %s, %s that both hosts share.", w.Path, w.Kind)
	case w.Path != "":
		c.println("The witness is %s, %s that all hosts share. It has no vote.", w.Path, w.Kind)
	case w.declined && w.isForPair():
		c.println("The pair has no witness. %s", risk)
	case w.declined:
		c.println("The cluster has no witness.")
	case w.isForPair():
		c.warn("the pair has no witness, because %s. %s To add one, run %s.", w.missing(), risk, witnessRemedy)
	default:
		c.println("The cluster has no witness, because %s. To shorten the failover, run %s.", w.missing(), witnessRemedy)
	}
	for _, text := range w.Warnings {
		c.warn("%s", text)
	}
}

// stateTrade says what the outage_timeout of a cluster.conf gains and costs.
func (c *command) stateTrade(text []byte) {
	config, err := backup.Load(text)
	if err != nil || config.OutageTrade() == "" {
		return
	}
	c.printTrade(config.OutageTrade())
	if len(config.FencedOnlyByWatchdog()) == 0 {
		c.println("To change these times, run %s.", conf.ChangeOutageTimeout)
		return
	}
	c.println("To shorten the failover, add BMCs with ccs --addbmc NODE=BMC.")
	if shortest := config.ShortestWatchdogFailover(); shortest < config.WatchdogFailover() {
		c.println("Or lower both times with %s; the failover takes at least %.0f s.", conf.ChangeOutageTimeout, shortest.Round(time.Second).Seconds())
	}
}

// printTrade prints each sentence of conf.Config.OutageTrade on its own line.
func (c *command) printTrade(trade string) {
	for _, line := range alarm.Sentences(trade) {
		c.println("%s", line.Text)
	}
}

func (w witnessPlan) isNew() bool { return w.Path != "" && !w.kept }

func (w witnessPlan) create(ctx context.Context) error {
	if !w.isNew() {
		return nil
	}
	return w.hosts.Create(ctx, w.Choice)
}

// discard removes the witness that create has made, after a later step has failed.
func (w witnessPlan) discard(ctx context.Context) error {
	if !w.isNew() || w.Exists {
		return nil
	}
	if err := w.hosts.Remove(ctx, w.Path); err != nil {
		return fmt.Errorf("cannot remove the unused witness %s: %w", w.Path, err)
	}
	return nil
}

// removeWitness deletes the witness of an earlier configuration, if that has one. It works on any of its nodes.
func (c *command) removeWitness(ctx context.Context, old *conf.Config, on *shellHost) {
	path := witnessOf(old)
	if path == "" {
		return
	}
	names := namesOf(old)
	hosts := witnessHosts(old.Name, names, map[string]*shellHost{names[0]: on}, nil)
	hosts.Owner.Configured = true
	if err := hosts.Remove(ctx, path); err != nil {
		c.warn("the former witness %s is unused, but was not removed: %v", path, err)
	} else {
		c.println("Removed the former witness %s.", path)
	}
}

// awaitVote waits until the witness works on all nodes.
func (p *preflight) awaitVote(ctx context.Context, path string) error {
	if path == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, voteTime)
	defer cancel()
	for _, name := range p.names {
		for problem := "cmand does not answer"; ; {
			if st, err := p.hosts[name].client.Status(ctx); err == nil && st.Device != nil {
				if problem = st.Device.Problem; st.Device.Voting && problem == "" && st.Device.Name == path {
					break
				}
			}
			if wait.Sleep(ctx, 200*time.Millisecond) != nil {
				return p.errNoVote(path, name, problem)
			}
		}
	}
	return nil
}

func (p *preflight) errNoVote(path, node, problem string) error {
	if len(p.names) > 2 {
		return fmt.Errorf("the witness %s does not work on %s yet: %s; run cmand doctor", path, node, problem)
	}
	return fmt.Errorf("the witness %s does not vote on %s yet: %s; the pair has no failover until it does, so run cmand doctor", path, node, problem)
}

// checkJoinerWitness warns if a new node cannot read the witness of its cluster.
func (p *preflight) checkJoinerWitness(ctx context.Context, c *conf.Config, name string) {
	path := witnessOf(c)
	if path == "" || p.hosts[name] == nil {
		return
	}
	hosts := witnessHosts(c.Name, []string{name}, p.hosts, nil)
	hosts.Owner.Configured = true
	if err := hosts.Verify(ctx, path); err != nil {
		p.warnings = append(p.warnings, fmt.Sprintf("%v; the failover takes longer until it can use the witness %s, so mount that storage there, or run ccs --setwitness none", err, path))
	}
}

// setWitness implements --setwitness.
func (c *command) setWitness(ctx context.Context, _ string) (err error) {
	place := ""
	if len(c.q.operands) > 1 {
		return errors.New("write ccs --setwitness [PATH | none]")
	} else if len(c.q.operands) == 1 {
		place = c.q.operands[0]
		err = checkPlace(place)
	}
	if err == nil {
		err = c.changeWitness(ctx, place)
	}
	if err != nil {
		return fmt.Errorf("cannot set the witness: %w", err)
	}
	return nil
}

// openAll connects to all nodes of a running cluster, and locks out other commands that change its witness.
func (c *command) openAll(ctx context.Context) (l *live, p *preflight, unlock func(), err error) {
	if l, err = c.openLive(ctx); err != nil {
		return nil, nil, nil, err
	}
	if err := setup.CheckWitness(l.config); err != nil {
		return nil, nil, nil, err
	}
	for _, n := range l.config.Nodes {
		if !l.state.Member(n.ID).Online {
			return nil, nil, nil, fmt.Errorf("all nodes must be members; start cmand on %s first", n.Name)
		}
	}
	p = c.beginPreflight(ctx, namesOf(l.config))
	if err := p.verdict(); err != nil {
		return nil, nil, nil, err
	}
	if unlock, err = p.hosts[slices.Min(p.names)].lock(ctx); err != nil {
		return nil, nil, nil, err
	}
	if l, err = c.openLive(ctx); err != nil { // the holder of the lock may have changed the configuration
		unlock()
	}
	return l, p, unlock, err
}

// changeWitness gives a running cluster a witness, moves it or removes it. No service stops.
func (c *command) changeWitness(ctx context.Context, place string) error {
	l, p, unlock, err := c.openAll(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	old := l.config
	if bare := old.FencedOnlyByWatchdog(); place == noWitness && len(old.Nodes) == 2 && len(bare) > 0 {
		return errNeedsWitness(bare, "run ccs --addbmc NODE=BMC first")
	}
	w, err := p.planChange(ctx, l, place)
	if err != nil {
		return err
	}
	edit := func(l *live) ([]byte, error) { return setup.WithWitness(l.text, w.Path) }
	if w.isNew() && c.q.has("dry-run") { // cmand refuses to consider a witness that does not exist
		return c.previewWitness(ctx, l, w)
	}
	_, release := holdSignals(ctx)
	defer release()
	ctx = context.WithoutCancel(ctx)
	if w.Path != "" && !c.q.has("dry-run") {
		if err := c.armWatchdogs(ctx, p, p.names); err != nil {
			return err
		}
	}
	if err := w.create(ctx); err != nil {
		return err
	}
	l, changed, err := c.update(ctx, l, edit, nil)
	if err != nil {
		if now, unknown := c.openLive(ctx); unknown == nil && witnessOf(now.config) != w.Path {
			err = errors.Join(err, w.discard(ctx))
		}
		return err
	}
	c.printIf(!changed && !w.isNew(), "No change.")
	if changed || w.isNew() {
		c.announce(w)
		c.stateTrade(l.text)
	}
	c.noteWinner(old, l.config)
	if c.q.has("dry-run") {
		return nil
	}
	if err := p.awaitVote(ctx, w.Path); err != nil {
		return err
	}
	if witnessOf(old) != w.Path {
		c.removeWitness(ctx, old, l.shellHost)
	}
	return nil
}

// planChange checks the place for the witness of a running cluster.
func (p *preflight) planChange(ctx context.Context, l *live, place string) (w witnessPlan, err error) {
	hosts, current := witnessHosts(l.config.Name, p.names, p.hosts, l.text), witnessOf(l.config)
	if current != "" && (place == "" || hosts.Owner.Names(place, current)) {
		if hosts.Owner.Configured = true; hosts.Verify(ctx, current) == nil {
			return witnessPlan{Choice: witness.Choice{Path: current}, kept: true}, nil
		}
		place = current // it is missing or damaged
	}
	if w, err = planWitness(ctx, hosts, place); err == nil && w.Path == "" && !w.declined {
		err = fmt.Errorf("%s; run %s", w.missing(), witnessRemedy)
	}
	return w, err
}

func (c *command) previewWitness(ctx context.Context, l *live, w witnessPlan) error {
	next, err := setup.WithWitness(l.text, w.Path)
	if err != nil {
		return err
	}
	warnings, err := l.newWarnings(ctx, next)
	if err != nil {
		return err
	}
	c.announce(w)
	_, err = c.updated(l, next, c.effects(ctx, l.client, l.text, next), warnings)
	return err
}

// noteWinner says what has become of the fence delay of a pair that has received a witness.
func (c *command) noteWinner(old, now *conf.Config) {
	switch winner := now.ChosenWinner(); {
	case old.HasWitness() || !now.WitnessVotes():
	case winner != 0:
		c.println("The fence delay stays, so %s wins a split. Without a delay, the node with more services would win.", now.NodeByID(winner).Name)
	case old.ChosenWinner() != 0:
		c.println("Removed the fence delay of 5 seconds. The node with more services now wins a split.")
	}
}

// restoredWitness checks the witness of a backup, which the option --witness can replace. It returns the
// configuration to restore.
func (c *command) restoredWitness(ctx context.Context, text []byte, config *conf.Config, reached []*shellHost) (w witnessPlan, _ []byte, err error) {
	place := cmp.Or(c.q.asked["witness"], witnessOf(config))
	if place == "" {
		return w, text, nil
	}
	if err := setup.CheckWitness(config); err != nil {
		return w, nil, err
	}
	if bare := config.FencedOnlyByWatchdog(); place == noWitness && len(config.Nodes) == 2 && len(bare) > 0 {
		return w, nil, errNeedsWitness(bare, "name a place with --witness PATH")
	}
	names, byName := namesOf(config), map[string]*shellHost{}
	for i, name := range names {
		byName[name] = reached[i]
	}
	hosts := witnessHosts(config.Name, names, byName, text)
	hosts.Owner.Configured = place == witnessOf(config)
	if w, err = planWitness(ctx, hosts, place); err != nil {
		return w, nil, fmt.Errorf("nothing was changed: %w; --witness names another place for the witness, or none", err)
	}
	if !c.q.has("witness") {
		return w, text, nil
	}
	next, err := setup.WithWitness(text, w.Path)
	if next == nil {
		next = text
	}
	return w, next, err
}
