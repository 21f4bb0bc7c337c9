package main

import (
	"fmt"
	"regexp"
	"strings"

	"fangnetz/internal/sys/getopt"
)

// helpFor returns the help for the name under which the program was invoked.
func (f compatMode) helpFor(program string) *getopt.Help {
	switch program {
	case validateHelp.Name:
		return &validateHelp
	case dumpHelp.Name:
		return &dumpHelp
	case testHelp.Name:
		return &testHelp
	}
	h := toolHelp
	h.CommandUsage = func(name string) string {
		switch name {
		case "update":
			return updateHelp
		case "query":
			return queryUsage
		}
		s, _ := f.subcommand(name)
		return s.help()
	}
	return &h
}

// help returns the RHCS usage of a subcommand, with a placeholder added for each option's argument.
func (s subcommand) help() string {
	values := map[string]string{"configfile": "FILE", "outputfile": "FILE", "nodeid": "ID", "votes": "N", "fence_type": "DEVICE",
		"multicast": "ADDRESS", "ip": "ADDRESS", "autostart": "0|1", "exclusive": "0|1", "recovery": "POLICY", "type": "TYPE",
		"options": "LIST", "altname": "NAME", "domain": "NAME", "fs": "NAME", "script": "NAME"}
	text := regexp.MustCompile(`(?m)^( -\w( --\S+| <\w+>)? +| {20})`).ReplaceAllStringFunc(s.usage, func(option string) string {
		option = strings.TrimSpace(option)
		_, long, _ := strings.Cut(option, "--")
		return fmt.Sprintf(" %-24s", option+" "+values[long])
	})
	return strings.NewReplacer("Type of fencing to use", "Name of the node's fence device (see addfence)",
		"Recovery policy", "restart, restart-disable, relocate or disable").Replace(text)
}

const updateHelp = `Usage: ccs_tool update [--force] <file>

Validate the file and activate it on all members. Its config_version must be
greater than the active one. Use "ccs_tool diff <file>" to preview the effect.

A file that may be an outdated copy is refused if it would stop a running
service or drop a fence device. --force activates it nevertheless.

Example:

  ccs_tool update next.conf
`

var toolHelp = getopt.Help{
	Name:    "ccs_tool",
	Summary: "edit, validate and activate cluster.conf",
	Usage:   []string{"[-verbose] COMMAND [options] [arguments]", "COMMAND --help"},
	Commands: []getopt.Item{
		{"check [FILE]", "validate a configuration and show its effect on services"},
		{"diff [FILE]", "compare a configuration with the active one"},
		{"update FILE", "activate a configuration on all members"},
		{"history", "list previously active configurations"},
		{"rollback VERSION", "activate an earlier configuration again"},
		{"genkey", "change the corosync authentication key online"},
		{"query [-n] XPATH", "print a value from the active configuration"},
		{"create NAME", "create a skeleton cluster.conf"},
		{"addnodeids", "assign an ID to each node that has none"},
		{"addnode NAME", "add a node"},
		{"delnode NAME", "remove a node"},
		{"lsnode", "list nodes"},
		{"addfence NAME AGENT", "add a fence device"},
		{"delfence NAME", "remove a fence device"},
		{"lsfence", "list fence devices"},
		{"addfdomain NAME ...", "add a failover domain"},
		{"delfdomain NAME", "remove a failover domain"},
		{"lsfdomains", "list failover domains"},
		{"addvm NAME", "add a VM"},
		{"delvm NAME", "remove a VM"},
		{"lsvm", "list VMs"},
		{"addservice NAME", "add a service"},
		{"delservice NAME", "remove a service"},
		{"lsservice", "list services"},
		{"addscript NAME FILE", "add a script resource"},
		{"delscript NAME", "remove a script resource"},
		{"lsscript", "list script resources"},
		{"addip ADDRESS", "add an IP address resource"},
		{"delip ADDRESS", "remove an IP address resource"},
		{"lsip", "list IP address resources"},
		{"addfs NAME DEVICE DIR", "add a file system resource"},
		{"delfs NAME", "remove a file system resource"},
		{"lsfs", "list file system resources"},
	},
	Options: []getopt.Item{
		{"-verbose", "print more details"},
		{"-V", "print the version"},
		{"-h", "print the RHCS usage message"},
	},
	Examples: []string{
		"ccs_tool addvm web -d prefer1",
		"ccs_tool check -v",
		"ccs_tool update /etc/cluster/cluster.conf",
	},
}

var validateHelp = getopt.Help{
	Name:    "ccs_config_validate",
	Summary: "validate cluster.conf",
	Usage:   []string{"[options]"},
	Options: []getopt.Item{
		{"-f FILE, -l FILE", "validate FILE (default: /etc/cluster/cluster.conf)"},
		{"-r", "validate the active configuration"},
		{"-C LOADER", "configuration loader; only xmlconfig is supported"},
		{"-R VERSION", "require a config_version higher than VERSION"},
		{"-t FILE", "use FILE as the temporary copy"},
		{"-o", "overwrite an existing temporary file"},
		{"-n", "keep the temporary file"},
		{"-v", "print each step, and warnings"},
		{"-q", "print only errors"},
		{"-V", "print the version"},
		{"-h", "print a short usage message"},
	},
	Ignored: "u",
	Examples: []string{
		"ccs_config_validate -v -f new.conf",
	},
}

var testHelp = getopt.Help{
	Name:    "ccs_test",
	Summary: "query the active configuration from RHEL 5 scripts",
	Usage:   []string{"connect [force] [block] [CLUSTER]", "get DESCRIPTOR XPATH", "disconnect DESCRIPTOR"},
	Commands: []getopt.Item{
		{"connect", "check the connection to cmand and print a descriptor"},
		{"get", "print a value from the active configuration"},
		{"disconnect", "release a descriptor"},
	},
	Options: []getopt.Item{
		{"-V", "print the version"},
		{"-h", "print a short usage message"},
	},
	Examples: []string{
		"ccs_test get 1 /cluster/@name",
	},
}
