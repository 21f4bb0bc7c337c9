package main

import "fangnetz/internal/sys/getopt"

var help = getopt.Help{
	Name:    "cmannotifyd",
	Summary: "run notification scripts when the cluster changes",
	Usage:   []string{"[options]"},
	Options: []getopt.Item{
		{"--test", "send a test message through the scripts in /etc/cluster/alert.d, and exit"},
		{"-d", "log the output of the scripts, which are in /etc/cluster/alert.d and /etc/cluster/cman-notify.d"},
		{"-f", "stay in the foreground (always the case)"},
		{"-V", "print the version"},
		{"-h", "print a short usage message"},
	},
	Examples: []string{
		"systemctl enable --now cmannotifyd",
		"cmannotifyd --test",
	},
}
