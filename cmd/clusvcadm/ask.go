package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/getopt"
)

// ask resolves the target node, sends the action, waits for it with no timeout, and prints the result
// (docs/dev/rhcs/clusvcadm.md, "Sequence of one run").
func (c *command) ask(ctx context.Context, q options) int {
	st, err := c.status(ctx)
	if err != nil {
		fmt.Fprintln(c.stdout, "Could not connect to cluster service")
		return 1
	}
	if q.bare {
		q.service = known(st, q.service)
	}
	a := wire.Action{Verb: q.verb, Service: q.service, ByDomain: q.byDomain, DryRun: q.dryRun}
	if q.verb == cluster.Enable && q.worded && q.target == nil && st.Service(q.service).Domain != "" {
		a.ByDomain = true // only -e prefers the local node to the failover domain, as in RHCS
	}
	if q.verb == cluster.Migrate && q.target == nil {
		node, err := c.migrationTarget(ctx, st, q.service)
		if err != nil {
			fmt.Fprintf(c.stderr, "Cannot choose a target for %s: %s\n", q.service, wire.SystemError(err))
			return 1
		}
		q.target = &node
	}
	name := ""
	if q.target != nil {
		m, ok := c.target(st, q)
		if !ok {
			return 1
		}
		a.Target, name = m.ID, m.Name
		if q.verb == cluster.Migrate && !m.Online && c.compat.checksOnline {
			fmt.Fprintf(c.stdout, "'%s' is offline\n", name)
			return 1
		}
	}
	text := progress(q, name)
	switch {
	case q.dryRun:
		return c.try(ctx, a, st, text)
	case q.whole():
		return c.drain(ctx, a, st, name)
	}
	fmt.Fprint(c.stdout, text)
	if !st.Manager.Running {
		fmt.Fprintln(c.stdout, "Could not connect to resource group manager")
		return 1
	}
	follow := c.followStop
	if q.verb == cluster.Migrate {
		follow = c.follow
	}
	end := follow(ctx, text, q.service)
	answer, err := c.client.Act(ctx, a)
	end()
	if err != nil {
		return c.noAnswer(err)
	}
	fmt.Fprintln(c.stdout, c.compat.release.Message(answer.Result))
	if answer.Result == cluster.Success && (q.verb == cluster.Enable || q.verb == cluster.Relocate) {
		warning := ""
		if a.Target != 0 && a.Target != answer.Owner {
			warning = "Warning: "
		}
		fmt.Fprintf(c.stdout, "%s%s is now running on %s\n", warning, q.service, memberName(st, answer.Owner))
	}
	c.explain(answer)
	if was := idle(a, st); was != "" && answer.Result == cluster.Success {
		c.hint("Nothing has changed: %s was already %s.", q.service, was)
	}
	c.hintTemporary(a, st, answer)
	return answer.Result.ExitStatus()
}

// hintTemporary says that a stop does not last. st is the status before the request.
func (c *command) hintTemporary(a wire.Action, st cluster.Status, answer wire.Answer) {
	stopped := a.Verb == cluster.Stop && answer.Result == cluster.Success
	if stopped && st.Service(a.Service).State != cluster.Disabled {
		c.hint("A stop is temporary: %s starts again by itself, as when cluster.conf changes or a node joins, leaves or is undrained.\n"+
			"To keep it off, run clusvcadm --shutdown %s", a.Service, cluster.ShellWord(a.Service))
	}
}

// known resolves a service name that fullName has given the type service, because the user typed none.
func known(st cluster.Status, name string) string {
	return st.FindService(strings.TrimPrefix(name, "service:"))
}

// explain prints the reason for a failure, and the guests that were destroyed.
func (c *command) explain(answer wire.Answer) {
	fmt.Fprint(c.stderr, answer.Warnings)
	if answer.Declined || answer.Destroyed {
		fmt.Fprintln(c.stderr, answer.Problem)
	} else if answer.Problem != "" && answer.Result != cluster.Success {
		c.hint("%s", answer.Problem)
	}
}

// hint prints a line if stderr is a terminal and no older release is emulated.
func (c *command) hint(format string, args ...any) {
	if c.compat.release == cluster.Release318 {
		getopt.Hint(c.stderr, format, args...)
	}
}

// idle returns the state that leaves an action nothing to do, or "".
func idle(a wire.Action, st cluster.Status) string {
	s := st.Service(a.Service)
	frozen := s.Flags&cluster.Frozen != 0
	switch {
	case s.Name == "":
	case a.Verb == cluster.Freeze && frozen:
		return "frozen"
	case a.Verb == cluster.Unfreeze && !frozen:
		return "unfrozen"
	case (a.Verb == cluster.Disable || a.Verb == cluster.Stop) && s.State == cluster.Disabled:
		return "disabled"
	case a.Verb == cluster.Stop && s.State == cluster.Stopped && s.Incident == nil:
		return "stopped"
	case s.State == cluster.Started && (a.Verb == cluster.Enable || a.Verb == cluster.Migrate && a.Target == s.Owner):
		return "running on " + memberName(st, s.Owner)
	}
	return ""
}

// status requests the cluster status, with c.patience as the timeout.
func (c *command) status(ctx context.Context) (cluster.Status, error) {
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	return c.client.Status(ctx)
}

// noAnswer prints why a request got no response, and returns the exit status. cmand may have received the
// request and may be carrying it out.
func (c *command) noAnswer(err error) int {
	switch {
	case wire.Absent(err):
		fmt.Fprintln(c.stdout, "Could not connect to resource group manager")
	case errors.Is(err, syscall.EPIPE):
		fmt.Fprintf(c.stderr, "msg_send: %s\nError sending message to resource group manager.\n", wire.SystemError(err))
	default:
		fmt.Fprintf(c.stderr, "msg_receive: %s\nError receiving reply!\n", wire.SystemError(err))
		getopt.Hint(c.stderr, "The request may still take effect; check clustat before retrying")
	}
	return 1
}

// progress returns the start of the progress line, to which the result is appended later. target is
// empty if none was given (docs/dev/rhcs/clusvcadm.md, "Progress line").
func progress(q options, target string) string {
	to := ""
	if target != "" {
		to = " to " + target
	}
	switch q.verb {
	case cluster.Relocate:
		return fmt.Sprintf("Trying to relocate %s%s...", q.service, to)
	case cluster.Migrate:
		return fmt.Sprintf("Trying to migrate %s%s...", q.service, to)
	case cluster.Drain:
		return fmt.Sprintf("Trying to drain %s...", target)
	case cluster.Undrain:
		return fmt.Sprintf("Trying to undrain %s...", target)
	}
	doing := map[cluster.Verb]string{
		cluster.Enable: "trying to enable", cluster.Disable: "disabling", cluster.Stop: "stopping", cluster.Restart: "trying to restart",
		cluster.Freeze: "freezing", cluster.Unfreeze: "unfreezing", cluster.Convalesce: "convalescing",
		cluster.Reset: "resetting", cluster.ForceOff: "forcing off", cluster.Pause: "pausing", cluster.Resume: "resuming",
	}[q.verb]
	if target == "" {
		return fmt.Sprintf("Local machine %s %s...", doing, q.service)
	}
	return fmt.Sprintf("Member %s %s %s...", target, doing, q.service)
}

// memberName returns a member's name, or "(null)" for an unknown ID, as RHCS prints it.
func memberName(st cluster.Status, id cluster.NodeID) string { return st.NodeName(id, "(null)") }
