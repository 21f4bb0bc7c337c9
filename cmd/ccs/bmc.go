package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"fangnetz/internal/admin/backup"
	"fangnetz/internal/admin/setup"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/host/fence"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/wiring"
	"fangnetz/internal/sys/proc"
	"fangnetz/internal/sys/wait"
)

// checkBMCs queries each BMC from up to two other nodes, and sets the cipher suite and the privilege that it accepts.
func (p *preflight) checkBMCs(ctx context.Context, nodes []*setup.Node) {
	nodes = withBMC(nodes)
	p.recallCiphers(ctx, nodes)
	for i, a := range wait.Map(nodes, 8, func(n *setup.Node) (a bmcAnswer) {
		at := slices.Index(p.names, n.Name)
		others := slices.DeleteFunc(slices.Concat(p.names[at+1:], p.names[:at]), func(name string) bool { return p.hosts[name] == nil })
		if len(others) == 0 && p.hosts[n.Name] != nil {
			others = []string{n.Name}
		}
		for _, from := range others[:min(2, len(others))] { // repeating a wrong password could lock the account
			if a = queryBMC(ctx, p.hosts[from], *n); a.problem != "" {
				return bmcAnswer{problem: fmt.Sprintf("its BMC %s, asked from %s, %s", n.BMC(), from, a.problem)}
			}
			n.Cipher, n.Privilege = a.cipher, a.privilege
		}
		return a
	}) {
		if n := nodes[i]; a.problem != "" {
			p.add(n.Name, "%s", a.problem)
		} else if a.answered {
			p.bmcs = append(p.bmcs, answeredBMC{*n, a.identity})
		}
	}
}

// recallCiphers prefers the cipher suites in a cluster.conf that the hosts have already, so that a repeated command
// writes the same file.
func (p *preflight) recallCiphers(ctx context.Context, nodes []*setup.Node) {
	for _, name := range p.reached() {
		text, _ := p.hosts[name].read(ctx) // the later checks report an error
		if earlier, err := backup.Load([]byte(text)); err == nil {
			for _, n := range nodes {
				n.Cipher = cmp.Or(n.CipherIn(earlier), n.Cipher)
			}
		}
	}
}

// answeredBMC is a BMC that has accepted the login.
type answeredBMC struct {
	setup.Node
	identity cluster.Identity
}

// checkOwners compares the BMCs with what the hosts have read in-band.
func (p *preflight) checkOwners(hosts map[string]cluster.Identity) {
	for _, b := range p.bmcs {
		switch o := wiring.Owner(b.Name, b.identity, hosts); {
		case o.Owner != "":
			p.add(b.Name, "its BMC %s %s; correct the address", b.BMC(), o.Problem())
		case o.Foreign:
			p.doubts = append(p.doubts, fmt.Sprintf("%s: its BMC %s %s", b.Name, b.BMC(), o.Problem()))
		case !o.Proven:
			p.unproven = append(p.unproven, b.Name)
		case b.Redfish:
			p.untested = append(p.untested, b.Name)
		}
	}
}

// agentOption makes ccs run a fence agent as cmand does, which keeps the password out of the process list.
const agentOption = "--run-fence-agent"

// statusScript runs a fence agent, whose parameters come on standard input, and prints its exit status last. The ccs of
// release 0.12 lacks agentOption.
func statusScript(agent string) string {
	return adminPath + `run="ccs ` + agentOption + `"; $run true </dev/null >/dev/null 2>&1 || run=; $run ` + agent + " 2>&1; printf '\\n%s' $?"
}

// runAgent serves agentOption, and returns the agent's exit status.
func (c *command) runAgent(ctx context.Context, agent string) int {
	input, err := io.ReadAll(c.stdin)
	if err == nil {
		err = c.fence.RunAgent(ctx, agent, string(input), c.stdout)
	}
	if failed, ok := errors.AsType[*fence.AgentError](err); ok && failed.Status > 0 {
		fmt.Fprintln(c.stderr, failed.Stderr)
		return failed.Status
	}
	return c.exit(err)
}

// bmcAnswer is the cipher suite and the privilege that a BMC accepts, and its identity, or else a problem.
type bmcAnswer struct {
	cipher, privilege, problem string
	identity                   cluster.Identity
	answered                   bool
}

// queryBMC tries the node's cipher suite first.
func queryBMC(ctx context.Context, h *shellHost, n setup.Node) bmcAnswer {
	var diagnosis, output string
	ciphers, protocol := once(append([]string{n.Cipher}, setup.Ciphers...)), "IPMI over LAN"
	if n.Redfish {
		ciphers, protocol = ciphers[:1], "Redfish"
	}
	for _, n.Cipher = range ciphers {
		input := "action=status\n"
		for _, a := range n.Device() {
			input += a.Key + "=" + a.Value + "\n"
		}
		direct := ask(ctx, h, setup.Question{BMC: &n})
		if direct.LowPrivilege && n.Privilege == "" { // this level suffices to switch the power
			n.Privilege = "operator"
			return queryBMC(ctx, h, n)
		}
		if direct.Rejected || direct.LowPrivilege { // more attempts could lock the account
			return bmcAnswer{problem: "does not accept the login: " + direct.Diagnosis}
		}
		if direct.Unfit {
			return bmcAnswer{problem: "cannot be used: " + direct.Diagnosis}
		}
		if direct.WrongCipher && n.Cipher != ciphers[len(ciphers)-1] {
			continue
		}
		out, err := h.script(ctx, statusScript(n.Agent()), input)
		last := strings.LastIndexByte(out, '\n') + 1
		switch {
		case err != nil:
			output = err.Error()
		case out[last:] == "0":
			return bmcAnswer{cipher: n.Cipher, privilege: n.Privilege, identity: direct.BMC, answered: true}
		case out[last:] == "2":
			return bmcAnswer{problem: "reports that the power is off; check that it belongs to this host"}
		default:
			output = cluster.FenceCause(strings.ReplaceAll(proc.Plain(out[:last]), n.Password, "***"))
		}
		diagnosis = cmp.Or(direct.Diagnosis, diagnosis)
	}
	return bmcAnswer{problem: "does not accept the login: " + cmp.Or(diagnosis, output+"; check its address, user and password, and that "+protocol+" is on")}
}

// auditNewNodes has the cluster query its fence devices, so that the first protection report is complete.
func auditNewNodes(ctx context.Context, member *shellHost) {
	ctx, cancel := context.WithTimeout(ctx, fileTime)
	defer cancel()
	_, _ = member.client.CheckFenceDevices(ctx, wire.FenceDeviceCheck{All: true, Sample: true}) // cmand also does that by itself
}
