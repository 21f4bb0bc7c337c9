package main

import (
	"strings"

	"fangnetz/internal/model/cluster"
)

// compatMode holds the behavior that differs between RHCS releases
// (docs/dev/rhcs/clustat.md, "Differences between versions").
type compatMode struct {
	release cluster.Release
	usage   string // format string; its one argument is the program's name

	asksForVersion bool // -v fails if cmand is not running
	fastList       bool // -f lists the corosync membership instead of the configured nodes
	flags          bool // text output shows the services' flags
	xmlFlags       bool // -x shows the services' flags
	headingFirst   bool // -m and -s print the heading even if nothing matches
	needsStates    bool // text output fails if service states are unavailable
}

// compatFor returns the form that RHCS_COMPAT selects. RHEL 5.3 added the service flags to the output of -x, so
// "5" means 5.3 and later, and "5.2" means the earlier releases.
func compatFor(compat string) compatMode {
	f := compatOf(cluster.ReleaseOf(compat))
	f.xmlFlags = f.xmlFlags || compat == "5"
	return f
}

func compatOf(r cluster.Release) compatMode {
	f := compatMode{release: r, usage: usage}
	switch r {
	case cluster.Release318:
		f.fastList, f.flags, f.xmlFlags = true, true, true
		return f
	case cluster.Release2:
		f.headingFirst = true
	}
	f.asksForVersion, f.needsStates = true, true
	f.usage = strings.NewReplacer(
		"version and exit", "version & cluster plugin and exit",
		"-Q                 ", "-Q\t\t\t", "-f                 ", "-f\t\t\t", "-l                 ", "-l\t\t\t",
	).Replace(usage)
	return f
}

const usage = `usage: %s <options>
    -i <interval>      Refresh every <interval> seconds.  May not be used
                       with -x.
    -I                 Display local node ID and exit
    -m <member>        Display status of <member> and exit
    -s <service>       Display status of <service> and exit
    -v                 Display version and exit
    -x                 Dump information as XML
    -Q                 Return 0 if quorate, 1 if not (no output)
    -f                 Enable fast clustat reports
    -l                 Use long format for services

`
