package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"fangnetz/internal/model/cluster"
)

// nodes lists all nodes, or those named with -n, in ID order (docs/dev/rhcs/cman.md, "cman_tool nodes").
func (c *command) nodes(ctx context.Context, q options) int {
	m, err := c.client.Membership(ctx)
	if err != nil {
		return c.noAnswer()
	}
	if d := m.Device; d != nil {
		m.Nodes = slices.Insert(m.Nodes, 0, cluster.Voter{Name: d.Name, Online: d.Voting, Votes: d.Votes, Joined: d.Since})
	}
	if q.names != nil {
		m.Nodes = slices.DeleteFunc(m.Nodes, func(n cluster.Voter) bool { return !slices.Contains(q.names, n.Name) })
	}
	if q.has('F') {
		renderFields(c.stdout, m, strings.Split(q.options['F'], ","), c.compat)
		return 0
	}
	fenced := func(cluster.Voter) {}
	if q.has('f') {
		st, err := c.client.Status(ctx)
		past, perr := c.client.History(ctx, "")
		if err != nil || perr != nil {
			return c.noAnswer()
		}
		fenced = func(n cluster.Voter) { renderFenced(c.stdout, n, st, past, c.zone) }
	}
	renderNodes(c.stdout, m, q.has('a'), fenced, c.zone)
	return 0
}

// renderFenced prints how a node was last fenced, and whether it is waiting to be fenced
// (docs/dev/rhcs/cman.md, "cman_tool nodes"). As in fence_tool, the method is an agent, "external" for
// fence_node, or "override" for an administrator's confirmation.
func renderFenced(w io.Writer, n cluster.Voter, st cluster.Status, past []cluster.Entry, zone *time.Location) {
	last := -1
	for i, e := range past {
		if e.What == cluster.EntryFence && e.To == n.ID && e.Result == cluster.Success {
			last = i
		}
	}
	if last >= 0 {
		fmt.Fprintf(w, "       Last fenced:   %-15s by %s\n", time.UnixMilli(past[last].Ended).In(zone).Format(time.DateTime), past[last].Fencing().Kind)
	}
	if st.AwaitsFencing(n.ID) {
		fmt.Fprintln(w, "       Node has not been fenced since it went down")
	}
}

// renderNodes prints the table of nodes. After each row, it calls `more` to print further lines about that
// node.
func renderNodes(w io.Writer, m cluster.VoteTable, addresses bool, more func(cluster.Voter), zone *time.Location) {
	fmt.Fprintln(w, "Node  Sts   Inc   Joined               Name")
	for _, n := range m.Nodes {
		joined := ""
		if n.Online && n.Joined != 0 {
			joined = time.Unix(n.Joined, 0).In(zone).Format(time.DateTime)
		}
		fmt.Fprintf(w, "%4d   %s  %5d   %19s  %s\n", n.ID, letter(n), n.Incarnation, joined, n.Name)
		more(n)
		if addresses && len(n.Addresses) > 0 {
			fmt.Fprintf(w, "       Addresses: %s\n", each(n.Addresses))
		}
	}
}

// letter returns the value of the Sts column.
func letter(n cluster.Voter) string {
	if n.Online {
		return "M"
	}
	return "X"
}

// maxFields is the maximum number of fields for -F. Further fields are ignored.
const maxFields = 10

// renderFields prints one line per node with the given fields. It skips unknown fields.
func renderFields(w io.Writer, m cluster.VoteTable, fields []string, f compatMode) {
	for _, n := range m.Nodes {
		values := map[string]string{"id": n.ID.String(), "name": n.Name, "type": letter(n), "addr": strings.Join(n.Addresses, ",")}
		if f.votes {
			values["votes"], values["exp"], values["state"] = strconv.Itoa(n.Votes), strconv.Itoa(m.Expected), "Dead"
			if n.Online {
				values["state"] = "Member"
			}
		}
		for _, field := range fields[:min(len(fields), maxFields)] {
			if value, ok := values[field]; ok {
				fmt.Fprintf(w, "%s ", value)
			}
		}
		fmt.Fprintln(w)
	}
}
