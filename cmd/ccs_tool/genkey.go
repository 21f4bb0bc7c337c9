package main

import (
	"cmp"
	"fmt"
	"strings"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/conf"
)

// genkey asks cmand to generate and distribute a new corosync key, and prints whether the key is active.
func (c *command) genkey(q options) int {
	a, err := c.client.Genkey(q.ctx, wire.Genkey{Force: q.has('f')})
	if err != nil {
		fmt.Fprintln(c.stderr, noAnswer(err))
		return 1
	}
	file, nodes := a.File, strings.Join(a.Nodes, ", ")
	if a.Active {
		fmt.Fprintf(c.stdout, "A new corosync key is active on %s.\n", nodes)
	} else {
		file += conf.PendingKeySuffix
		fmt.Fprintf(c.stdout, "A new corosync key is stored on %s.\nIt is not active yet: %s.\n"+
			"Run this command again later, or activate the key with ccs --stopall and ccs --startall,\nwhich stop and start all services.\n",
			nodes, cmp.Or(a.Postponed, "this node's cmand is of an older release"))
	}
	for _, node := range a.Away {
		fmt.Fprintf(c.stderr, "%[1]s is offline and needs the key to join. When it is up, run: scp -p %[2]s %[1]s:%[2]s\n", node, file)
	}
	return 0
}
