package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/wait"
)

// reconnectPause is the time between attempts to reach a cmand that restarts, as after an upgrade by a hook.
const reconnectPause = 200 * time.Millisecond

var errPlanEnded = errors.New("the plan has ended")

// followReboot shows the progress of the rolling reboot until it has ended, and returns the exit status. It gives up
// when cmand or quorum has been missing for `timeout`.
func (c *command) followReboot(ctx context.Context, before cluster.Status, timeout time.Duration) int {
	f, columns, onTerminal := c.terminal()
	if onTerminal {
		fmt.Fprintln(f, "The reboot continues if you close this terminal. clustat shows its progress.")
	}
	view, received := newRebootView(before), time.Now()
	show := func(ev wire.Event) error {
		if ev.Status.Reboot == nil {
			return errors.New("no quorum")
		}
		if onTerminal {
			fmt.Fprint(f, "\r\x1b[K")
		}
		for _, line := range view.lines(ev) {
			fmt.Fprintln(c.stdout, line)
		}
		if view.replaced || view.plan.State != cluster.PlanRunning {
			return errPlanEnded
		}
		if onTerminal {
			fmt.Fprintf(f, "%.*s", columns-1, view.progress(ev))
		}
		return nil
	}
	for {
		followed := false
		err := c.client.Watch(ctx, func(ev wire.Event) error {
			followed = followed || ev.Status.Reboot != nil
			return show(ev)
		})
		if errors.Is(err, errPlanEnded) {
			return c.rebootResult(ctx, view)
		}
		if followed {
			received = time.Now()
		}
		if time.Since(received) > timeout || wait.Sleep(ctx, reconnectPause) != nil {
			fmt.Fprintf(c.stderr, "clusvcadm: cannot follow the rolling reboot: %v; run clustat on another node\n", err)
			return 1
		}
	}
}

// rebootResult prints how the plan has ended, and returns the exit status.
func (c *command) rebootResult(ctx context.Context, v *rebootView) int {
	history, _ := c.client.History(ctx, "") // without it, the result of a replaced plan stays unknown
	for _, e := range history {
		if v.plan != nil && e.What == cluster.EntryDestroy && e.Ended >= v.plan.Began {
			fmt.Fprintf(c.stderr, "Warning: %s: %s\n", e.Service, e.Reason)
		}
	}
	why := "the rolling reboot has ended early; see clustat --history"
	switch p := v.plan; {
	case p == nil:
	case p.State == cluster.PlanDone, v.replaced && completed(p, history):
		fmt.Fprintln(c.stdout, "Success: all nodes are done")
		return 0
	case p.Incident != nil:
		why = p.Incident.Describe(cluster.RebootSubject)
	case p.State != cluster.PlanRunning:
		why = "the rolling reboot was cancelled"
	}
	fmt.Fprintf(c.stderr, "%s: %s\n", cluster.Failure, why)
	return cluster.Failure.ExitStatus()
}

// completed reports whether the history shows all nodes of a plan as done. The next plan can replace one before
// its end is seen.
func completed(p *cluster.RebootPlan, entries []cluster.Entry) bool {
	return !slices.ContainsFunc(p.Pending(), func(n cluster.RebootNode) bool {
		return !slices.ContainsFunc(entries, func(e cluster.Entry) bool {
			return (e.What == cluster.EntryReboot || e.What == cluster.EntryRebootSkipped) && e.To == n.ID && e.Ended >= p.Began && e.Result == cluster.Success
		})
	})
}

// rebootView turns the status stream into the lines of clusvcadm --reboot.
type rebootView struct {
	plan     *cluster.RebootPlan // as last seen
	replaced bool                // another plan has followed it
	owner    map[string]cluster.NodeID
}

func newRebootView(st cluster.Status) *rebootView {
	v := &rebootView{owner: map[string]cluster.NodeID{}}
	v.moves(st)
	return v
}

// lines returns the output for the changes since the previous event.
func (v *rebootView) lines(ev wire.Event) []string {
	p, lines := ev.Status.Reboot, v.moves(ev.Status)
	if v.replaced = v.plan != nil && v.plan.ID != p.ID; v.replaced {
		return lines
	}
	for i, n := range p.Nodes {
		shown := v.plan != nil && i < len(v.plan.Nodes) && v.plan.Nodes[i].Step == n.Step
		if shown || n.Step == cluster.RebootQueued {
			continue
		}
		line := n.Name + ": " + n.Step.Describe()
		if n.ID == ev.Status.Local && n.Step == cluster.RebootRebooting {
			line += "; the cluster continues without this command"
		}
		lines = append(lines, line)
		if n.Warning != "" {
			lines = append(lines, "  Warning: "+n.Warning)
		}
	}
	for _, risk := range p.Risks {
		if v.plan == nil || !slices.Contains(v.plan.Risks, risk) {
			lines = append(lines, "  Risk: "+risk)
		}
	}
	v.plan = p
	return lines
}

// moves returns a line for each service that has arrived on another node, or has stopped.
func (v *rebootView) moves(st cluster.Status) (lines []string) {
	for _, s := range st.Services {
		before, known := v.owner[s.Name]
		settled := s.State == cluster.Started || s.State == cluster.Stopped || s.State == cluster.Disabled
		if !settled || known && before == s.Owner {
			continue
		}
		switch v.owner[s.Name] = s.Owner; {
		case !known:
		case s.Owner == 0:
			lines = append(lines, fmt.Sprintf("  %s is %s", s.Name, s.State))
		default:
			lines = append(lines, fmt.Sprintf("  %s is now running on %s", s.Name, memberName(st, s.Owner)))
		}
	}
	return lines
}

// progress returns the status line for a terminal.
func (v *rebootView) progress(ev wire.Event) string {
	var parts []string
	for _, g := range ev.Migrations {
		parts = append(parts, fmt.Sprintf("%s %.0f %%", g.Service, g.Percent()))
	}
	if v.plan.Waiting != "" {
		parts = append(parts, v.plan.Waiting)
	}
	done := len(v.plan.Nodes) - len(v.plan.Pending())
	return fmt.Sprintf("[%d/%d nodes done] %s", done, len(v.plan.Nodes), strings.Join(parts, ", "))
}
