package main

import "fangnetz/internal/model/cluster"

// form holds the behavior that differs between RHCS releases (docs/dev/rhcs/services.md, "RHEL 5 and 3.0").
type form struct {
	release cluster.Release
	states  bool // the resource tree shows the state of each entry
}

func formOf(r cluster.Release) form {
	return form{release: r, states: r == cluster.Release318}
}
