package main

import (
	"context"
	"errors"
	"os/exec"
	"slices"
	"strings"
	"time"

	"fangnetz/internal/admin/setup"
	"fangnetz/internal/sys/ssh"
	"fangnetz/internal/sys/wait"
)

// promptTime is how long the administrator may take for the questions of one login.
const promptTime = 10 * time.Minute

// enrolls reports whether the command installs missing SSH keys.
func (c *command) enrolls() bool {
	addsNodes := c.q.has("setup") || c.q.has("joinnode") || c.q.has("restorecluster")
	return addsNodes && c.terminal && !c.q.has("dry-run")
}

// enroll installs this user's key on a host. OpenSSH makes that first login: it shows the fingerprint, tries the
// agent, and reads the password from the terminal, so ccs never has it.
func (c *command) enroll(ctx context.Context, name string, nodes []string) error {
	ctx, cancel := context.WithTimeout(ctx, promptTime)
	defer cancel()
	key, err := (&ssh.Dialer{}).PublicKey(ctx, ssh.Destination{Host: name})
	if err != nil {
		return err
	}
	if i := slices.IndexFunc(nodes, func(node string) bool { return isHere(ctx, node) }); i >= 0 {
		key = namedKey(key, nodes[i])
	}
	c.hint("Logging in to %s once, to install an SSH key.", name)
	c.hint("Debian and RHEL 9 refuse root's password by default. In that case, press Ctrl+C, and connect to this host with ssh -A.")
	// Package proc would start a process group, which cannot read the terminal.
	cmd := exec.CommandContext(ctx, "ssh", "-T", "-a", "-x", "-o", "ControlPath=none", "--", name, ssh.Script(ssh.AuthorizeScript))
	cmd.Stdin, cmd.Stderr = strings.NewReader(key+"\n"), c.stderr
	if cmd.Run() != nil {
		return errors.New("the key was not installed; if that host refuses root's password (PermitRootLogin), connect to this one with ssh -A")
	}
	return nil
}

// namedKey puts a node's name into the comment of its public key, so that revokeLogin finds the key of a dead host.
func namedKey(key, node string) string { return key[:strings.LastIndex(key, "@")+1] + node }

// restorableWithKeys is restorable for hosts that may have been installed afresh.
func (c *command) restorableWithKeys(ctx context.Context, nodes []string, text string) ([]*shellHost, error) {
	if !c.enrolls() {
		return c.restorable(ctx, nodes, text)
	}
	p := c.beginPreflight(ctx, nodes)
	if err := p.verdict(); err != nil {
		return nil, err
	}
	hosts, err := c.restorable(ctx, nodes, text)
	if err == nil {
		c.exchangeKeys(ctx, p)
	}
	for _, text := range p.problems { // a restore needs no login between the nodes
		c.warn("%s", text)
	}
	return hosts, err
}

// exchangeKeys lets each node log in to the others. The keys travel over the verified connections of this command.
func (c *command) exchangeKeys(ctx context.Context, p *preflight) {
	offers := wait.Map(p.names, len(p.names), func(name string) setup.Answer {
		return ask(ctx, p.hosts[name], setup.Question{OfferKeys: true, Login: without(p.names, name), AltNames: p.altNames})
	})
	for i, name := range p.names {
		admitted, hostKeys := "", map[string]string{}
		for j, other := range p.names {
			if key := offers[j].Keys.Login[name]; key != "" {
				admitted += namedKey(key, other) + "\n"
			}
			if offers[i].Keys.Login[other] != "" {
				hostKeys[other] = offers[j].Keys.Host
			}
		}
		p.addAll(name, offers[i].Problems)
		if len(hostKeys) > 0 {
			p.addAll(name, ask(ctx, p.hosts[name], setup.Question{Trust: hostKeys}).Problems)
		}
		if admitted == "" {
			continue
		}
		p.enrolled = true
		if _, err := p.hosts[name].script(ctx, ssh.AuthorizeScript, admitted); err != nil {
			p.add(name, "cannot install the SSH keys of the other nodes: %v", err)
		}
	}
	c.printIf(p.enrolled && len(p.problems) == 0, "Installed the SSH keys between the nodes.")
}
