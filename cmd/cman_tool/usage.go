package main

import (
	"fmt"
	"slices"
)

// usages holds the usage text of every operation except debug, which is not supported.
var usages = []struct{ operation, text string }{
	{"status", `  status             show this node's view of the cluster
`},
	{"nodes", `  nodes              show all nodes, members or not
      -a             also show addresses
      -n NAME        show only this node; may be repeated
      -F LIST        only these fields, without a heading:
                     id,name,type,addr,votes,exp,state
`},
	{"services", `  services           show the fence domain
`},
	{"version", `  version            show the protocol and the version of cluster.conf
      -r             push /etc/cluster/cluster.conf to all members
      -d             with -r: report progress
`},
	{"wait", `  wait               wait until this node is a member
      -q             wait until there is quorum
      -t SECONDS     exit with status 2 after this timeout
`},
	{"join", `  join               start cmand and join the cluster
      -w             wait until this node is a member
      -q             wait until there is quorum
      -t SECONDS     exit with status 2 after this timeout
      -D[MODE]       on invalid cluster.conf: fail, warn or none (the default
                     without MODE)
`},
	{"leave", `  leave [remove] [force]
                     leave the cluster and stop cmand; remove lowers the
                     expected votes; force relocates running services
      -w             wait until cmand has exited
      -t SECONDS     exit with status 2 after this timeout
`},
	{"expected", `  expected           set the cluster's expected votes
      -e VOTES       the new number of votes
`},
	{"votes", `  votes              set the votes of a node
      -v VOTES       the new number of votes
      -n NAME        the node to change (default: this node)
`},
	{"kill", `  kill               evict nodes, which are then fenced
      -n NAME        the node to evict; may be repeated
`},
}

// usage prints the usage of one operation, or of all operations if it is empty or unknown.
func (c *command) usage(operation string) {
	known := slices.ContainsFunc(usages, func(u struct{ operation, text string }) bool { return u.operation == operation })
	if !known {
		operation = ""
	}
	fmt.Fprint(c.stdout, "Usage:\n\ncman_tool <join|leave|kill|expected|votes|version|wait|status|nodes|services> [options]\n\n")
	for _, u := range usages {
		if operation == "" || u.operation == operation {
			fmt.Fprint(c.stdout, u.text)
		}
	}
	if operation == "" {
		fmt.Fprint(c.stdout, "\n  -h                 print this help\n  -V                 print the version\n")
	}
}
