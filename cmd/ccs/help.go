package main

import (
	"os"

	"golang.org/x/term"
)

// help returns the RHCS usage message. On a terminal, it appends a note on the differences from RHCS.
func (c *command) help() string {
	if f, ok := c.stdout.(*os.File); !ok || !term.IsTerminal(int(f.Fd())) {
		return usage
	}
	return usage + additions
}

const additions = `
The text above is the RHCS usage message. Fangnetz does not use ricci. It adds:

      --releasevm <name>       Take a VM out of the cluster and leave it running
      --retirenode <node>      Drain, stop, remove and erase a node
      --savecluster <file>     Back up cluster.conf, the intent and the VM records
      --restorecluster <file>  Install a backup on all nodes of a stopped cluster

See ccs(8) for all options, including --status.

Example:
      ccs -f next.conf --addvm web recovery=relocate
`
