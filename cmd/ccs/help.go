package main

import "fangnetz/internal/sys/getopt"

// help returns the RHCS usage message. The additions follow it on a terminal, and otherwise go to standard error
// if that is one.
func (c *command) help() string {
	if getopt.IsTerminal(c.stdout) {
		return usage + additions
	}
	c.hint("%s", additions)
	return usage
}

const additions = `
The text above is the RHCS usage message. Fangnetz does not use ricci. It adds:

      --setup <cluster> <node>=<bmc>...
                               Install SSH keys, check the hosts and their BMCs,
                               and create and start a cluster
      --joinnode <node>=<bmc>  Check a host, and add it to the running cluster
      --change <object> <name>=<value>...
                               Change attributes of a VM, node, fence device or
                               rm, and keep the others; -i accepts a fence device
                               or migration path that fails its test
      --setwitness [<path>|none]
                               Give a running pair a witness, or move it
      --bmc-user <user>, --password-file <file>, --dry-run
                               Options of these four actions
      --witness <path>|none    The shared directory, new file or block device for
                               the witness of a new pair; default: a shared mount
      --releasevm <name>       Take a VM out of the cluster and leave it running
      --retirenode <node>      Drain, stop, remove and erase a node
      --savecluster <file>     Back up cluster.conf, the intent and the VM records
      --restorecluster <file>  Install a backup on all nodes of a stopped cluster

See ccs(8) for all options, including --status.

Examples:
      ccs --setup alpha node1=10.0.0.1 node2=10.0.0.2 --bmc-user fence
      ccs --addvm web --activate
      ccs --change vm:web recovery=relocate
`
