package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"fangnetz/internal/admin/backup"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// live is a snapshot of a running, quorate cluster, taken from one member when the command began.
type live struct {
	*shellHost
	text   []byte // the active cluster.conf
	config *conf.Config
	state  cluster.Status
	votes  cluster.VoteTable
	// advice is what the latest precheck has found to be a likely slip. Unlike a warning, it never refuses a change.
	advice []string
}

// shellOn connects to a host for commands that need its files or cmand's full API.
func (c *command) shellOn(ctx context.Context, name string) (*shellHost, error) {
	h, err := c.reach(ctx, name)
	if m, ok := h.(*shellHost); ok && err == nil {
		return m, nil
	}
	return nil, fmt.Errorf("cannot reach %s over SSH", name) // command.reach has already printed the cause
}

// openLive reads the cluster's state and active configuration from the host that the options name.
func (c *command) openLive(ctx context.Context) (*live, error) {
	if c.q.has("file") {
		return nil, errors.New("the command works on the running cluster and does not accept -f")
	}
	m, err := c.shellOn(ctx, c.hostName())
	if err != nil {
		return nil, err
	}
	l := &live{shellHost: m}
	if l.state, l.votes, err = m.status(ctx); err != nil {
		return nil, fmt.Errorf("%s: %w", c.hostName(), err)
	}
	if !l.state.Quorate {
		return nil, errors.New(strings.TrimSuffix(c.hostName()+" has no quorum: "+l.state.Waiting, ": "))
	}
	active, err := m.client.Config(ctx, 0)
	if err != nil {
		return nil, m.unanswered(err)
	}
	l.text = active.Text
	c.seen.Store(new(l.text))
	l.config, err = backup.Load(l.text)
	return l, err
}

// membership returns the names of the nodes that are online, and of the others.
func (l *live) membership() (members, offline []string) {
	for _, node := range l.config.Nodes {
		if l.state.Member(node.ID).Online {
			members = append(members, node.Name)
		} else {
			offline = append(offline, node.Name)
		}
	}
	return members, offline
}

// act asks cmand to perform an action on a service or node. It returns an error unless cmand reports success.
func (l *live) act(ctx context.Context, a wire.Action) error {
	answer, err := l.client.Act(ctx, a)
	if err != nil {
		return l.unanswered(err)
	}
	if answer.Result != cluster.Success {
		return errors.New(cmp.Or(answer.Problem, answer.Result.String()))
	}
	return nil
}

// precheck validates a new configuration, so that errors are found before the command changes anything.
// precheck returns the warnings about the file.
func (l *live) precheck(ctx context.Context, next []byte) (warnings []string, err error) {
	answer, err := l.client.Check(ctx, next)
	if errors.Is(err, &wire.Refusal{Code: wire.Busy}) {
		return nil, err
	}
	if err != nil {
		return nil, l.unanswered(err)
	}
	var problems []string
	l.advice = nil
	for i, f := range append(answer.Findings, answer.Effects...) {
		switch {
		case f.New:
			l.advice = append(l.advice, f.Message)
		case f.Severity == conf.Warning.String() && i < len(answer.Findings):
			warnings = append(warnings, f.Message)
		case f.Severity == conf.Error.String():
			problems = append(problems, f.Message)
		}
	}
	if len(problems) > 0 {
		return nil, fmt.Errorf("the resulting cluster.conf would be refused: %s", strings.Join(problems, "; "))
	}
	return warnings, nil
}

// script runs a shell script with a timeout.
func (m *shellHost) script(ctx context.Context, text, stdin string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, fileTime)
	defer cancel()
	return m.shell(ctx, text, stdin)
}

// activate activates an edit of version `base`, which must still be active.
func (l *live) activate(ctx context.Context, base int, next []byte) error {
	_, err := l.push(ctx, string(next), strconv.Itoa(base))
	return err
}
