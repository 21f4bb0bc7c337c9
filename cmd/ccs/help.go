package main

import "fangnetz/internal/sys/getopt"

// help returns the overview on a terminal. Otherwise it returns the RHCS usage message, and the overview goes to
// standard error if that is a terminal.
func (c *command) help() string {
	if getopt.IsTerminal(c.stdout) {
		return overview
	}
	c.hint("%s", overview)
	return usage
}

const overview = `Usage: ccs [-h <host> | -f <file>] <action>

Daily actions:
      --addvm <name> --activate
                               Make a VM highly available
      --releasevm <name>       Take a VM out of the cluster and leave it running
      --change <object> <name>=<value>...
                               Change attributes of a VM, node, fence device or
                               rm, and keep the others; -i accepts a fence device
                               or migration path that fails its test
      --prefer <service> <node>
                               Make a node the first choice for a VM or service;
                               accepts --dry-run
      --addmirror <name> <device>
                               Mirror a blank device between two nodes with DRBD,
                               as a disk for a VM; accepts --dry-run
      --lsservices, --lsnodes, --getconf
                               Show the configuration
      --sync --activate        Activate the edits of this node

Nodes:
      --start, --stop          Start or stop this node, or the one of -h
      --joinnode <node>=<bmc>  Check a host, and add it to the running cluster
      --retirenode <node>      Drain, stop, remove and erase a node
      --addbmc <node>=<bmc>... Check BMCs, and fence these nodes with them

The whole cluster:
      --setup <cluster> <node>=<bmc>...
                               Install SSH keys, check the hosts and their BMCs,
                               and create and start a cluster
      --startall, --stopall    Start or stop all nodes
      --setmail <address>      Have all nodes mail their alarms, and send a test
                               from each; accepts --dry-run
      --setwitness [<path>|none]
                               Give the cluster a witness, or move it
      --savecluster <file>     Back up cluster.conf, the VM records, and what is
                               disabled, frozen or drained
      --restorecluster <file>  Install a backup on all nodes of a stopped cluster

Options of --setup, --joinnode, --addbmc, --change and --setwitness:
      --bmc-user <user>, --password-file <file>, --dry-run
      --no-bmc                 Accept nodes without =<bmc>; only their watchdog
                               fences them, so a failover takes minutes
      --redfish                Use Redfish, not IPMI; --ssl-insecure accepts a
                               certificate that cannot be verified
      --second-link [<net>]    Make another network that the hosts share, such
                               as 192.168.10.0/24, a second cluster link;
                               a pair's direct cable needs no option
      --witness <path>|none    The shared directory, new file or block device for
                               the witness of a new cluster; default: a shared mount

Examples:
      ccs --setup alpha node1=node1-bmc node2=node2-bmc --bmc-user fence
      ccs --setup trial node1 node2 node3 --no-bmc
      ccs --addvm web --activate
      ccs --change vm:web recovery=relocate
      ccs --prefer vm:web node1

ccs --help | less shows the RHCS usage message, with all editing actions.
Fangnetz uses SSH in place of ricci. See ccs(8).
`
