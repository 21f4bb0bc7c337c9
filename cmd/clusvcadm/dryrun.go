package main

import (
	"context"
	"errors"
	"fmt"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
)

// try performs a dry run of the action. It prints the steps, each node's eligibility and the expected
// result, and returns the exit status for that result.
func (c *command) try(ctx context.Context, a wire.Action, st cluster.Status, text string) int {
	answer, err := c.client.DryRun(ctx, a)
	status := c.showDryRun(a.Service, st, text, answer, err)
	if err == nil {
		c.hintTemporary(a, st, answer)
	}
	return status
}

// showDryRun prints the response to a dry run, and returns the exit status.
func (c *command) showDryRun(service string, st cluster.Status, text string, answer wire.Answer, err error) int {
	if refusal, ok := errors.AsType[*wire.Refusal](err); ok {
		fmt.Fprintf(c.stdout, "%s\ncmand rejected the dry run: %s\n", text, refusal.Message)
		return 1
	}
	if err != nil {
		return c.noAnswer(err)
	}
	fmt.Fprintf(c.stdout, "%s dry run, no changes made\n", text)
	if t := answer.DryRun; t != nil {
		for i, step := range t.Steps {
			fmt.Fprintf(c.stdout, "%3d. %s\n", i+1, step)
		}
		for i, move := range t.Later {
			fmt.Fprintf(c.stdout, "%3d. %s\n", len(t.Steps)+i+1, move)
		}
		candidates(c, st, *t)
		for _, warning := range t.Warnings {
			fmt.Fprintln(c.stdout, "Warning:", warning)
		}
	}
	if answer.Problem != "" {
		fmt.Fprintln(c.stdout, answer.Problem)
	}
	fmt.Fprintf(c.stdout, "Result: %s\n", c.compat.release.Message(answer.Result))
	if answer.Owner != 0 && answer.Result == cluster.Success {
		fmt.Fprintf(c.stdout, "%s would be running on %s\n", service, memberName(st, answer.Owner))
	}
	return answer.Result.ExitStatus()
}

// candidates prints the candidate nodes of a dry run with their placement scores.
func candidates(c *command, st cluster.Status, t cluster.DryRun) {
	if len(t.Candidates) == 0 {
		return
	}
	width := 0
	for _, n := range t.Candidates {
		width = max(width, len(memberName(st, n.Node)))
	}
	fmt.Fprintln(c.stdout, "Candidates:")
	for _, n := range t.Candidates {
		line := fmt.Sprintf("  %-*s  %s", width, memberName(st, n.Node), rating(n))
		if n.Reason != "" {
			line = fmt.Sprintf("  %-*s  %-10s  %s", width, memberName(st, n.Node), rating(n), n.Reason)
		}
		fmt.Fprintln(c.stdout, line)
	}
}

// rating returns a node's placement score, or "ineligible" if the service cannot run there.
func rating(n cluster.Candidate) string {
	if n.Score == "illegal" {
		return "ineligible"
	}
	return n.Score
}
