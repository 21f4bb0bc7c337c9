package main

import (
	"context"
	"fmt"
	"io"
	"strings"

	"fangnetz/internal/model/cluster"
)

// status prints this node's view of the cluster (docs/dev/rhcs/cman.md, "cman_tool status").
func (c *command) status(ctx context.Context) int {
	m, err := c.client.Membership(ctx)
	if err != nil {
		return c.noAnswer()
	}
	renderStatus(c.stdout, m, c.compat)
	return 0
}

// The cman ports that the RHCS daemons bound, for the "Ports Bound" line.
const (
	portCman      = "0 "
	portRgmanager = "177 "
	portQdiskd    = "178 " // shown only for RHEL 6 and later
)

func renderStatus(w io.Writer, m cluster.VoteTable, f compatMode) {
	var local cluster.Voter
	members := 0
	for _, n := range m.Nodes {
		if n.Online {
			members++
		}
		if n.ID == m.Local {
			local = n
		}
	}
	line := func(format string, args ...any) { fmt.Fprintf(w, format+"\n", args...) }
	line("Version: %s", f.protocol)
	line("Config Version: %d", m.Cluster.ConfigVersion)
	line("Cluster Name: %s", m.Cluster.Name)
	line("Cluster Id: %d", m.Cluster.ID)
	line("Cluster Member: Yes")
	line("Cluster Generation: %d", m.Cluster.Generation)
	state, flags := "Cluster-Member", ""
	if m.TwoNode {
		flags = " 2node"
	}
	switch {
	case m.Leaving:
		state = "Leaving"
		flags += " Shutdown"
	case !local.Online:
		state = "Joining"
	}
	line("Membership state: %s", state)
	line("Nodes: %d", members)
	line("Expected votes: %d", m.Expected)
	if m.Device != nil && m.Device.Voting {
		line("Quorum device votes: %d", m.Device.Votes)
	}
	line("Total votes: %d", m.Total)
	if f.votes {
		line("Node votes: %d", local.Votes)
	}
	blocked := " "
	if !m.Quorate {
		blocked = "Activity blocked"
	}
	line("Quorum: %d %s", m.Quorum, blocked)
	// Three subsystems are always active: membership, configuration and fencing.
	ports, subsystems := portCman, 3
	if m.Manager {
		ports, subsystems = portCman+portRgmanager, 4
	}
	if m.Device != nil && m.Device.Disk != nil && f.votes {
		ports, subsystems = ports+portQdiskd, subsystems+1
	}
	line("Active subsystems: %d", subsystems)
	line("Flags:%s ", flags)
	line("Ports Bound: %s ", ports)
	line("Node name: %s", local.Name)
	line("Node ID: %d", m.Local)
	line("Multicast addresses: %s", each(m.Groups))
	line("Node addresses: %s", each(local.Addresses))
}

// each joins words, with a space after every word.
func each(words []string) string {
	var b strings.Builder
	for _, word := range words {
		b.WriteString(word + " ")
	}
	return b.String()
}
