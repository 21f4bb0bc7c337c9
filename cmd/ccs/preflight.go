package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"fangnetz/internal/admin/backup"
	"fangnetz/internal/admin/setup"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/ssh"
	"fangnetz/internal/sys/wait"
)

// examineOption makes ccs answer a setup.Question on its standard input. ccs runs itself that way on each host.
const examineOption = "--examine-this-host"

// adminPath precedes the scripts that run administrators' programs.
const adminPath = "PATH=$PATH:/usr/local/sbin:/usr/sbin:/sbin; "

// maxSkew is the largest accepted difference between two clocks.
const maxSkew = 2 * time.Second

func examineThisHost(ctx context.Context, stdin io.Reader, stdout io.Writer) error {
	var q setup.Question
	if err := json.NewDecoder(stdin).Decode(&q); err != nil {
		return err
	}
	return json.NewEncoder(stdout).Encode(setup.Examine(ctx, q))
}

// preflight collects the problems that keep hosts from forming a cluster.
type preflight struct {
	names    []string              // of all nodes
	hosts    map[string]*shellHost // the reachable ones
	problems []string
	doubts   []string // problems that -i accepts
	warnings []string
	bmcs     []answeredBMC
	unproven []string // the nodes whose BMC may belong to another machine
	twoNode  bool     // the new cluster.conf has two_node
	untested []string // the other nodes whose BMC account may lack the privilege to switch the power
	enrolled bool     // SSH keys have been installed
	// For --joinnode, joiner is the new node, and joined the cluster.conf that lists it.
	joiner string
	joined []byte
	// programs are what each host needs for fencing, and watchdogOnly the hosts that nothing else will fence.
	programs, watchdogOnly []string
	// altNames and altPort describe the second link, if there is one.
	altNames map[string]string // by node
	altPort  int
	news     string // about the second link; printed once all checks have passed
}

// expect notes what the hosts need for the fencing of a cluster.conf. `starting` are the hosts that the command will
// start. Other checks report a file that cannot be loaded.
func (p *preflight) expect(text []byte, starting ...string) {
	config, err := backup.Load(text)
	if err != nil {
		return
	}
	p.twoNode = config.TwoNode
	p.programs, p.altNames, p.altPort = setup.Programs(config), map[string]string{}, cmp.Or(config.AltPort, config.Port)
	for _, n := range config.Nodes {
		if len(n.AltNames) > 0 {
			p.altNames[n.Name] = n.AltNames[0]
		}
	}
	p.watchdogOnly = slices.DeleteFunc(config.FencedOnlyByWatchdog(), func(name string) bool { return !slices.Contains(starting, name) })
}

func (p *preflight) add(node, format string, args ...any) {
	p.problems = append(p.problems, node+": "+fmt.Sprintf(format, args...))
}

func (p *preflight) addAll(node string, problems []string) {
	for _, text := range problems {
		p.add(node, "%s", text)
	}
}

// reached returns the names of the reachable nodes.
func (p *preflight) reached() []string {
	return slices.DeleteFunc(slices.Clone(p.names), func(name string) bool { return p.hosts[name] == nil })
}

// verdict returns an error that lists all problems, or nil.
func (p *preflight) verdict() error {
	if len(p.problems) == 0 {
		return nil
	}
	head := "nothing was changed"
	if p.enrolled {
		head += ", apart from SSH keys"
	}
	return errors.New(head + ":\n  " + strings.Join(once(p.problems), "\n  "))
}

// beginPreflight connects to the nodes.
func (c *command) beginPreflight(ctx context.Context, names []string) *preflight {
	p := &preflight{names: once(names), hosts: map[string]*shellHost{}}
	if c.hosts == nil {
		c.hosts = map[string]reached{}
	}
	found := wait.Map(p.names, len(p.names), func(name string) reached {
		h, err := c.host(ctx, name)
		return reached{h, err}
	})
	for i, name := range p.names {
		if f := &found[i]; ssh.LacksKeys(f.err) && !c.enrolls() {
			f.err = errors.New(setup.MissingKeys)
		} else if ssh.LacksKeys(f.err) {
			p.enrolled = true
			f.err = c.enroll(ctx, name, p.names)
			if f.err == nil {
				f.host, f.err = c.host(ctx, name)
			}
		}
		if h, ok := found[i].host.(*shellHost); ok && found[i].err == nil {
			c.hosts[name], p.hosts[name] = found[i], h
		} else {
			p.add(name, "cannot log in over SSH: %s", strings.TrimSpace(fmt.Sprint(found[i].err)))
		}
	}
	return p
}

// present describes what a host has of a cluster.
type present struct {
	text string // its cluster.conf; empty if it has none
	keyState
}

func (p *preflight) inspect(ctx context.Context, name, keyFile string) (found present) {
	text, err := p.hosts[name].read(ctx)
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		found.text = text
		found.keyState, err = p.hosts[name].readKeys(ctx, keyFile)
		found.node = name
	}
	if err != nil {
		p.add(name, "%v", err)
	}
	return found
}

// examine has the hosts check their programs, names and logins. It returns the address that each host has found for
// itself.
func (p *preflight) examine(ctx context.Context, logins bool) map[string]netip.Addr {
	names, own := p.reached(), map[string]netip.Addr{}
	answers := wait.Map(names, len(names), func(name string) setup.Answer {
		q := setup.Question{Self: name, Nodes: p.names, AltNames: p.altNames, Programs: p.programs, NeedsWatchdog: slices.Contains(p.watchdogOnly, name)}
		if logins {
			q.Login = without(names, name)
		}
		return ask(ctx, p.hosts[name], q)
	})
	identities, uuids := map[string]cluster.Identity{}, map[string]string{}
	var mixed []string // as one host sees it; the others would repeat that
	for i, a := range answers {
		identities[names[i]], uuids[names[i]] = a.Host, a.HostUUID
		if mixed == nil {
			mixed = a.Mixed
		}
		if address, found := a.Addresses[names[i]]; found {
			own[names[i]] = address
		}
	}
	for i, a := range answers {
		p.addAll(names[i], a.Problems)
		for _, name := range names {
			if seen := a.Addresses[name]; seen.IsValid() && own[name].IsValid() && seen != own[name] {
				p.add(names[i], "%s resolves to %s here, but to %s on that node; correct /etc/hosts", name, seen, own[name])
			}
		}
	}
	p.doubts = append(p.doubts, mixed...)
	p.warnings = append(p.warnings, setup.SharedHostUUIDs(uuids)...)
	p.checkOwners(identities)
	return own
}

func without(names []string, name string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(other string) bool { return other == name })
}

// checkPort checks that corosync's packets reach the hosts in `listeners` from all others that have an address.
func (p *preflight) checkPort(ctx context.Context, addresses map[string]netip.Addr, port int, listeners []string) {
	names, targets := slices.Sorted(maps.Keys(addresses)), map[string]netip.AddrPort{}
	for _, name := range listeners {
		if address, found := addresses[name]; found {
			targets[name] = netip.AddrPortFrom(address, uint16(port))
		}
	}
	if len(targets) == 0 || len(p.names) == 1 {
		return
	}
	answers := wait.Map(names, len(names), func(name string) setup.Answer {
		e := setup.Exchange{Self: name, Own: netip.AddrPortFrom(addresses[name], 0), SendTo: maps.Clone(targets)}
		if own, listens := targets[name]; listens {
			e.Own, e.Expect = own, without(names, name)
			delete(e.SendTo, name)
		}
		return ask(ctx, p.hosts[name], setup.Question{Exchange: &e})
	})
	for i, a := range answers {
		p.addAll(names[i], a.Problems)
		for _, other := range a.Unreachable {
			if sender := slices.Index(names, other); sender >= 0 && len(answers[sender].Problems) == 0 {
				p.add(names[i], "no packet from %s arrives on UDP port %d; open that port", other, port)
			}
		}
	}
}

// finishPreflight checks the hosts and their network, prints the warnings, and returns all problems.
func (c *command) finishPreflight(ctx context.Context, p *preflight, port int, listeners []string) error {
	c.checkOtherStacks(ctx, p)
	// A host that is already refused, for example as a node of another cluster, gets no access to the others.
	keysPending := c.enrolls() && len(p.problems) > 0
	if c.enrolls() && !keysPending {
		c.exchangeKeys(ctx, p)
	}
	p.checkLinks(ctx, p.examine(ctx, !keysPending), port, listeners)
	p.compareClocks(ctx)
	if p.joiner != "" && len(p.problems) == 0 {
		p.checkRoutes(ctx, p.joined, p.joiner)
	}
	return c.conclude(p)
}

const proofAdvice = "while all services are disabled, fence_check --prove tests that by fencing each node"

// conclude prints the warnings of the checks, and returns all problems.
func (c *command) conclude(p *preflight) error {
	for _, text := range p.doubts {
		if err := c.refuseWarnings([]string{text}); err != nil {
			p.problems = append(p.problems, err.Error())
		} else {
			c.warn("%s", text)
		}
	}
	willFence := len(p.problems) == 0 && len(p.names) > 1
	if len(p.untested) > 0 && willFence {
		c.warn("cannot tell whether the Redfish account may switch the power of %s; %s", strings.Join(p.untested, ", "), proofAdvice)
	}
	if len(p.unproven) > 0 && willFence {
		evidence := "in-band IPMI"
		if c.q.has("redfish") {
			evidence = "in-band IPMI or the system UUID"
		}
		c.warn("cannot tell by %s whether the BMC address is right for %s; %s", evidence, strings.Join(p.unproven, ", "), proofAdvice)
		if !p.twoNode {
			c.finalWarnings = append(c.finalWarnings, "if "+strings.Join(p.unproven, " or ")+" hangs, its guests may restart only after minutes, because its BMC is unproven; fence_check --prove ends that wait")
		}
	}
	for _, text := range p.warnings {
		c.warn("%s", text)
	}
	return p.verdict()
}

func ask(ctx context.Context, h *shellHost, q setup.Question) (a setup.Answer) {
	ctx, cancel := context.WithTimeout(ctx, setup.AnswerTime)
	defer cancel()
	question, err := json.Marshal(q)
	out, examiner := "", "ccs "+examineOption
	if q.BMC != nil && q.BMC.Redfish {
		examiner = "cmand " + setup.RedfishCommand
	}
	if err == nil {
		out, err = h.shell(ctx, adminPath+examiner, string(question))
	}
	if err == nil {
		err = json.Unmarshal([]byte(out), &a)
	}
	if err != nil {
		return setup.Answer{Problems: []string{fmt.Sprintf("cannot run its checks: %v; install this release of Fangnetz there", err)}}
	}
	return a
}

// compareClocks compares each clock with that of the first node, allowing for the time that a reading takes.
func (p *preflight) compareClocks(ctx context.Context) {
	var first string
	var base, baseError time.Duration
	for _, name := range p.reached() {
		began := time.Now()
		out, err := p.hosts[name].script(ctx, "date +%s%3N", "")
		ms, parseErr := strconv.ParseInt(strings.TrimSpace(out), 10, 64)
		if err := errors.Join(err, parseErr); err != nil {
			p.add(name, "cannot read its clock: %v", err)
			continue
		}
		margin := time.Since(began) / 2
		offset := time.UnixMilli(ms).Sub(began.Add(margin))
		if first == "" {
			first, base, baseError = name, offset, margin
		}
		if skew := (offset - base).Abs(); skew-margin-baseError > maxSkew {
			p.add(name, "its clock differs by %v from that of %s; enable NTP on all nodes", skew.Round(time.Second), first)
		}
	}
}
