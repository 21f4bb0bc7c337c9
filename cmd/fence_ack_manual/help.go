package main

import "fangnetz/internal/sys/getopt"

var help = getopt.Help{
	Name:    "fence_ack_manual",
	Summary: "confirm that a node awaiting fencing is powered off",
	Usage:   []string{"[-n] NODE"},
	Options: []getopt.Item{
		{"-n NODE", "the node to treat as fenced; -n is optional. First verify that the node is powered off: its services will start elsewhere, and two running copies corrupt shared storage. Type \"absolutely\" at the prompt. Refused while a proven BMC reports the node on."},
		{"-h", "print the RHCS usage message"},
	},
	Examples: []string{
		"fence_ack_manual node2",
	},
}
