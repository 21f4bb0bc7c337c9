package main

import (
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

	"fangnetz/internal/admin/setup"
	"fangnetz/internal/sys/proc"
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
	warnings []string
}

func (p *preflight) add(node, format string, args ...any) {
	p.problems = append(p.problems, node+": "+fmt.Sprintf(format, args...))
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
	return errors.New("nothing was changed:\n  " + strings.Join(p.problems, "\n  "))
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
func (p *preflight) examine(ctx context.Context) map[string]netip.Addr {
	names, own := p.reached(), map[string]netip.Addr{}
	answers := wait.Map(names, len(names), func(name string) setup.Answer {
		return ask(ctx, p.hosts[name], setup.Question{Nodes: p.names, Login: without(names, name)})
	})
	for i, a := range answers {
		if address, found := a.Addresses[names[i]]; found {
			own[names[i]] = address
		}
	}
	for i, a := range answers {
		for _, text := range a.Problems {
			p.add(names[i], "%s", text)
		}
		for _, name := range names {
			if seen := a.Addresses[name]; seen.IsValid() && own[name].IsValid() && seen != own[name] {
				p.add(names[i], "%s resolves to %s here, but to %s on that node; correct /etc/hosts", name, seen, own[name])
			}
		}
	}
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
		for _, text := range a.Problems {
			p.add(names[i], "%s", text)
		}
		for _, other := range a.Unreachable {
			if sender := slices.Index(names, other); sender >= 0 && len(answers[sender].Problems) == 0 {
				p.add(names[i], "no packet from %s arrives on UDP port %d; open that port", other, port)
			}
		}
	}
}

// finishPreflight checks the hosts and their network, prints the warnings, and returns all problems.
func (c *command) finishPreflight(ctx context.Context, p *preflight, port int, listeners []string) error {
	p.checkPort(ctx, p.examine(ctx), port, listeners)
	p.compareClocks(ctx)
	for _, text := range p.warnings {
		c.warn("%s", text)
	}
	return p.verdict()
}

func ask(ctx context.Context, h *shellHost, q setup.Question) (a setup.Answer) {
	ctx, cancel := context.WithTimeout(ctx, setup.AnswerTime)
	defer cancel()
	question, err := json.Marshal(q)
	out := ""
	if err == nil {
		out, err = h.shell(ctx, adminPath+"ccs "+examineOption, string(question))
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

// checkBMCs queries each BMC from up to two other nodes, and sets the cipher suite that it accepts.
func (p *preflight) checkBMCs(ctx context.Context, nodes []*setup.Node) {
	for i, texts := range wait.Map(nodes, 8, func(n *setup.Node) (texts []string) {
		at := slices.Index(p.names, n.Name)
		others := slices.DeleteFunc(slices.Concat(p.names[at+1:], p.names[:at]), func(name string) bool { return p.hosts[name] == nil })
		if len(others) == 0 && p.hosts[n.Name] != nil {
			others = []string{n.Name}
		}
		for j, a := range wait.Map(others[:min(2, len(others))], 2, func(from string) bmcAnswer { return queryBMC(ctx, p.hosts[from], *n) }) {
			if a.problem != "" {
				texts = append(texts, fmt.Sprintf("its BMC %s, asked from %s, %s", n.BMC(), others[j], a.problem))
			} else {
				n.Cipher = a.cipher
			}
		}
		return texts
	}) {
		for _, text := range texts {
			p.add(nodes[i].Name, "%s", text)
		}
	}
}

// statusScript runs the fence agent, whose parameters come on standard input, and prints its exit status last.
const statusScript = adminPath + setup.Agent + " 2>&1; printf '\\n%s' $?"

// bmcAnswer is the cipher suite that a BMC accepts, or else a problem.
type bmcAnswer struct{ cipher, problem string }

func queryBMC(ctx context.Context, h *shellHost, n setup.Node) bmcAnswer {
	var cause string
	for _, n.Cipher = range setup.Ciphers {
		input := "action=status\n"
		for _, a := range n.Device() {
			input += a.Key + "=" + a.Value + "\n"
		}
		out, err := h.script(ctx, statusScript, input)
		lines := strings.FieldsFunc(proc.Plain(out), func(r rune) bool { return r == '\n' })
		switch {
		case err != nil || len(lines) == 0:
			cause = fmt.Sprint(err)
		case lines[len(lines)-1] == "0":
			return bmcAnswer{cipher: n.Cipher}
		case lines[len(lines)-1] == "2":
			return bmcAnswer{problem: "reports that the power is off; check that it belongs to this host"}
		default:
			cause = strings.ReplaceAll(lines[max(0, len(lines)-2)], n.Password, "***")
		}
	}
	return bmcAnswer{problem: fmt.Sprintf("does not accept the login: %s; check its address, user and password, and that IPMI over LAN is on", strings.TrimSpace(cause))}
}
