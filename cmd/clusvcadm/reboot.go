package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/getopt"
)

// These represent --reboot and --cancel-reboot in options.verb. They have their own request type, because they
// need the right to configure.
const (
	rebootVerb       cluster.Verb = "reboot"
	cancelRebootVerb cluster.Verb = "cancel-reboot"
)

// rebootOptions holds the part of the command line that only --reboot uses.
type rebootOptions struct {
	cluster.RebootOptions
	nodes  []string // the operands, which all other actions ignore
	noWait bool
	given  string // the latest of the options
	err    error
}

func (o *rebootOptions) take(opt getopt.Option) {
	seconds := func() int64 {
		limit := int64(cluster.MaxRebootTimeout / time.Second)
		n, err := strconv.ParseInt(opt.Arg, 10, 64)
		if err != nil || n < 1 || n > limit {
			o.err = fmt.Errorf("invalid value %q for '--%s'; use 1 to %d seconds", opt.Arg, opt.Long, limit)
		}
		return n
	}
	switch opt.Long {
	case "if-needed":
		o.IfNeeded = true
	case "stop-vms":
		o.StopVMs = true
	case "no-wait":
		o.noWait = true
	case "hook-timeout":
		o.HookTimeout = seconds()
	case "boot-timeout":
		o.BootTimeout = seconds()
	default:
		isOperand := opt.Long == "" && opt.Letter == 0
		if isOperand || opt.Long == "reboot" && opt.Arg != "" {
			o.nodes = append(o.nodes, opt.Arg)
		}
		return
	}
	o.given = opt.Long
}

// rebootRequest builds the request for a command line.
func rebootRequest(q options, st cluster.Status) (r wire.RebootRequest, err error) {
	o := q.reboot
	r = wire.RebootRequest{Cancel: q.verb == cancelRebootVerb, DryRun: q.dryRun, RebootOptions: o.RebootOptions}
	switch {
	case q.target != nil || q.byDomain:
		return r, fmt.Errorf("'--%s' cannot be used with '-m', '-n' or '-F'", q.verb)
	case r.Cancel && (o.given != "" || len(o.nodes) > 0):
		return r, errors.New("'--cancel-reboot' cancels the whole plan, and takes no nodes and no options of '--reboot'")
	case !r.Cancel && len(o.nodes) == 0:
		return r, errors.New("'--reboot' needs node names, all or localhost")
	}
	for _, name := range o.nodes {
		m, unknown := findHost(st, name)
		switch {
		case unknown == nil && (m.Name == name || name != "all" && name != "localhost"):
			r.Nodes = append(r.Nodes, m.ID)
		case name == "localhost":
			r.Nodes = append(r.Nodes, st.Local)
		case name == "all" && len(o.nodes) == 1:
			r.All = true
		case name == "all":
			return r, errors.New("'all' cannot be combined with node names")
		default:
			return r, unknown
		}
	}
	return r, o.err
}

// reboot queues nodes for a rolling reboot and follows it, or cancels it.
func (c *command) reboot(ctx context.Context, q options) int {
	st, err := c.status(ctx)
	if err != nil {
		fmt.Fprintln(c.stdout, "Could not connect to cluster service")
		return 1
	}
	r, err := rebootRequest(q, st)
	if err != nil {
		fmt.Fprintf(c.stderr, "clusvcadm: %v\n", err)
		return 1
	}
	text := "Queueing the reboot of " + strings.Join(q.reboot.nodes, ", ") + "..."
	switch {
	case r.Cancel:
		text = "Cancelling the rolling reboot..."
	case r.All:
		text = "Queueing the reboot of all nodes..."
	}
	answer, err := c.client.Reboot(ctx, r)
	if q.dryRun {
		return c.showDryRun("", st, text, answer, err)
	}
	if refusal, ok := errors.AsType[*wire.Refusal](err); ok {
		fmt.Fprintf(c.stderr, "clusvcadm: cmand rejected the request: %s\n", refusal.Message)
		return 1
	}
	if err != nil {
		return c.noAnswer(err)
	}
	fmt.Fprintln(c.stdout, text+c.compat.release.Message(answer.Result))
	out := c.stdout
	if answer.Result != cluster.Success {
		out = c.stderr
	}
	if answer.Problem != "" {
		fmt.Fprintf(out, "  %s\n", strings.ReplaceAll(answer.Problem, "\n", "\n  "))
	}
	if answer.Result != cluster.Success || r.Cancel || q.reboot.noWait {
		return answer.Result.ExitStatus()
	}
	return c.followReboot(ctx, st, r.BootTime())
}
