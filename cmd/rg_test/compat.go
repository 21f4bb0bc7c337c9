package main

import "fangnetz/internal/model/cluster"

// compatMode holds the behavior that differs between RHCS releases (docs/dev/rhcs/services.md, "RHEL 5 and 3.0").
type compatMode struct {
	release cluster.Release
	states  bool // the resource tree shows the state of each entry
}

func compatOf(r cluster.Release) compatMode {
	return compatMode{release: r, states: r == cluster.Release318}
}
