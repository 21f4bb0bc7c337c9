package main

import "fangnetz/internal/sys/getopt"

var help = getopt.Help{
	Name:    "clustat",
	Summary: "show the status of the cluster, its nodes and its services",
	Usage:   []string{"[options]", "--history [SERVICE] [--json]"},
	Options: []getopt.Item{
		{"-s SERVICE", "show only this service; name a VM as vm:NAME"},
		{"-m NODE", "show only this node; exit 1 if it is offline"},
		{"-l", "show services in the long format"},
		{"-f", "list nodes as the membership layer reports them, without consulting cluster.conf"},
		{"-i SECONDS", "refresh at this interval; not with -x"},
		{"--watch", "refresh whenever the status changes"},
		{"--history [SERVICE]", "show past operations, who requested them, and their results"},
		{"-x", "print XML"},
		{"--json", "print JSON"},
		{"-Q", "print nothing; exit 0 if the cluster has quorum, otherwise 1"},
		{"-I", "print the local node ID"},
		{"--check", "print one line for Nagios or Icinga; exit 0 to 3"},
		{"--snmp", "run as a pass_persist handler for snmpd"},
		{"-v", "print the version"},
		{"-h", "print the RHCS usage message"},
	},
	Examples: []string{
		"clustat -l -s vm:web",
		"clustat --history vm:web",
		"clustat --watch --json",
	},
}
