package fence

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/proc"
)

// ErrNotInstalled means that the fence agent is not installed on this host.
var ErrNotInstalled = errors.New("not found")

// AgentError describes a fence agent that failed or could not be started.
type AgentError struct {
	Status int    // exit status; -1 if the agent was killed or did not start
	Stderr string // end of the first 64 KiB of the agent's standard error, with secrets redacted; at most 1 KiB
	Cause  error  // why the agent has no exit status; nil if it exited normally
}

// Error returns a text such as "exit status 1: Connection timed out".
func (e *AgentError) Error() string {
	text := fmt.Sprintf("exit status %d", e.Status)
	if e.Cause != nil {
		text = e.Cause.Error()
	}
	if e.Stderr != "" {
		text += ": " + e.Stderr
	}
	return text
}

func (e *AgentError) Unwrap() error { return e.Cause }

// searchPath returns the search path for agents, in the format of $PATH.
func (f *Fencer) searchPath() string { return cmp.Or(f.Path, os.Getenv("PATH")+":/usr/sbin:/sbin") }

// run runs the fence agent of the device line l once. The timeout is agent_timeout (two minutes if that is 0)
// plus the agent's own delays. The agent's standard output goes to `out`, unless `out` is nil.
//
// Many fence devices accept only one login at a time, so run first waits for any other run on the same
// fencedevice. The other run may hang, so this wait is limited to the same timeout. After that,
// the agent runs anyway.
func (f *Fencer) run(ctx context.Context, l line, cfg *conf.Config, out io.Writer) error {
	path, err := find(l.agent, f.searchPath())
	if err == nil {
		l, err = f.withKey(cfg, l)
	}
	if err != nil {
		return &AgentError{Status: -1, Cause: err}
	}
	limit := l.limit(cmp.Or(cfg.FenceDaemon.AgentTimeout, 2*time.Minute))
	waiting, cancel := context.WithTimeout(ctx, limit)
	defer f.turn(waiting, l.device)()
	cancel()
	ctx, cancel = context.WithTimeoutCause(ctx, limit, fmt.Errorf("timed out after %v", limit))
	defer cancel()
	if l.meta.parameter("ipmitool_path") != nil { // the agents of RHCS lack it
		var release func()
		l, release = f.withoutIPMIPassword(ctx, l)
		defer release()
	}
	return f.execute(ctx, path, nil, l.input(), l.hide, out)
}

// turn locks the mutex for key, and returns a function that unlocks it. If ctx is canceled first, turn
// returns without the lock, and the returned function does nothing.
func (f *Fencer) turn(ctx context.Context, key any) (done func()) {
	held, _ := f.turns.LoadOrStore(key, make(chan struct{}, 1))
	turn := held.(chan struct{})
	select {
	case turn <- struct{}{}:
		return func() { <-turn }
	case <-ctx.Done():
		return func() {}
	}
}

// execute runs an agent with the given standard input, and kills it when ctx is canceled. The given secrets
// are redacted from the error.
func (f *Fencer) execute(ctx context.Context, path string, args []string, input string, hide []string, out io.Writer) error {
	cmd, stderr := exec.Command(path, args...), proc.Head(64<<10)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(input), out, stderr
	cmd.Env = append(os.Environ(), "PATH="+f.searchPath())
	cmd.WaitDelay = 3 * time.Second
	err := proc.Run(ctx, cmd)
	if err == nil {
		return nil
	}
	text := stderr.String()
	if stderr.Truncated() { // Drop the incomplete last line, because a partial secret would not be redacted.
		text = text[:strings.LastIndexByte(text, '\n')+1]
	}
	fail := &AgentError{Status: proc.ExitCode(err), Stderr: tail(agentNoise.ReplaceAllString(scrub(text, hide), ""), 1<<10)}
	if fail.Status < 0 {
		fail.Cause = err
	}
	return fail
}

// agentNoise matches warnings that Python agents print on every run, and that would bury the error.
var agentNoise = regexp.MustCompile(`(?m)^.*: (Deprecation|Syntax)Warning: .*\n(  .*\n)?|^.*Ignoring (unknown )?option '(agent|nodename)\b.*\n+`)

// find returns the path of an agent. It searches the $PATH-style list folders, unless agent is an absolute
// path.
func find(agent, dirs string) (string, error) {
	if filepath.IsAbs(agent) {
		path, err := exec.LookPath(agent)
		if err != nil {
			return "", fmt.Errorf("%w: %v", ErrNotInstalled, err)
		}
		return path, nil
	}
	if strings.Contains(agent, "/") {
		return "", fmt.Errorf("%w: the agent must be a program name or an absolute path", ErrNotInstalled)
	}
	for _, dir := range filepath.SplitList(dirs) {
		if !filepath.IsAbs(dir) {
			continue
		}
		if path, err := exec.LookPath(filepath.Join(dir, agent)); err == nil {
			return path, nil
		}
	}
	return "", fmt.Errorf("%w in %s", ErrNotInstalled, dirs)
}

// tail shortens text to its last n bytes, including a leading "...".
func tail(text string, n int) string {
	text = strings.TrimSpace(text)
	if len(text) > n {
		text = "..." + strings.ToValidUTF8(text[len(text)-n+3:], "")
	}
	return text
}

// notAgents are programs that are named fence_* but are not fence agents.
var notAgents = []string{"fence_ack_manual", "fence_check", "fence_node", "fence_tool", "fence_virtd", "fence_xvmd"}

// Installed returns the sorted names of the fence agents on this host.
func (f *Fencer) Installed() []string {
	var names []string
	for _, dir := range filepath.SplitList(f.searchPath()) {
		if !filepath.IsAbs(dir) {
			continue
		}
		found, _ := filepath.Glob(filepath.Join(dir, "fence_*")) // fails only for a malformed pattern
		for _, path := range found {
			name := filepath.Base(path)
			if _, err := exec.LookPath(path); err == nil && !strings.Contains(name, ".") && !slices.Contains(notAgents, name) {
				names = append(names, name)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
