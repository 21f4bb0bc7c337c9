package main

import "fangnetz/internal/sys/getopt"

var help = getopt.Help{
	Name:    "clusvcadm",
	Summary: "start, stop and move cluster services and VMs",
	Usage:   []string{"ACTION [-m NODE | -F] [--dry-run] [-q]"},
	Options: []getopt.Item{
		{"-e SERVICE", "enable and start the service, by default on this node; name a VM as vm:NAME"},
		{"-d SERVICE", "stop and disable the service; also clears the failed state"},
		{"-s SERVICE", "stop the service until it is enabled or a node joins or leaves"},
		{"-R SERVICE", "restart the service on its current node"},
		{"-r SERVICE", "relocate: stop the service and start it on another node"},
		{"-M SERVICE", "live-migrate a VM to the node given with -m"},
		{"--abort VM", "cancel the VM's live migration; the VM keeps running on the source"},
		{"-Z SERVICE", "freeze: suspend status checks and recovery"},
		{"-U SERVICE", "unfreeze the service"},
		{"-c SERVICE", "convalesce: start the service's failed non-critical resources"},
		{"--console VM", "open the VM's serial console on the node that runs it; leave with Ctrl+]"},
		{"--sync VM", "wait until all members have stored the VM's definition, disk chain and TPM"},
		{"--drain NODE", "move all services off the node for maintenance"},
		{"--undrain NODE", "return the node to service and move the services back"},
		{"--rebalance", "live-migrate VMs to even out memory and resolve anti-affinity violations"},
		{"--maintenance on|off", "suspend or resume fencing and recovery in the whole cluster, for network work"},
		{"-l", "lock: prevent services from starting on any node"},
		{"-u", "unlock: allow services to start"},
		{"-S", "show whether services are locked"},
		{"-m NODE, -n NODE", "the target node for -e, -r and -M"},
		{"-F", "with -e: let the failover domain choose the node"},
		{"--force", "with --maintenance on: proceed although DLM lockspaces exist"},
		{"--dry-run", "show what the action would do, and change nothing"},
		{"-q", "print only usage and connection errors"},
		{"-v", "print the version"},
		{"-h", "print the RHCS usage message"},
	},
	Examples: []string{
		"clusvcadm -e vm:web",
		"clusvcadm -M vm:web -m node2",
		"clusvcadm --drain node1 --dry-run",
	},
}
