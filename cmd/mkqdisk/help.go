package main

import "fangnetz/internal/sys/getopt"

var help = getopt.Help{
	Name:    "mkqdisk",
	Summary: "create and list quorum disks",
	Usage:   []string{"-c DEVICE -l LABEL", "[-d] -L", "[-d] -f LABEL"},
	Options: []getopt.Item{
		{"-c DEVICE", "initialize the device as a quorum disk, after a prompt; this destroys its data"},
		{"-l LABEL", "the label of the new disk"},
		{"-L", "list all quorum disks"},
		{"-f LABEL", "show the quorum disk with this label"},
		{"-d", "also print the nodes' status blocks, to standard error"},
		{"-h", "print the RHCS usage message"},
	},
	Examples: []string{
		"mkqdisk -c /dev/mapper/mpathq -l prod-qdisk",
		"mkqdisk -d -f prod-qdisk",
	},
}
