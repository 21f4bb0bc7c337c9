package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/sys/getopt"
)

const checkUsage = `Usage:

fence_check [options]

  -d                 do not write to /var/log/cluster/fence_check.log
  -e                 show the arguments and output of failed agents
  -f                 run on any node, even without quorum or during fencing
  -v                 show the result for each device
  --all              run the test from every member
  --json             print one JSON document
  --prove [NODE...]  power-cycle each unproven node; only while all services are disabled
  -h                 print this help
  -V                 print the version
`

// check implements fence_check. Without --prove, it queries the status of all fence devices and fences no node
// (docs/dev/rhcs/fencing-quorum.md, "fence_check").
func (c *command) check(ctx context.Context, args []string) int {
	l, status, ok := c.parse(args, checkLetters, "", checkUsage, checkLong...)
	if !ok {
		return status
	}
	if l.long["prove"] {
		if len(l.long)+len(l.times) > 1 {
			return c.die("--prove takes no other option")
		}
		getopt.Changing(c.stdout)
		if err := c.prove(ctx, l.operands); err != nil {
			return c.die("%s", wire.SystemError(err))
		}
		return 0
	}
	if len(l.operands) > 0 {
		return c.die("unknown option %s", l.operands[0])
	}
	if problem := c.unfit(ctx, l); problem != "" {
		return c.die("%s", problem)
	}
	var log io.Writer = io.Discard
	if !l.has('d') {
		if f, err := openLog(c.log); err != nil {
			c.report("cannot write the log: %v", err)
		} else {
			defer f.Close()
			log = f
		}
	}
	text := io.MultiWriter(c.stdout, log)
	if l.long["json"] {
		text = log
	}
	fmt.Fprintf(text, "fence_check run at %s pid: %d\n", c.now().Format("Mon Jan _2 15:04:05 MST 2006"), os.Getpid())
	a, err := c.client.CheckFenceDevices(ctx, wire.FenceDeviceCheck{All: l.long["all"], Force: l.has('f')})
	switch {
	case errors.Is(err, &wire.Refusal{Code: wire.Denied}):
		return c.die("Permission denied")
	case err != nil:
		return c.die("%s", wire.SystemError(err))
	}
	if l.long["json"] {
		renderJSON(c.stdout, a)
	}
	return renderCheck(text, a, l)
}

// unfit returns the reason why the check must not run on this node at this time, or "" if it may run.
func (c *command) unfit(ctx context.Context, l options) string {
	st, err := c.client.Status(ctx)
	domain := st.FenceDomain()
	switch {
	case err != nil:
		return "cman is not running"
	case l.has('f'):
		return ""
	case !st.Quorate:
		return "this node is not quorate"
	case !domain.Members.Has(st.Local):
		return "this node is not in the fence domain"
	case domain.Master != st.Local && !l.long["all"]:
		return "this node is not the fence master"
	case len(domain.Victims) > 0:
		return "fencing is in progress; retry later or use -f"
	}
	return ""
}

func openLog(path string) (*os.File, error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return nil, err
	}
	return os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o640)
}

// renderCheck prints one line for each method of each node, and returns the exit status.
func renderCheck(w io.Writer, a wire.FenceDeviceCheckAnswer, l options) int {
	status := 0
	for i := 0; i < len(a.Runs); {
		first := a.Runs[i]
		end := i + 1
		for end < len(a.Runs) && a.Runs[end].Node == first.Node && a.Runs[end].From == first.From && a.Runs[end].Method == first.Method {
			end++
		}
		runs := a.Runs[i:end]
		i = end
		text := "success"
		if wire.Untested(runs) {
			text = "not tested (the agent has no status action)"
		}
		for _, r := range runs {
			if !r.OK() {
				text, status = "failed", 1
			}
		}
		head := fmt.Sprintf("Testing %s method %d", first.Node, first.Method+1)
		if first.Result == "error no method" {
			head, text = "Testing "+first.Node, "no method defined"
		}
		if l.long["all"] {
			head += " from " + first.From
		}
		fmt.Fprintf(w, "%s: %s\n", head, text)
		for _, r := range runs {
			if first.Result == "error no method" {
				break
			}
			if l.has('v') {
				fmt.Fprintf(w, "  device %s agent %s: %s\n", r.Name, r.Agent, r.Result)
			}
			if l.has('e') && !r.OK() {
				fmt.Fprintf(w, "  agent %s args: %s\n  agent %s output: %s\n", r.Agent, strings.TrimSpace(r.Args), r.Agent, strings.Join(strings.Fields(r.Error), " "))
			}
		}
	}
	for _, p := range a.Silent {
		status = 1
		fmt.Fprintf(w, "No answer from %s: %s\n", p.Node, p.Problem)
	}
	return status
}

// jsonRun is the result for one device in the output of --json (fence_check(8), "JSON"). As in clustat,
// fields may be added, but none may change its name or meaning while the document's schema field is 1.
type jsonRun struct {
	Node   string `json:"node"`   // the node that the device fences
	From   string `json:"from"`   // the member that queried the device
	Method int    `json:"method"` // numbered from 1
	Device string `json:"device"`
	Agent  string `json:"agent"`
	OK     bool   `json:"ok"`
	Result string `json:"result"`
	Error  string `json:"error"`
}

func renderJSON(w io.Writer, a wire.FenceDeviceCheckAnswer) {
	document := struct {
		Schema int                `json:"schema"`
		Checks []jsonRun          `json:"checks"`
		Silent []wire.NodeProblem `json:"silent"` // members that did not answer
	}{1, []jsonRun{}, append([]wire.NodeProblem{}, a.Silent...)}
	for _, r := range a.Runs {
		document.Checks = append(document.Checks, jsonRun{r.Node, r.From, r.Method + 1, r.Name, r.Agent, r.OK(), r.Result, r.Error})
	}
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	e.SetEscapeHTML(false)
	e.Encode(document) // the document contains no value that can fail to encode
}
