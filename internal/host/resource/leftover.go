package resource

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
)

// An OCF agent finds its server through files. Without their disk, some agents fail to stop a server that has exited,
// and others report the stop of a server that still runs. The server's processes therefore decide.

// serverPattern returns what matches the command lines of the resource's server, or "" if they are unknown. mayKill
// is false if a signal is no way to stop that server.
func (t *task) serverPattern() (pattern string, mayKill bool) {
	attr := func(name string) string { return regexp.QuoteMeta(t.attr(name)) }
	switch t.call.Type {
	case "postgres-8":
		return `^\S*postgres .*config_file=` + attr("config_file") + " ", true
	case "mysql":
		return ` --pid-file=` + regexp.QuoteMeta(t.pidFile()) + " ", true
	case "named":
		return `^\S*named .*-c ` + attr("config_file") + " ", true
	case "openldap":
		return `^\S*slapd .*-[fF] ` + attr("config_file") + " ", true
	case "oracledb", "orainstance":
		return `^(ora_\w+_|oracle)` + attr("name") + ` |^` + attr("home") + `/*bin/`, false
	}
	return "", false
}

// confirmStop returns the result of a stop for which the OCF agent has returned `reported`.
func (t *task) confirmStop(reported error) error {
	pattern, mayKill := t.serverPattern()
	server, err := regexp.Compile(pattern)
	if unknown := pattern == "" || err != nil || mayKill && t.attr("config_file") == ""; unknown || !t.call.Started || t.ctx.Err() != nil {
		return reported
	}
	running := func() []int { return matching(server) }
	switch {
	case mayKill:
		return t.endServer(t.pidFile(), running)
	case len(running()) == 0:
		return nil
	}
	return reported
}

// matching returns the processes outside containers whose command line matches. A space ends each argument.
func matching(command *regexp.Regexp) []int {
	own, _ := os.Readlink("/proc/self/ns/pid")
	return slices.DeleteFunc(processes(), func(pid int) bool {
		namespace, _ := os.Readlink(fmt.Sprintf("/proc/%d/ns/pid", pid))
		return namespace != own || !command.MatchString(strings.Join(argumentsOf(pid), " "))
	})
}
