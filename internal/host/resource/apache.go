package resource

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/wait"
)

const serverPause = 200 * time.Millisecond // delay between two polls of a server's processes

// pidFile returns the path of the resource's pid file, in the location that the RHEL agents used.
func (t *task) pidFile() string {
	// Shell scripts would split or expand special characters in the name, so they are replaced.
	name := regexp.MustCompile(`[^\w.-]`).ReplaceAllString(t.attr("name"), "_")
	return fmt.Sprintf("/run/cluster/%[1]s/%[1]s:%[2]s.pid", t.call.Type, name)
}

// apache implements the apache agent. The server counts as running if the server process exists; no page is
// requested. Each resource has its own pid file. The pid file's path appears in the server's arguments, and
// so distinguishes the server's processes from those of other resources.
func (t *task) apache() error {
	file := t.pidFile()
	mark := "PidFile " + file
	return t.server("apache", file, mark, func() []string { return t.apacheCommand(mark) })
}

// server starts, checks or stops a daemon. `file` is the daemon's pid file, and `mark` is a command-line
// argument that identifies the daemon's processes. `command` returns the arguments with which env(1) starts
// the daemon.
func (t *task) server(name, file, mark string, command func() []string) error {
	switch t.call.Action {
	case "start":
		if serverRuns(file, mark) {
			return nil
		}
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			return t.fail(1, "%v", err)
		}
		if out, err := t.run("env", command()...); err != nil {
			return t.fail(1, "%s failed to start: %s", name, out)
		}
		for !serverRuns(file, mark) {
			if err := wait.Sleep(t.ctx, serverPause); err != nil || len(having(mark)) == 0 {
				return t.fail(1, "%s exited during startup; see its error log", name)
			}
		}
	case "stop":
		return t.endServer(file, func() []int { return having(mark) })
	case "status":
		if !serverRuns(file, mark) {
			return t.fail(notRunning, "%s is not running", name)
		}
	}
	return nil
}

// apacheCommand returns the arguments with which env(1) starts the server. It prefers apache2ctl, because
// Debian's configuration files use variables that apache2ctl sets.
func (t *task) apacheCommand(mark string) []string {
	root, config := t.attr("server_root"), t.attr("config_file")
	if !filepath.IsAbs(config) {
		config = filepath.Join(root, config)
	}
	command := []string{cmp.Or(t.attr("httpd"), "httpd")}
	if _, err := os.Stat("/usr/sbin/apache2ctl"); err == nil && t.attr("httpd") == "" {
		command = []string{"apache2ctl"}
		if _, err := t.file(root + "/envvars"); err == nil {
			command = []string{"APACHE_CONFDIR=" + root, "apache2ctl"}
		}
	}
	command = append(command, "-d", root, "-f", config, "-c", mark, "-D", strings.Join(strings.Fields(t.attr("name")), "_"))
	return append(append(command, strings.Fields(t.attr("httpd_options"))...), "-k", "start")
}

// endServer stops a server with SIGTERM, and with SIGKILL after shutdown_wait. It also stops the children
// of a server that was killed earlier, because they keep its port open.
func (t *task) endServer(file string, running func() []int) error {
	grace := cmp.Or(conf.Seconds(t.attr("shutdown_wait")), 20)
	kill := time.Now().Add(time.Duration(grace) * time.Second)
	asked := false
	for {
		pids := running()
		if len(pids) == 0 {
			return nil
		}
		signal := syscall.SIGTERM
		switch main := readPid(file); {
		case time.Now().After(kill):
			signal = syscall.SIGKILL
		case asked:
			pids = nil
		case slices.Contains(pids, main):
			pids = []int{main} // the main process stops its children
		}
		asked = true
		for _, pid := range pids {
			_ = syscall.Kill(pid, signal) // the process may have exited
		}
		if err := wait.Sleep(t.ctx, serverPause); err != nil {
			return t.fail(1, "the server is still running: %v", err)
		}
	}
}

func readPid(file string) int {
	text, _ := os.ReadFile(file)
	pid, _ := strconv.Atoi(strings.TrimSpace(string(text)))
	return pid
}

// serverRuns reports whether the process in a pid file exists and has the string mark among its
// command-line arguments.
func serverRuns(file, mark string) bool { return slices.Contains(having(mark), readPid(file)) }

// having returns the IDs of the processes that have arg among their arguments.
func having(arg string) []int {
	return slices.DeleteFunc(processes(), func(pid int) bool { return !slices.Contains(argumentsOf(pid), arg) })
}
