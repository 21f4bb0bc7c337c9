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

	"fangnetz/internal/sys/wait"
)

// join starts cmand, which takes this node into the cluster (cman, "cman_tool
// join"). With -w it waits until the node is a member, with -q until there is
// quorum.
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
	if !c.form.groups {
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
		case words := <-run:
			if words != "" {
				fmt.Fprintln(c.stderr, words)
			}
			return c.die("%s daemon didn't start", c.form.daemon)
		default:
			wait.Sleep(ctx, pause)
		}
	}
	return c.die("%s daemon didn't start", c.form.daemon)
}

// connects is how often a cmand is asked that has been started: for 100
// seconds, as the original tried.
const connects = 500

// joinable says what is wrong with the options of join, or "".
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

// validate has cluster.conf checked by the installed checker, unless
// -D says otherwise, and says why this node must not join, or "".
func (c *command) validate(ctx context.Context, q options) string {
	mode := "f"
	if q.has('D') {
		mode = strings.ToLower(q.options['D'] + "n")[:1]
	}
	if mode == "n" {
		return ""
	}
	path, err := exec.LookPath("ccs_config_validate")
	if err != nil {
		fmt.Fprintln(c.stderr, "Cannot find ccs_config_validate, configuration was not checked but assumed to be OK.")
		return ""
	}
	cmd := exec.CommandContext(ctx, path, "-q")
	if q.has('d') {
		cmd.Args = []string{path, "-v"}
	}
	cmd.Stdout, cmd.Stderr = c.stdout, c.stderr
	if err := cmd.Run(); err != nil && mode == "f" {
		return "Not joining, configuration is not valid\n"
	}
	return ""
}

// starter starts cmand.
type starter struct {
	systemd   string // a folder that is there where systemd runs
	systemctl string
	cmand     string
	log       string // for the words of a cmand that systemd does not start
}

// installed is the starter of a real host.
var installed = starter{"/run/systemd/system", "systemctl", "cmand", "/var/log/cluster/cmand.log"}

// start starts cmand and does not wait for it. Should it come to nothing, the
// channel says why, in a line that may be empty.
func (s starter) start(ctx context.Context) <-chan string {
	failed := make(chan string, 1)
	if _, err := os.Stat(s.systemd); err == nil {
		out, err := exec.CommandContext(ctx, s.systemctl, "start", "cmand").CombinedOutput()
		if err != nil {
			failed <- reason(string(out), err)
		}
		return failed
	}
	path, err := exec.LookPath(s.cmand)
	if err != nil {
		path = filepath.Join("/usr/sbin", filepath.Base(s.cmand)) // which PATH may not hold
	}
	cmd := exec.Command(path)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	var begin int64
	var log *os.File
	if err := os.MkdirAll(filepath.Dir(s.log), 0o755); err == nil {
		log, err = os.OpenFile(s.log, os.O_APPEND|os.O_CREATE|os.O_RDWR, 0o640)
		if err == nil {
			begin, _ = log.Seek(0, io.SeekEnd) // a file: no error
			cmd.Stdout, cmd.Stderr = log, log
		}
	}
	if err := cmd.Start(); err != nil {
		failed <- err.Error()
		return failed
	}
	go func() {
		err := cmd.Wait()
		said := ""
		if log != nil {
			text, _ := io.ReadAll(io.NewSectionReader(log, begin, 64<<10)) // what there is of it
			said = string(text)
		}
		failed <- reason(said, err)
	}()
	return failed
}

// reason is the last line of what a program said that failed, or its end.
func reason(said string, err error) string {
	lines := strings.Split(strings.TrimSpace(said), "\n")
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
