package main

import "fangnetz/internal/sys/getopt"

var help = getopt.Help{
	Name:    "lvmconf",
	Summary: "enable or disable cluster locking in lvm.conf",
	Usage:   []string{"--enable-cluster|--disable-cluster [OPTION]..."},
	Options: []getopt.Item{
		{"--enable-cluster", "set use_lvmlockd = 1; cmand then runs DLM and lvmlockd"},
		{"--disable-cluster", "set use_lvmlockd = 0"},
		{"--enable-halvm", "same as --disable-cluster"},
		{"--disable-halvm", "same as --disable-cluster"},
		{"--file FILE", "edit FILE instead of /etc/lvm/lvm.conf"},
		{"--services", "also enable or disable clvmd.service"},
		{"--startstopservices", "with --services, also start or stop it"},
	},
	Examples: []string{
		"lvmconf --enable-cluster",
	},
}
