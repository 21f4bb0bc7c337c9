package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/wait"
)

// moveDiskVerb represents --move-disk in options.verb.
const moveDiskVerb cluster.Verb = "move-disk"

// lostMoveTime is how long the status may lack a disk move, as during a restart of cmand.
const lostMoveTime = 3 * time.Minute

// moveDisk moves a disk of a running VM, and waits for the result. The move continues without this process.
func (c *command) moveDisk(ctx context.Context, q options) int {
	service := q.vm()
	fail := func(status int, why string) int {
		fmt.Fprintf(c.stderr, "Cannot move the disk of %s: %s\n", service, why)
		return status
	}
	bandwidth, err := q.number("bandwidth", wire.MaxBandwidth, "MiB/s")
	switch {
	case q.byDomain || q.target != nil:
		return fail(1, "'--move-disk' cannot be used with '-m', '-n' or '-F'")
	case q.values["to"] == "" || len(q.reboot.nodes) > 0:
		return fail(1, "name one VM, its disk with '--disk', and the new file or device with '--to'")
	case err != nil:
		return fail(1, err.Error())
	}
	answer, err := c.client.MoveDisk(ctx, wire.MoveDisk{Service: service, Disk: q.values["disk"], To: q.values["to"], Bandwidth: uint64(bandwidth), DryRun: q.dryRun})
	if err != nil {
		return fail(explainError(err))
	}
	if answer.Result != cluster.Success {
		return fail(answer.Result.ExitStatus(), answer.Problem)
	}
	mv := answer.Move
	what := fmt.Sprintf("disk %s of %s from %s to %s (%s, %d MiB)", mv.Disk, service, mv.From, mv.To, mv.Format, mv.Size>>20)
	if q.dryRun {
		fmt.Fprintf(c.stdout, "Would move %s\nDry run: nothing was changed.\n", what)
		return 0
	}
	fmt.Fprintf(c.stdout, "Moving %s\n", what)
	c.hint("Ctrl+C leaves the move running; clusvcadm --abort %s cancels it.", service)
	switch mv, err = c.awaitDiskMove(ctx, service, mv, c.diskProgress()); {
	case err != nil:
		return fail(1, err.Error())
	case mv.Problem != "":
		return fail(cluster.Failure.ExitStatus(), mv.Problem)
	case mv.Warning != "":
		fmt.Fprintf(c.stderr, "Warning: %s\n", mv.Warning)
	}
	fmt.Fprintf(c.stdout, "Success: %s now uses %s. The old image %s was not deleted.\n", service, mv.To, mv.From)
	return 0
}

// diskProgress returns a function that shows a move on one line of a terminal, and otherwise in steps of 10 %.
func (c *command) diskProgress() func(cluster.Service) {
	_, _, onTerminal := c.terminal()
	last := "0 % copied"
	return func(s cluster.Service) {
		mv := *s.DiskMove
		if !onTerminal {
			mv.Percent -= mv.Percent % 10
		}
		text := fmt.Sprintf("%d %% copied", mv.Percent)
		if mv.Pauses() && s.Incident != nil {
			text = s.Incident.Describe(s.Name)
		}
		switch {
		case onTerminal && !mv.Active():
			fmt.Fprint(c.stdout, "\r\x1b[K")
		case text == last || !mv.Active():
		case onTerminal:
			fmt.Fprint(c.stdout, "\r\x1b[K"+text)
		default:
			fmt.Fprintln(c.stdout, text)
		}
		last = text
	}
}

// awaitDiskMove follows a move in the status until it has ended, also across a restart of cmand.
func (c *command) awaitDiskMove(ctx context.Context, service string, mv cluster.DiskMove, show func(cluster.Service)) (cluster.DiskMove, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	lost, shown := time.AfterFunc(lostMoveTime, cancel), false
	defer lost.Stop()
	setShown := func(now bool) {
		if now {
			lost.Stop()
		} else if shown {
			lost.Reset(lostMoveTime)
		}
		shown = now
	}
	for ; ctx.Err() == nil; wait.Sleep(ctx, time.Second) {
		c.client.Watch(ctx, func(ev wire.Event) error { // any error leads to a new connection
			s := ev.Status.Service(service)
			if setShown(s.DiskMove != nil && s.DiskMove.ID == mv.ID); shown {
				mv = *s.DiskMove
				show(s)
			}
			if !mv.Active() {
				cancel()
			}
			return ctx.Err()
		})
		setShown(false)
	}
	if mv.Active() {
		return mv, errors.New("this node has lost track of the move; see clustat --history on a member, and delete neither image")
	}
	return mv, nil
}

// abortDiskMove is --abort for a VM whose disk is being moved.
func (c *command) abortDiskMove(ctx context.Context, service string, mv cluster.DiskMove) int {
	fmt.Fprintf(c.stdout, "Aborting the disk move of %s...", service)
	err := c.client.AbortMigration(ctx, service)
	if err == nil {
		mv, err = c.awaitDiskMove(ctx, service, mv, func(cluster.Service) {})
	}
	if err != nil {
		fmt.Fprintln(c.stdout, cluster.Failure)
		fmt.Fprintln(c.stderr, wire.SystemError(err))
		return cluster.Failure.ExitStatus()
	}
	fmt.Fprintf(c.stdout, "%s\n%s still uses %s\n", cluster.Success, service, mv.From)
	return 0
}
