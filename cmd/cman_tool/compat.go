package main

import "fangnetz/internal/model/cluster"

// operations lists the subcommands of cman_tool (docs/dev/rhcs/cman.md, "cman_tool: command line").
var operations = []string{"join", "leave", "kill", "expected", "votes", "version", "wait", "status", "nodes", "services", "debug"}

// compatMode holds the behavior that differs between RHCS releases.
type compatMode struct {
	letters  string // short options in getopt(3) syntax
	protocol string
	votes    bool   // "status" shows this node's votes, and "nodes -F" has the votes, exp and state fields
	groups   bool   // "services" prints a table of groups; this flag also selects other RHCS 2.x behavior
	fenced   bool   // "nodes -f" shows how each node was last fenced
	daemon   string // the daemon's name in the error messages of "join"
}

func compatOf(r cluster.Release) compatMode {
	if r == cluster.Release2 {
		return compatMode{letters: "m:n:v:e:2p:c:i:N:t:o:k:F:VAwfqah?XDd::r:", protocol: "6.1.0", groups: true, fenced: true, daemon: "aisexec"}
	}
	return compatMode{letters: "m:n:v:e:2p:c:i:N:t:o:k:F:C:VAPwfqazh?XD::Sd::r::", protocol: "6.2.0", votes: true, daemon: "corosync"}
}
