package resource

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/proc"
)

// Program runs resource agents in the same way as RHCS (docs/dev/rhcs/services.md, "Running an agent").
type Program struct {
	// Stdout and Stderr receive the output of agents. If they are nil, the output is captured for the
	// error.
	Stdout, Stderr *os.File
	// OCFRoot is the root directory of the OCF agents. The default is the directory of Debian's package.
	OCFRoot string
	// StateDir is the directory for the files that record running agents (see endEarlier). A reboot must clear
	// it, as it does below /run. If AgentDir is "", nothing is recorded.
	StateDir string
	// Reset resets this host immediately. It is called if a resource with self_fence fails to stop. If
	// Reset is nil, such a stop fails like any other.
	Reset func(why string)
}

// AgentError describes the failure of a resource agent.
type AgentError struct {
	Call   Call
	Code   int           // exit status; -1 if there is none
	After  time.Duration // the time limit, if the agent was killed for exceeding it; otherwise 0
	Output string        // the last lines of the agent's output, if it was captured
	Cause  string        // the reason, if the agent did not exit normally or is built in
	// Refused means that a start failed before it changed anything, so no stop is needed.
	Refused bool
	// Active means that a stop has left something behind that a status check does not find.
	Active bool
}

func (e *AgentError) Error() string {
	text := fmt.Sprintf("%s on %s returned %d (%s)", e.Call.Action, e.Call.Resource, e.Code, e.meaning())
	switch {
	case e.After > 0:
		text = fmt.Sprintf("%s on %s timed out after %d seconds", e.Call.Action, e.Call.Resource, int(e.After.Seconds()))
	case e.Code < 0:
		text = fmt.Sprintf("%s on %s failed", e.Call.Action, e.Call.Resource)
	}
	if e.Cause != "" {
		text += ": " + e.Cause
	}
	if e.Output != "" {
		text += ": " + e.Output[strings.LastIndexByte(e.Output, '\n')+1:]
	}
	return text
}

// Failure returns the description of the error that is sent to all nodes.
func (e *AgentError) Failure() cluster.ResourceFailure {
	words := []string{e.Cause, e.Output}
	if e.After > 0 {
		words[0] = fmt.Sprintf("timed out after %d seconds", int(e.After.Seconds()))
	}
	return cluster.ResourceFailure{Resource: e.Call.Resource, Operation: e.Call.Action, Code: e.Code,
		Output: strings.TrimSpace(strings.Join(words, "\n"))}
}

// meaning describes the exit status as OCF defines it, or as LSB does for the status action of an init
// script.
func (e *AgentError) meaning() string {
	words := []string{1: "generic error", 2: "invalid argument(s)", 3: "function not implemented", 4: "insufficient privileges",
		5: "program not installed", 6: "program not configured"}
	if e.Call.Type == "script" && e.Call.Action == "status" && e.Cause == "" {
		words = []string{1: "dead, with a pid file", 2: "dead, with a lock file", 3: "not running", 4: "unknown"}
	}
	if e.Code >= 1 && e.Code < len(words) {
		return words[e.Code]
	}
	return "unspecified"
}

const notInstalled = 5

// Run runs an agent and waits for it to exit. If the call times out or ctx is canceled, the agent is
// killed with all its processes. The error is an *AgentError, unless the run could not be attempted.
func (g Program) Run(ctx context.Context, c Call) error {
	if c.Program == "" || ocfProvider(c.Program) != "" {
		return g.substitute(ctx, c)
	}
	if err := requireShellFuncs(c); err != nil {
		return err
	}
	return g.exec(ctx, c, c.Environment(), c.Program, append([]string{c.Action}, c.Args...)...)
}

// Environment returns the complete environment of an agent.
func (c Call) Environment() []string {
	instance := c.Resource
	env := []string{
		"OCF_ROOT=" + AgentDir, "OCF_RA_VERSION_MAJOR=1", "OCF_RA_VERSION_MINOR=0",
		"OCF_RESOURCE_INSTANCE=" + instance, "OCF_RESOURCE_TYPE=" + c.Type, "OCF_CHECK_LEVEL=" + strconv.Itoa(c.Depth),
		"OCF_RESKEY_RGMANAGER_meta_refcnt=" + strconv.Itoa(c.Others), "OCF_RESKEY_RGMANAGER_meta_timeout=" + strconv.Itoa(c.Timeout),
	}
	for _, a := range c.Attrs {
		env = append(env, "OCF_RESKEY_"+a.Key+"="+a.Value)
	}
	return env
}

// exec runs a program. Its output goes to Stdout and Stderr if both are set, and is otherwise captured
// for the error.
func (g Program) exec(ctx context.Context, c Call, env []string, path string, args ...string) error {
	if g.Stdout != nil && g.Stderr != nil {
		return g.spawn(ctx, c, env, path, args...)
	}
	_, err := g.output(ctx, c, env, path, args...)
	return err
}

// output runs a program and returns its output. If the output is longer than maxOutput bytes, its beginning
// may be dropped.
func (g Program) output(ctx context.Context, c Call, env []string, path string, args ...string) (string, error) {
	o, err := newOutput()
	if err != nil {
		return "", err
	}
	g.Stdout, g.Stderr = o.to, o.to
	err = g.spawn(ctx, c, env, path, args...)
	text := o.end()
	if failed, ok := errors.AsType[*AgentError](err); ok {
		failed.Output = lastLines(text)
	}
	return text, err
}

// spawn runs a program that writes to Stdout and Stderr.
func (g Program) spawn(ctx context.Context, c Call, env []string, path string, args ...string) error {
	failed := &AgentError{Call: c, Code: -1}
	args = g.noted(c.Resource, path, args)
	// Reset SIGHUP to its default, because daemons that the agent starts would otherwise ignore it too.
	if signal.Ignored(syscall.SIGHUP) {
		args = append([]string{"--default-signal=HUP"}, args...)
	}
	cmd := exec.Command("/usr/bin/env", args...)
	cmd.Env, cmd.Stdout, cmd.Stderr = env, g.Stdout, g.Stderr
	if err := g.endEarlier(c.Resource); err != nil {
		failed.Cause = err.Error()
		return failed
	}
	if errors.Is(context.Cause(ctx), errLimit) { // an earlier program of the action has used up the time
		failed.After = c.Limit
		return failed
	}
	child, err := proc.Start(cmd)
	if err != nil {
		failed.Code, failed.Cause, failed.Refused = notInstalled, err.Error(), true
		return failed
	}
	if c.Limit > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, c.Limit, errLimit)
		defer cancel()
	}
	err = child.Wait(ctx)
	survived := errors.Is(err, proc.ErrUnkillable)
	if !survived {
		failed.Refused = err != nil && g.refused(c.Resource)
		g.ended(c.Resource)
	}
	if err == nil {
		return nil
	}
	if errors.Is(err, errLimit) {
		failed.After = c.Limit
	}
	if failed.Code = proc.ExitCode(err); survived || failed.Code < 0 && failed.After == 0 {
		failed.Cause = err.Error()
	}
	return failed
}

var errLimit = errors.New("timed out")

// exitCode returns the exit status in the error of an agent or a program. It returns 0 for nil, and -1 if
// the error has no exit status.
func exitCode(err error) int {
	if err == nil {
		return 0
	}
	if failed, ok := errors.AsType[*AgentError](err); ok {
		return failed.Code
	}
	return -1
}
