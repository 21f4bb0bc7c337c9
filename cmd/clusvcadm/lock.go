package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"syscall"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/getopt"
)

// lock sets or clears the flag that prevents services from starting (docs/dev/rhcs/clusvcadm.md, "Locking").
func (c *command) lock(ctx context.Context, verb cluster.Verb) int {
	getopt.Changing(c.stdout)
	done, failed := "Resource groups locked", "Lock operation failed"
	if verb == cluster.Unlock {
		done, failed = "Resource groups unlocked", "Unlock operation failed"
	}
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	if _, ok := c.manager(ctx, true); !ok {
		fmt.Fprintln(c.stdout, failed)
		return 1
	}
	answer, err := c.client.Act(ctx, wire.Action{Verb: verb})
	switch {
	case errors.Is(err, syscall.EPIPE):
		fmt.Fprintf(c.stdout, "Communication failed\n%s\n", failed)
		return 1
	case err != nil:
		fmt.Fprintf(c.stdout, "Receive failed\n%s\n", failed)
		return 1
	case answer.Result != cluster.Success:
		fmt.Fprintln(c.stdout, failed)
		// Print the reason even if stderr is not a terminal. It may say that the request can take effect
		// later despite the failure, which a script needs to know.
		if answer.Problem != "" {
			fmt.Fprintln(c.stderr, answer.Problem)
		}
		return 1
	}
	fmt.Fprintln(c.stdout, done)
	if verb == cluster.Lock && c.typed {
		c.hint("The lock outlasts a stop of the cluster, and with remember_state a reboot of all nodes.\n" +
			"No service starts until you run clusvcadm -u")
	}
	return 0
}

// showLock prints whether services are locked. It does not require root.
func (c *command) showLock(ctx context.Context) int {
	st, ok := c.manager(ctx, false)
	switch {
	case !ok || st.Manager.ServiceRefusal != cluster.Success:
		fmt.Fprintln(c.stdout, "Query operation failed")
		return 1
	case st.Manager.Locked:
		fmt.Fprintln(c.stdout, "Resource groups locked")
	default:
		fmt.Fprintln(c.stdout, "Resource groups unlocked")
	}
	return 0
}

// manager returns the status if the resource manager runs. If the status is unavailable, the method prints the reason
// and returns false. `order` is true if the caller is about to change something, and false if the caller only
// queries. RHCS reports a broken connection differently in the two cases.
func (c *command) manager(ctx context.Context, order bool) (cluster.Status, bool) {
	st, err := c.status(ctx)
	op, inNet := errors.AsType[*net.OpError](err)
	switch {
	case inNet && op.Op == "dial":
		fmt.Fprintln(c.stdout, "Could not connect to cluster service")
	case err != nil:
		if order || errors.Is(err, context.DeadlineExceeded) {
			fmt.Fprintln(c.stdout, "Receive failed")
		} else {
			fmt.Fprintln(c.stdout, "Communication failed")
		}
	case !st.Manager.Running:
		fmt.Fprintln(c.stdout, "Could not connect to resource group manager")
	default:
		return st, true
	}
	return cluster.Status{}, false
}
