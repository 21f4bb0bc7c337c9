package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/getopt"
)

const toolUsage = `Usage:

fence_tool <ls|join|leave|dump> [options]

  ls                 show the fence domain
  join               wait for this node to join the fence domain
  leave              check whether this node can leave the fence domain
  dump               show the fencing history

  -n                 ls: list all nodes and how each was last fenced
  -t SECONDS         join: timeout for connecting to cmand
  -q SECONDS         join: wait this long for quorum, then continue
  -m SECONDS         join: wait this long for all nodes, then continue
  -w SECONDS         join: wait this long for the join to complete
                     (-1 means no timeout; the default is not to wait)
  -h                 print this help
  -V                 print the version
`

const oldToolUsage = `Usage:

fence_tool <join|leave|dump> [options]

  -w                 wait for the join to complete
  -t SECONDS         timeout (default: 300)
  -Q                 fail if there is no quorum
  -h                 print this help
  -V                 print the version
`

// tool implements fence_tool (docs/dev/rhcs/cman.md, "fence_tool").
func (c *command) tool(ctx context.Context, args []string) int {
	letters, numbers, usage := toolLetters, "tqmw", toolUsage
	if c.old {
		letters, numbers, usage = "wt:QVhS", "t", oldToolUsage
	}
	l, status, ok := c.parse(args, letters, numbers, usage)
	if !ok {
		return status
	}
	operation := ""
	for _, word := range l.operands {
		known := word == "join" || word == "leave" || word == "dump" || word == "ls" && !c.old
		switch {
		case !known:
			return c.die("unknown option %s\n", word)
		case operation != "":
			return c.die("can't specify two operations\n")
		}
		operation = word
	}
	switch operation {
	case "ls":
		return c.ls(ctx, l.has('n'))
	case "dump":
		return c.dump(ctx)
	case "leave":
		return c.leave(ctx)
	case "join":
		getopt.Changing(c.stdout)
		if c.old {
			return c.oldJoin(ctx, l)
		}
		return c.join(ctx, l)
	}
	return c.die("no operation specified\n")
}

// ls prints the fence domain. If cmand is unreachable, it prints nothing and returns 1.
func (c *command) ls(ctx context.Context, all bool) int {
	st, err := c.client.Status(ctx)
	if err != nil {
		return 1
	}
	var past []cluster.Entry
	if all {
		if past, err = c.client.History(ctx, ""); err != nil {
			fmt.Fprintln(c.stderr, "fenced query error -1")
			return 1
		}
	}
	domain := st.FenceDomain()
	fmt.Fprint(c.stdout, domain.List())
	if all {
		renderNodes(c.stdout, st, domain, past)
	}
	fmt.Fprintln(c.stdout)
	return 0
}

// renderNodes lists every node and how it was last fenced.
func renderNodes(w io.Writer, st cluster.Status, domain cluster.FenceDomain, past []cluster.Entry) {
	bit := map[bool]int{true: 1}
	fmt.Fprintln(w, "all nodes")
	nodes := slices.SortedFunc(slices.Values(st.Members), func(a, b cluster.Member) int { return cmp.Compare(a.ID, b.ID) })
	for _, n := range nodes {
		if n.QuorumDevice {
			continue
		}
		var master cluster.NodeID
		how := "none"
		for _, e := range past {
			if e.What == cluster.EntryFence && e.To == n.ID && e.Result == cluster.Success {
				master, how = e.From, string(e.Fencing().Kind)
			}
		}
		fmt.Fprintf(w, "nodeid %d member %d victim %d last fence master %d how %s\n", n.ID, bit[domain.Members.Has(n.ID)], bit[domain.Victims.Has(n.ID)], master, how)
	}
}

// dump prints the fence and unfence operations in this node's history, oldest first.
func (c *command) dump(ctx context.Context) int {
	st, err := c.client.Status(ctx)
	if err != nil {
		return c.die("dump: can't communicate with fenced")
	}
	past, err := c.client.History(ctx, "")
	if err != nil {
		return c.die("dump: can't communicate with fenced")
	}
	for _, e := range past {
		if e.What == cluster.EntryFence || e.What == cluster.EntryUnfence {
			fmt.Fprintf(c.stdout, "%d %s\n", e.Ended/1000, formatEntry(st, e))
		}
	}
	return 0
}

// formatEntry formats a history entry like a line in the log of RHCS's fenced.
func formatEntry(st cluster.Status, e cluster.Entry) string {
	text := string(e.What) + " " + st.NodeName(e.To, "Node"+e.To.String())
	switch {
	case e.Result != cluster.Success:
		text += " failed"
	case e.What == cluster.EntryFence && e.Fencing().Kind == cluster.FencedByOverride:
		text += " overridden by administrator intervention"
	default:
		text += " success"
	}
	switch {
	case e.By != "":
		text += " by " + e.By
	case e.From != 0:
		text += " by " + st.NodeName(e.From, "Node"+e.From.String())
	}
	if e.Reason != "" {
		text += ": " + strings.Join(strings.Fields(e.Reason), " ")
	}
	return text
}

// leave only checks whether this node may leave the fence domain, and fails while services run on it.
// The node actually leaves when cmand exits.
func (c *command) leave(ctx context.Context) int {
	st, err := c.client.Status(ctx)
	switch {
	case err != nil && c.old:
		return c.die("can't communicate with fenced")
	case err != nil:
		return c.die("leave: can't communicate with fenced")
	}
	busy := false
	for _, s := range st.Services {
		if s.Owner != st.Local || s.State == cluster.Stopped || s.State == cluster.Disabled || s.State == cluster.Failed {
			continue
		}
		busy = true
		if c.old {
			return c.die("cannot leave, service %s is running on this node", s.Name)
		}
		fmt.Fprintf(c.stderr, "found service %s\n", s.Name)
	}
	if busy {
		return c.die("cannot leave due to active systems")
	}
	return 0
}
