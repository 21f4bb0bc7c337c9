package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/sys/getopt"
)

const nodeUsage = `Usage:

fence_node [options] NODE

  -U                 unfence NODE, or this node, instead of fencing it
  -S                 only query the status of NODE's fence devices
  -m NUM             -S: query only this method, counted from 1
  -e 0|1             report successful fencing to the cluster (default: 1)
  -v                 show each agent's result; -vv adds its arguments
  -h                 print this help
  -V                 print the version
`

const oldNodeUsage = `Usage:

fence_node [options] NODE

  -O                 fence even without quorum
  -h                 print this help
  -V                 print the version
`

// undefined is the exit status if no device is configured for the action.
const undefined = 2

// node implements fence_node. Its results go to stderr (docs/dev/rhcs/cman.md, "fence_node").
func (c *command) node(ctx context.Context, args []string) int {
	letters, usage := nodeLetters, nodeUsage
	if c.old {
		letters, usage = "OhV", oldNodeUsage
	}
	l, status, ok := c.parse(args, letters, "em", usage)
	if !ok {
		return status
	}
	q := wire.FenceRequest{Action: wire.FenceOff, Unreported: l.has('e') && l.seconds('e', 1) == 0}
	switch {
	case l.has('U'):
		q.Action = wire.FenceOn
	case l.has('S'):
		q.Action, q.Method = wire.FenceStatus, max(l.seconds('m', 0), 0)
	}
	switch {
	case len(l.operands) > 1:
		return c.fail("unknown option %s", l.operands[1])
	case len(l.operands) == 1:
		q.Node = l.operands[0]
	case q.Action != wire.FenceOn:
		return c.fail("no node name specified")
	}
	for _, letter := range []byte("Sm") {
		slip := getopt.Slip{Words: "-" + string(letter), Form: "fence_node -S [-m METHOD] NODE    # only queries; without -S and -m, it acts"}
		if q.Action != wire.FenceStatus && l.has(letter) && slip.Refused(c.stderr, c.name) {
			return 1
		}
	}
	if c.old && !l.has('O') {
		if st, err := c.client.Status(ctx); err == nil && !st.Quorate {
			return c.fail("the cluster is not quorate; use -O")
		}
	}
	a, err := c.client.Fence(ctx, q)
	switch {
	case errors.Is(err, &wire.Refusal{Code: wire.UnknownNode}):
		a.Node, a.Result = q.Node, wire.FenceUndefined // an unknown node has no devices
	case errors.Is(err, &wire.Refusal{Code: wire.Denied}):
		return c.fail("cannot connect to cman: Permission denied")
	case refused(err):
		return c.fail("%s", wire.SystemError(err))
	case err != nil:
		return c.fail("cannot connect to cman")
	}
	if q.Node != "" {
		a.Node = q.Node // print the name as the user typed it
	}
	if c.old {
		return c.oldResult(a)
	}
	if l.has('v') {
		for _, r := range a.Runs {
			fmt.Fprintf(c.stderr, "%s %s dev %d.%d agent %s result: %s\n", q.Action, a.Node, r.Method, r.Device, cmp.Or(r.Agent, "none"), r.Result)
			if l.times['v'] > 1 {
				fmt.Fprintf(c.stderr, "agent args: %s\n", r.Args)
			}
		}
	}
	return c.result(q, a)
}

// refused reports whether err is a refusal from cmand.
func refused(err error) bool {
	_, ok := errors.AsType[*wire.Refusal](err)
	return ok
}

// result prints the outcome of the request and returns the exit status.
func (c *command) result(q wire.FenceRequest, a wire.FenceAnswer) int {
	text, status := string(a.Result), 0
	switch {
	case a.Result == wire.FenceUndefined:
		status = undefined
	case a.Result != wire.FenceSuccess:
		status = 1
		if q.Action == wire.FenceStatus {
			exit := status
			for _, r := range a.Runs {
				if !r.OK() && r.Exit > 0 {
					exit = r.Exit
					break
				}
			}
			text += " " + strconv.Itoa(exit)
		}
	case q.Action == wire.FenceStatus && a.On:
		text += " on"
	case q.Action == wire.FenceStatus:
		text += " off"
	}
	fmt.Fprintf(c.stderr, "%s %s %s\n", q.Action, a.Node, text)
	if q.Action == wire.FenceOff && untrue(a) {
		fmt.Fprintf(c.stderr, "%s\n", a.Problem)
	}
	return status
}

// untrue reports whether fencing failed even though the last agent reported success.
func untrue(a wire.FenceAnswer) bool {
	return a.Result == wire.FenceFailed && a.Problem != "" && len(a.Runs) > 0 && a.Runs[len(a.Runs)-1].OK()
}

// oldResult prints the agents' error output as in RHCS 2.x, and returns the exit status.
func (c *command) oldResult(a wire.FenceAnswer) int {
	for _, r := range a.Runs {
		if r.Error != "" && r.Agent != "" {
			fmt.Fprintf(c.stderr, "agent %q reports: %s\n", r.Agent, r.Error)
		}
	}
	if untrue(a) {
		fmt.Fprintf(c.stderr, "%s\n", a.Problem)
	}
	if a.Result != wire.FenceSuccess {
		return 1
	}
	return 0
}

// fail is like command.die, but prefixes the message with the program's name as it was invoked, including any
// directory.
func (c *command) fail(format string, args ...any) int {
	fmt.Fprintf(c.stderr, "%s: %s\n", c.argv0, fmt.Sprintf(format, args...))
	return 1
}
