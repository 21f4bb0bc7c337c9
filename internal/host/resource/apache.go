package resource

import (
	"bytes"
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

const serverPause = 200 * time.Millisecond // between two looks at a server's processes

// pidFile is where RHEL's agents for servers had the process id of a resource.
func (t *task) pidFile() string {
	name := regexp.MustCompile(`[^\w.-]`).ReplaceAllString(t.attr("name"), "_") // shells take it apart
	return fmt.Sprintf("/run/cluster/%[1]s/%[1]s:%[2]s.pid", t.call.Type, name)
}

// apache does the work of the apache agent: the server runs when its process does, whatever
// its pages say. Each resource has a pid file, which also tells its processes from those of
// another: they have it among their arguments.
func (t *task) apache() error {
	file := t.pidFile()
	mark := "PidFile " + file
	return t.server("apache", file, mark, func() []string { return t.apacheCommand(mark) })
}

// server starts, checks or stops a daemon that has a pid file and mark among its arguments.
// command returns the arguments with which env(1) starts it.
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
		return t.endServer(file, mark)
	case "status":
		if !serverRuns(file, mark) {
			return t.fail(notRunning, "%s is not running", name)
		}
	}
	return nil
}

// apacheCommand is what env(1) starts the server with. Debian's files have variables that
// apache2ctl sets.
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

// endServer ends a server, and what one that was killed has left: that keeps its port.
func (t *task) endServer(file, mark string) error {
	grace := cmp.Or(conf.Seconds(t.attr("shutdown_wait")), 20)
	kill := time.Now().Add(time.Duration(grace) * time.Second)
	asked := false
	for {
		pids := having(mark)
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
			pids = []int{main} // it ends the others
		}
		asked = true
		for _, pid := range pids {
			_ = syscall.Kill(pid, signal) // it may have ended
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

// serverRuns reports whether the process that a pid file names is a server with mark.
func serverRuns(file, mark string) bool { return slices.Contains(having(mark), readPid(file)) }

// having are the processes with an argument.
func having(arg string) []int {
	files, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	var pids []int
	for _, file := range files {
		text, _ := os.ReadFile(file)
		if pid, err := strconv.Atoi(filepath.Base(filepath.Dir(file))); err == nil && slices.ContainsFunc(bytes.Split(text, []byte{0}), func(a []byte) bool { return string(a) == arg }) {
			pids = append(pids, pid)
		}
	}
	return pids
}
