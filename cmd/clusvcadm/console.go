package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"

	"fangnetz/internal/model/cluster"
)

// consoleVerb represents --console in options.verb. It sends no action to the cluster.
const consoleVerb cluster.Verb = "console"

// console replaces this process with virsh console on the VM's owner. It returns only on failure.
func (c *command) console(ctx context.Context, q options) int {
	if q.dryRun || q.byDomain || q.target != nil {
		fmt.Fprintln(c.stderr, "Cannot use '--console' with '-m', '-n', '-F' or '--dry-run'")
		return 1
	}
	st, err := c.status(ctx)
	if err != nil {
		fmt.Fprintln(c.stdout, "Could not connect to cluster service")
		return 1
	}
	name := strings.TrimPrefix(q.service, "vm:")
	fail := func(status int, why string) int {
		fmt.Fprintf(c.stderr, "Cannot open the console of %s: %s\n", q.service, why)
		return status
	}
	s := st.Service("vm:" + name)
	switch {
	case !st.Quorate:
		return fail(cluster.NoQuorum.ExitStatus(), "this node has no quorum and does not know where the VM runs")
	case !slices.ContainsFunc(st.Services, func(o cluster.Service) bool { return o.Name == s.Name }):
		return fail(cluster.NoService.ExitStatus(), "cluster.conf has no such VM")
	case s.Owner == 0:
		return fail(cluster.InvalidOperation.ExitStatus(), fmt.Sprintf("its state is %s, and it has no owner", s.State))
	}
	owner := memberName(st, s.Owner)
	argv := []string{"virsh", "--connect", "qemu:///system", "console", "--domain", name}
	if s.Owner != st.Local {
		argv[len(argv)-1] = cluster.ShellWord(name)
		argv = []string{"ssh", "-t", "--", owner, strings.Join(argv, " ")}
	}
	program, err := exec.LookPath(argv[0])
	if err == nil {
		fmt.Fprintf(c.stdout, "%s is running on %s\n", s.Name, owner)
		err = syscall.Exec(program, argv, os.Environ())
	}
	return fail(1, err.Error())
}
