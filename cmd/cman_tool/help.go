package main

import "fangnetz/internal/sys/getopt"

var help = getopt.Help{
	Name:    "cman_tool",
	Summary: "show and change cluster membership and votes",
	Usage:   []string{"COMMAND [options]"},
	Commands: []getopt.Item{
		{"status", "show quorum and votes as this node sees them"},
		{"nodes", "list all nodes and their membership status"},
		{"services", "show the fence domain and the DLM lockspaces"},
		{"version", "show the protocol and configuration versions"},
		{"wait", "wait until this node is a member"},
		{"join", "start cmand and join the cluster"},
		{"leave [remove] [force]", "leave the cluster and stop cmand; remove lowers the expected votes; force relocates services that are still running here"},
		{"leave all [force]", "stop all services in order, and then cmand on all nodes"},
		{"leave dry-run", "print which services would stop if this node left"},
		{"expected", "set the expected votes; first verify that the missing nodes are powered off, or you risk split brain"},
		{"votes", "set the votes of a node"},
		{"kill", "evict a node, which is then fenced"},
		{"debug", "not supported"},
	},
	Options: []getopt.Item{
		{"-a", "nodes: also show addresses"},
		{"-F FIELDS", "nodes: print only these comma-separated fields: id, name, type, addr, votes, exp, state"},
		{"-n NODE", "nodes, kill, votes: select a node; up to 10 times"},
		{"-e VOTES", "expected: the new number of expected votes"},
		{"-v VOTES", "votes: the node's new number of votes"},
		{"-r", "version: activate /etc/cluster/cluster.conf on all members"},
		{"-d", "version -r: report progress"},
		{"-w", "join, leave: wait for completion"},
		{"-q", "join, wait: wait for quorum"},
		{"-t SECONDS", "join, leave, wait: exit 2 after this timeout"},
		{"-D[MODE]", "join: how to treat an invalid cluster.conf: fail (default), warn or none; -D alone means none"},
		{"-V", "print the version"},
		{"-h", "print a short usage message"},
	},
	Ignored: "2ACcNkmoPpSXz",
	Examples: []string{
		"cman_tool status",
		"cman_tool nodes -F id,name,state",
		"cman_tool wait -q -t 60",
	},
}
