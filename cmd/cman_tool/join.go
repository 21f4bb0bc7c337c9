package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"

	"fangnetz/internal/sys/getopt"
	"fangnetz/internal/sys/proc"
	"fangnetz/internal/sys/wait"
)

// join starts cmand, which joins this node to the cluster (docs/dev/rhcs/cman.md, "cman_tool join"). With -w
// it waits until the node is a member, and with -q until the cluster has quorum.
func (c *command) join(ctx context.Context, q options) int {
	if problem := q.joinable(); problem != "" {
		return c.die("%s", problem)
	}
	for _, letter := range []byte("mve2pcNokCX") {
		if q.has(letter) {
			fmt.Fprintf(c.stderr, "%s: -%c is ignored; configure this setting in cluster.conf\n", c.name, letter)
		}
	}
	ctx, cancel := q.limit(ctx)
	defer cancel()
	if !c.compat.groups {
		if problem := c.validate(ctx, q); problem != "" {
			return c.die("%s", problem)
		}
	}
	if _, err := c.client.Status(ctx); !absent(err) {
		return c.die("Node is already active")
	}
	run := c.starter.start(ctx)
	for range connects {
		_, err := c.client.Status(ctx)
		switch {
		case err == nil && (q.has('w') || q.has('q')):
			return c.await(ctx, q)
		case err == nil:
			return 0
		case ctx.Err() != nil:
			return c.late()
		}
		select {
		case text := <-run:
			if text != "" {
				fmt.Fprintln(c.stderr, text)
			}
			return c.die("%s daemon didn't start", c.compat.daemon)
		default:
			wait.Sleep(ctx, pause)
		}
	}
	return c.die("%s daemon didn't start", c.compat.daemon)
}

// connects is the number of attempts to reach cmand after starting it. Together the attempts take 100
// seconds, as in RHCS.
const connects = 500

// joinable returns an error message if the options of join are invalid, and "" otherwise.
func (q options) joinable() string {
	within := func(letter byte, low, high int) bool {
		n, err := count(q.options[letter])
		return !q.has(letter) || err == nil && low <= n && n <= high
	}
	switch expected, _ := count(q.options['e']); {
	case q.has('2') && expected != 1:
		return fmt.Sprintf("expected_votes value (%d) invalid in two node mode", expected)
	case !within('p', 1, 65535):
		return "Port must be a number between 1 and 65535"
	case !within('N', 0, 4096):
		return "Node id must be between 1 and 4096"
	case len(q.options['c']) > 64:
		return "maximum cluster name length is 15"
	case len(q.options['c']) > 15:
		return "Cluster name must be < 16 characters long"
	case q.has('t') && !q.has('w') && !q.has('q'):
		return "timeout is only appropriate with wait"
	}
	return ""
}

// validate checks cluster.conf with the installed ccs_config_validate, unless -D disables that. It
// returns the reason why this node must not join, or "" if it may.
func (c *command) validate(ctx context.Context, q options) string {
	mode := "f"
	if q.has('D') {
		mode = strings.ToLower(q.options['D'] + "n")[:1]
	}
	if mode == "n" {
		return ""
	}
	path, err := exec.LookPath("ccs_config_validate")
	if self, unknown := os.Executable(); err != nil && unknown == nil { // cron's PATH lacks /usr/sbin
		path, err = exec.LookPath(filepath.Join(filepath.Dir(self), "ccs_config_validate"))
	}
	if err != nil {
		fmt.Fprintln(c.stderr, "Cannot find ccs_config_validate, configuration was not checked but assumed to be OK.")
		return ""
	}
	cmd := exec.CommandContext(ctx, path, "-q")
	if q.has('d') {
		cmd.Args = []string{path, "-v"}
	}
	cmd.Stdout, cmd.Stderr = getopt.Unwrap(c.stdout), c.stderr
	if err := cmd.Run(); err != nil && mode == "f" {
		return "Not joining, configuration is not valid\n"
	}
	return ""
}

// starter starts cmand.
type starter struct {
	systemd   string // a directory that exists only if systemd is running
	systemctl string
	cmand     string
	log       string // log file for a cmand that is started without systemd
}

// installed is the starter with the paths of a real installation.
var installed = starter{"/run/systemd/system", "systemctl", "cmand", "/var/log/cluster/cmand.log"}

// start starts cmand. With systemd it waits for systemctl start; otherwise it returns immediately. If cmand
// fails to start, the channel receives a one-line reason, which may be empty.
func (s starter) start(ctx context.Context) <-chan string {
	failed := make(chan string, 1)
	if _, err := os.Stat(s.systemd); err == nil {
		out, err := exec.CommandContext(ctx, s.systemctl, "start", "cmand").CombinedOutput()
		if err != nil {
			failed <- reason(proc.Plain(string(out)), err)
		}
		return failed
	}
	path, err := exec.LookPath(s.cmand)
	if err != nil {
		path = filepath.Join("/usr/sbin", filepath.Base(s.cmand)) // /usr/sbin may be missing from PATH
	}
	cmd := exec.Command(path)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	cmd.Dir = "/" // in a service's directory, the daemons would count as users of its file system
	var begin int64
	var log *os.File
	if err := os.MkdirAll(filepath.Dir(s.log), 0o755); err == nil {
		log, err = os.OpenFile(s.log, os.O_APPEND|os.O_CREATE|os.O_RDWR, 0o640)
		if err == nil {
			begin, _ = log.Seek(0, io.SeekEnd) // Seek cannot fail on a regular file
			cmd.Stdout, cmd.Stderr = log, log
		}
	}
	if err := cmd.Start(); err != nil {
		failed <- err.Error()
		return failed
	}
	go func() {
		err := cmd.Wait()
		output := ""
		if log != nil {
			// Ignore a read error, because the text only serves to explain the failure.
			text, _ := io.ReadAll(io.NewSectionReader(log, begin, 64<<10))
			output = string(text)
		}
		failed <- reason(output, err)
	}()
	return failed
}

// reason returns the last line of a failed program's output. If there is no output, it describes how the
// program terminated.
func reason(output string, err error) string {
	lines := strings.Split(strings.TrimSpace(output), "\n")
	if last := lines[len(lines)-1]; last != "" {
		return last
	}
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() < 0 {
		return "corosync died with signal: " + fmt.Sprint(int(exit.Sys().(syscall.WaitStatus).Signal()))
	}
	if err != nil {
		return err.Error()
	}
	return ""
}
