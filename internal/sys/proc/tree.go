package proc

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// KillTree kills a process group and its descendants, which su(1) may have moved to another session. It sends
// SIGSTOP to all of them first, so that none can fork unnoticed.
func KillTree(leader int) {
	family := map[int]bool{}
	for deadline, more := time.Now().Add(KillTimeout), true; more && time.Now().Before(deadline); {
		more = false
		processes, _ := filepath.Glob("/proc/[0-9]*")
		for _, dir := range processes {
			pid, _ := strconv.Atoi(filepath.Base(dir))
			fields, err := status(pid)
			if err != nil || family[pid] {
				continue
			}
			parent, _ := strconv.Atoi(fields[1])
			if fields[2] == strconv.Itoa(leader) || family[parent] {
				family[pid], more = true, true
				_ = syscall.Kill(pid, syscall.SIGSTOP)
			}
		}
	}
	_ = syscall.Kill(-leader, syscall.SIGKILL)
	for pid := range family {
		_ = syscall.Kill(pid, syscall.SIGKILL)
	}
}

// status returns the fields of proc_pid_stat(5), beginning with the state.
func status(pid int) ([]string, error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	// Split after the last parenthesis, because the command name before it may contain any character.
	fields := strings.Fields(string(text[bytes.LastIndexByte(text, ')')+1:]))
	if err == nil && len(fields) < 20 {
		err = syscall.ESRCH
	}
	return fields, err
}

// Running reports whether a process is still running. The process is identified by its PID and by `at`, a
// system uptime in seconds at which the process had that PID. The uptime guards against PID reuse. In case of
// doubt, Running returns true.
func Running(pid int, at float64) bool {
	fields, err := status(pid)
	if err != nil {
		return !errors.Is(err, os.ErrNotExist) && !errors.Is(err, syscall.ESRCH)
	}
	if fields[0] == "Z" || fields[0] == "X" {
		return false
	}
	const second = 100 // clock ticks per second (USER_HZ)
	began, err := strconv.ParseFloat(fields[19], 64)
	return err != nil || began <= math.Round(at*second)
}
