package main

import "fangnetz/internal/sys/getopt"

var help = getopt.Help{
	Name:    "rg_test",
	Summary: "inspect resource trees and run resource agents manually",
	Usage:   []string{"[AGENT_DIRECTORY] COMMAND"},
	Commands: []getopt.Item{
		{"rules", "show each resource type's attributes and actions"},
		{"test FILE", "show the resources, resource trees and failover domains in a cluster.conf"},
		{"test FILE OP TYPE NAME", "run OP (start, stop, status, or migrate followed by a target node) on a resource and its children; this bypasses the cluster, so disable or freeze the service first"},
		{"noop FILE OP TYPE NAME", "show which agents test would run"},
		{"delta OLD NEW", "show what a configuration update would stop and start"},
	},
	Options: []getopt.Item{
		{"-h", "print the RHCS usage message"},
	},
	Examples: []string{
		"rg_test test /etc/cluster/cluster.conf",
		"rg_test noop /etc/cluster/cluster.conf start service web",
	},
}
