package main

import (
	"slices"
	"strings"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/getopt"
)

// compatMode holds the behavior that differs between RHCS releases
// (docs/dev/rhcs/ccs_tool.md, "RHEL 5: differences in editing"). Each flag is true if the emulated release
// behaves as described.
type compatMode struct {
	release cluster.Release
	usage   string

	queries     bool // has the query subcommand
	resources   bool // has the subcommands for services, resources and failover domains
	distributes bool // runs "ccs_tool update" after each edit, and has the upgrade subcommand
	needsFence  bool // addnode requires a fence device
	serialised  bool // "create" uses the same XML format as the editing subcommands
	oneTooFew   bool // "create" omits the last node
	family      []subcommand
}

func compatOf(r cluster.Release) compatMode {
	f := compatMode{release: r, queries: true, resources: true}
	switch r {
	case cluster.Release3012:
		f.resources, f.oneTooFew = false, true
	case cluster.Release2:
		f = compatMode{release: r, distributes: true, needsFence: true, serialised: true}
	}
	f.usage = usageOf(f)
	f.family = subcommands(f)
	return f
}

func (f compatMode) subcommand(name string) (subcommand, bool) {
	i := slices.IndexFunc(f.family, func(s subcommand) bool { return s.name == name })
	if i < 0 {
		return subcommand{}, false
	}
	return f.family[i], true
}

// subcommand describes one subcommand and its options.
type subcommand struct {
	name    string
	letters string // short options in getopt(3) syntax
	long    []getopt.Long
	numbers string // letters of the options whose argument must be a non-negative integer
	least   int    // minimum number of operands
	needs   string // letters of the required options
	usage   string
	run     func(*command, options) int
	misused int // exit status after a usage error
}

// longs builds a table of long options from name:letter pairs such as `nodeid:n`. An option takes an
// argument if its letter is followed by a colon in spec.
func longs(spec, names string) []getopt.Long {
	var table []getopt.Long
	for word := range strings.FieldsSeq(names) {
		name, letter, _ := strings.Cut(word, ":")
		table = append(table, getopt.Long{Name: name, Letter: letter[0], Arg: strings.Contains(spec, letter+":")})
	}
	return table
}

// subcommands returns the subcommands of the emulated release, plus those that Fangnetz adds.
func subcommands(f compatMode) []subcommand {
	const files, fileWords = "c:o:h?", "configfile:c outputfile:o "
	letters, text, extra := files, fileWords, ""
	if f.distributes {
		letters, text, extra = "CF"+files, fileWords+"no_ccs:C force_ccs:F ", propagateUsage
	}
	edit := func(name, more, moreWords, numbers string, least int, head, tail string, change change) subcommand {
		return subcommand{name, more + letters, longs(more+letters, text+moreWords), numbers, least, "",
			"Usage: ccs_tool " + name + " [options] " + head + fileUsage + extra + helpUsage + tail,
			func(c *command, q options) int { return c.edit(q, change) }, 0}
	}
	list := func(name string, show show) subcommand {
		return subcommand{name, "c:vh?", longs("c:v", "configfile:c verbose:v"), "", 0, "",
			"Usage: ccs_tool " + name + " [options]\n" + listUsage,
			func(c *command, q options) int { return c.list(q, show) }, 0}
	}
	const name = "<name>\n"
	all := []subcommand{
		edit("addnode", "n:v:a:f:", "nodeid:n votes:v altname:a fence_type:f", "nv", 1,
			addnodeHead, addnodeTail(f), addNode),
		edit("delnode", "", "", "", 1, name, "", delNode),
		edit("addfence", "", "", "", 2, "<name> <agent> [param=value]\n", "", addFence),
		edit("delfence", "", "", "", 1, name, delfenceTail, delFence),
		{"addnodeids", "n:m:v" + files, longs("n:m:v"+files, fileWords+"nodeid:n multicast:m verbose:v"), "n", 0, "",
			addnodeidsHead + fileUsage + extra + helpUsage,
			func(c *command, q options) int { return c.addNodeIDs(q) }, 0},
		list("lsnode", lsNode),
		list("lsfence", lsFence),
	}
	// In RHCS 2.x, addfence and delfence had the long options of the listing subcommands, where
	// --verbose only printed the usage.
	if f.distributes {
		all[2].long = longs("c:", "configfile:c verbose:?")
		all[3].long = all[2].long
	}
	if f.needsFence {
		all[0].needs = "f"
	}
	if f.release == cluster.Release3012 {
		// RHCS 3.0.12 addnode accepts -C, a leftover from RHCS 2.x, but only prints the usage for it.
		all[0].letters += "C"
	}
	create := subcommand{"create", "2n:f:c:h?", longs("n:f:c:", "nodes:n fence:f configfile:c verbose:?"), "", 1, "", createUsage, (*command).create, 0}
	if f.serialised {
		create.letters, create.long, create.usage = "2c:h?", longs("c:", "configfile:c verbose:?"), createUsage2
	}
	all = append(all, create,
		edit("addvm", "a:d:x:r:", "autostart:a domain:d exclusive:x recovery:r", "ax", 1, addvmHead, addvmTail, addVM),
		edit("delvm", "", "", "", 1, name, "", del(vms)),
		list("lsvm", lsVM),
		subcommand{"check", "c:tvh?", longs("c:", "try:t configfile:c verbose:v help:h"), "", 0, "", checkUsage, (*command).check, 1},
		subcommand{"diff", "c:h?", longs("c:", "configfile:c help:h"), "", 0, "", diffUsage, (*command).diff, 2},
		subcommand{"history", "h?", longs("", "help:h"), "", 0, "", historyUsage, (*command).history, 1},
		subcommand{"rollback", "nh?", longs("", "dry-run:n help:h"), "", 1, "", rollbackUsage, (*command).rollback, 1},
		subcommand{"genkey", "fh?", longs("", "force:f help:h"), "", 0, "", genkeyUsage, (*command).genkey, 1})
	if !f.resources {
		return all
	}
	return append(all,
		edit("addservice", "a:d:x:r:f:s:i:", "autostart:a domain:d exclusive:x recovery:r fs:f script:s ip:i", "ax", 1,
			addserviceHead, "", addService),
		edit("addscript", "", "", "", 2, "<name> <path_to_script>\n", "", addScript),
		edit("addip", "", "", "", 1, "<IP_address>\n", "", addIP),
		edit("addfs", "t:p:kus", "type:t options:p force_fsck:k force_unmount:u self_fence:s", "", 3, addfsHead, "", addFS),
		edit("addfdomain", "pr", "ordered:p restricted:r", "", 2, addfdomainHead, "", addFDomain),
		edit("delservice", "", "", "", 1, name, "", del(services)),
		edit("delscript", "", "", "", 1, name, "", del(scripts)),
		edit("delip", "", "", "", 1, name, "", del(ips)),
		edit("delfs", "", "", "", 1, name, "", del(filesystems)),
		edit("delfdomain", "", "", "", 1, name, "", del(fdomains)),
		list("lsservice", lsService),
		list("lsscript", lsScript),
		list("lsip", lsIP),
		list("lsfs", lsFS),
		list("lsfdomains", lsFDomains),
	)
}
