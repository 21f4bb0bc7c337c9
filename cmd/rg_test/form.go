package main

import "fangnetz/internal/model/cluster"

// form is what differs between the releases of the original (services, "RHEL 5
// and 3.0").
type form struct {
	release cluster.Release
	states  bool // the tree shows each place's state
}

func formOf(r cluster.Release) form {
	return form{release: r, states: r == cluster.Release318}
}
