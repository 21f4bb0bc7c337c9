package main

import (
	"context"
	"fmt"
	"strings"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
)

// drain drains or undrains a node and shows the services as they move. It prints one line when a
// migration begins and one when a service has arrived. On a terminal, a status line shows the overall
// progress.
func (c *command) drain(ctx context.Context, a wire.Action, st cluster.Status, name string) int {
	if !st.Manager.Running {
		fmt.Fprintln(c.stdout, "Could not connect to resource group manager")
		return 1
	}
	m := newMoves(st, a.Target, a.Verb == cluster.Undrain)
	if a.Verb == cluster.Drain {
		fmt.Fprintf(c.stdout, "Draining %s: %s running\n", name, running(m.left()))
	} else {
		fmt.Fprintf(c.stdout, "Undraining %s\n", name)
	}
	f, columns, onTerminal := c.terminal()
	show := func(lines []string, last string) {
		if onTerminal {
			fmt.Fprint(f, "\r\x1b[K")
		}
		for _, line := range lines {
			fmt.Fprintln(c.stdout, line)
		}
		if onTerminal {
			fmt.Fprintf(f, "%.*s", columns-1, last)
		}
	}
	answer, err := c.acrossRestarts(ctx, func() (wire.Answer, error) {
		// If the event stream fails, the moves are shown only at the end.
		stop := c.watch(ctx, func(ev wire.Event) { show(m.lines(ev), m.count()+m.progress(ev)) })
		defer show(nil, "")
		defer stop()
		return c.client.Act(ctx, a)
	}, func(st cluster.Status) bool { return st.Member(a.Target).Drained == (a.Verb == cluster.Drain) })
	if err != nil {
		return c.noAnswer(err)
	}
	if st, err := c.status(ctx); err == nil {
		// Show the moves that finished after the last event.
		show(m.lines(wire.Event{Status: st}), "")
		if a.Verb == cluster.Drain {
			show(m.stranded(st), "")
		}
	}
	c.drained(a, answer, name)
	fmt.Fprint(c.stderr, answer.Warnings)
	if was := m.idle(); was != "" && answer.Result == cluster.Success {
		c.hint("Nothing has changed: %s was %s.", name, was)
	}
	return answer.Result.ExitStatus()
}

// drained prints the result of a drain or undrain.
func (c *command) drained(a wire.Action, answer wire.Answer, name string) {
	switch result := c.compat.release.Message(answer.Result); {
	case answer.Result == cluster.Success && a.Verb == cluster.Drain:
		fmt.Fprintf(c.stdout, "%s is drained: no service will start on it until you run clusvcadm --undrain\n", name)
	case answer.Result == cluster.Success:
		fmt.Fprintf(c.stdout, "%s is no longer drained\n", name)
	case answer.Result == cluster.Failure && a.Verb == cluster.Drain:
		fmt.Fprintf(c.stdout, "%s: %s is drained, but some services could not be moved\n", result, name)
	default:
		fmt.Fprintf(c.stdout, "%s\n", result)
	}
	if answer.Problem != "" {
		fmt.Fprintf(c.stdout, "  %s\n", strings.ReplaceAll(answer.Problem, "\n", "\n  "))
	}
}

// running formats a service count, such as "1 service".
func running(n int) string {
	switch n {
	case 0:
		return "no services"
	case 1:
		return "1 service"
	}
	return fmt.Sprintf("%d services", n)
}

// moves tracks the services that move from or to a node.
type moves struct {
	node   cluster.NodeID
	back   bool // true for an undrain, in which services move back to the node
	before cluster.Status
	total  int                       // number of services on the node at the beginning
	owner  map[string]cluster.NodeID // the node on which each service last ran
	size   map[string]uint64         // memory size of each VM whose migration was shown
	busy   map[string]string         // why each VM was last shown as busy
}

func newMoves(st cluster.Status, node cluster.NodeID, back bool) *moves {
	m := &moves{node: node, back: back, before: st, owner: map[string]cluster.NodeID{}, size: map[string]uint64{}, busy: map[string]string{}}
	for _, s := range st.Services {
		if s.State == cluster.Started {
			m.owner[s.Name] = s.Owner
		}
	}
	m.total = m.left()
	return m
}

// left counts the services on the node.
func (m *moves) left() int {
	n := 0
	for _, owner := range m.owner {
		if owner == m.node {
			n++
		}
	}
	return n
}

// idle describes the earlier state of the node if the request had nothing to do, and is otherwise empty.
func (m *moves) idle() string {
	switch drained := m.before.Member(m.node).Drained; {
	case m.left() != m.total:
	case m.back && !drained:
		return "not drained"
	case !m.back && drained && m.total == 0:
		return "already drained"
	}
	return ""
}

// lines returns the output lines for the changes since the previous event.
func (m *moves) lines(ev wire.Event) []string {
	var lines []string
	for _, g := range ev.Migrations {
		if !m.concerns(g) {
			continue
		}
		size, shown := m.size[g.Service]
		if m.size[g.Service] = max(size, g.Total); !shown {
			lines = append(lines, fmt.Sprintf("%s is migrating from %s to %s", g.Service, memberName(m.before, g.From), memberName(m.before, g.To)))
		}
	}
	for _, s := range ev.Status.Services {
		if waits := !m.back && s.Owner == m.node && s.Busy != ""; waits && m.busy[s.Name] != s.Busy {
			m.busy[s.Name] = s.Busy
			delete(m.size, s.Name)
			lines = append(lines, fmt.Sprintf("Waiting for %s, which is busy: %s", s.Name, s.Busy))
		}
		before := m.owner[s.Name]
		if s.State != cluster.Started || s.Owner == before {
			continue // the service is still moving, or has not moved
		}
		m.owner[s.Name] = s.Owner
		switch {
		case before == m.node:
			lines = append(lines, fmt.Sprintf("%s is now running on %s, %d left", s.Name, memberName(m.before, s.Owner), m.left()))
		case m.back && s.Owner == m.node:
			lines = append(lines, fmt.Sprintf("%s is now running on %s", s.Name, memberName(m.before, s.Owner)))
		}
	}
	return lines
}

func (m *moves) concerns(g cluster.Migration) bool {
	return g.From == m.node || m.back && g.To == m.node
}

// count returns the "[n/total moved]" prefix for a drain. Unlike moves.progress, it includes relocations, and
// migrations that finish before their first progress report.
func (m *moves) count() string {
	if m.back || m.total == 0 {
		return ""
	}
	return fmt.Sprintf("[%d/%d moved] ", max(0, m.total-m.left()), m.total)
}

// progress formats the combined progress of all migrations, followed by the percentage of each running one.
// A VM that has not started to migrate, or that finished before its first progress report, is assumed to
// have the mean memory size of the others.
func (m *moves) progress(ev wire.Event) string {
	var all cluster.Progress
	var parts []string
	for _, g := range ev.Migrations {
		if m.concerns(g) {
			parts = append(parts, fmt.Sprintf("%s %.0f %%", g.Service, g.Percent()))
			all.Remaining += g.Remaining
			all.Rate += g.Rate
			all.DirtyRate += g.DirtyRate
			all.Pass = max(all.Pass, g.Pass)
		}
	}
	if len(parts) == 0 {
		return ""
	}
	var measured, waiting, unmeasured uint64
	for _, size := range m.size {
		all.Total += size
		measured += min(size, 1)
	}
	for _, s := range m.before.Services {
		leaves := !m.back && s.Owner == m.node && s.State == cluster.Started && strings.HasPrefix(s.Name, "vm:")
		switch {
		case !leaves || m.size[s.Name] > 0:
		case m.owner[s.Name] == m.node:
			waiting++
		default:
			unmeasured++
		}
	}
	mean := all.Total / max(measured, 1)
	all.Total += mean * (waiting + unmeasured)
	all.Remaining += mean * waiting
	return fmt.Sprintf("%s (%s)", describe(all), strings.Join(parts, ", "))
}

// stranded returns a line for each service that left the node but did not start elsewhere.
func (m *moves) stranded(st cluster.Status) []string {
	var lines []string
	for _, s := range st.Services {
		if m.owner[s.Name] == m.node && s.Owner != m.node {
			lines = append(lines, fmt.Sprintf("%s is %s", s.Name, s.State))
		}
	}
	return lines
}
