package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"slices"
	"syscall"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
)

// holdVerb represents --hold in options.verb.
const holdVerb cluster.Verb = "hold"

// These are the exit statuses of a shell for a command that cannot be run or found.
const (
	exitCannotRun = 126
	exitNotFound  = 127
)

// commandOf returns the words after "--".
func commandOf(args []string) []string {
	if i := slices.Index(args, "--"); i >= 0 {
		return args[i+1:]
	}
	return nil
}

// hold replaces this process with the command, and cmand keeps the VM on this node until the process exits. It
// returns only on failure. It writes nothing to stdout, which belongs to the command.
func (c *command) hold(ctx context.Context, q options) int {
	fail := func(status int, why string) int {
		fmt.Fprintf(c.stderr, "Cannot hold %s: %s\n", q.vm(), why)
		return status
	}
	seconds, err := q.number("hold-timeout", wire.MaxHold, "seconds")
	switch {
	case q.dryRun || q.byDomain || q.target != nil:
		return fail(1, "'--hold' cannot be used with '-m', '-n', '-F' or '--dry-run'")
	case len(q.command) == 0 || !slices.Equal(q.command, q.reboot.nodes):
		return fail(1, "name one VM, and put the command after '--'")
	case err != nil:
		return fail(1, err.Error())
	}
	send := func() (wire.Answer, error) { return c.client.Hold(ctx, wire.Hold{Service: q.vm(), Seconds: seconds}) }
	answer, err := c.acrossRestarts(ctx, send, func(cluster.Status) bool { return true }) // a second hold ends with the first
	switch {
	case err != nil:
		return fail(explainError(err))
	case answer.Result == cluster.Forward && c.stdout == io.Discard: // -q, as for cron on every node
		return answer.Result.ExitStatus()
	case answer.Result != cluster.Success:
		return fail(answer.Result.ExitStatus(), answer.Problem)
	case answer.Problem != "":
		fmt.Fprintf(c.stderr, "Warning: %s\n", answer.Problem)
	}
	program, err := exec.LookPath(q.command[0])
	if err == nil {
		err = syscall.Exec(program, q.command, os.Environ())
	}
	if errors.Is(err, syscall.ENOEXEC) { // a script without "#!", as in execvp(3)
		err = syscall.Exec("/bin/sh", slices.Concat([]string{"sh", program}, q.command[1:]), os.Environ())
	}
	fmt.Fprintf(c.stderr, "Cannot run %s: %v\n", q.command[0], cmp.Or(errors.Unwrap(err), err))
	if errors.Is(err, exec.ErrNotFound) || errors.Is(err, fs.ErrNotExist) {
		return exitNotFound
	}
	return exitCannotRun
}

// explainError returns the exit status and the text for a request that has no result.
func explainError(err error) (status int, why string) {
	switch {
	case errors.Is(err, &wire.Refusal{Code: wire.Denied}):
		return cluster.Denied.ExitStatus(), err.Error()
	case wire.Absent(err):
		return 1, "cmand is not running on this node"
	}
	return 1, wire.SystemError(err)
}
