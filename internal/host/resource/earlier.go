package resource

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"fangnetz/internal/sys/proc"
)

// An agent keeps running if cmand is killed, and survives even SIGKILL while it is blocked on a disk.
// Such an agent could change a resource that is already considered stopped. The process ID of each
// running agent is therefore recorded in a file per resource, called a note. No other agent runs for that
// resource until the recorded process has exited.

// note returns the path of the file that records the running agent of a resource.
func (g Program) note(resource string) string {
	if g.StateDir == "" {
		return os.DevNull
	}
	return filepath.Join(g.StateDir, fileName(resource))
}

// become is a shell script that writes its process ID to the note and then execs the agent. Killing cmand
// at any point thus leaves no unrecorded agent behind. If the note cannot be written, the agent runs
// anyway, because a stop must not depend on free space. The script also checks that the agent is
// executable, because that check may hang on the agent's disk. If the agent cannot run, the script writes
// "refused" to the note.
const become = `{ read -r up _ </proc/uptime && echo $$ "$up" >"$0"; } 2>/dev/null
code=5 why='cannot be executed: is its interpreter installed?'
if [ ! -e "$1" ]; then why='no such file'
elif [ ! -f "$1" ]; then code=2 why='is not a regular file'
elif [ ! -x "$1" ]; then code=4 why='is not executable'
elif [ ! -s "$1" ]; then code=1 why='is empty'
else
	read -rn 256 env program _ 2>/dev/null <"$1"
	if [[ "$env $program" != '#!/usr/bin/env '[!-]* ]] || type -P "$program" >/dev/null; then
		shopt -s execfail
		exec "$@"
	fi
fi
{ echo ` + refusal + ` >"$0"; } 2>/dev/null
echo "$1: $why" >&2
exit $code`

const refusal = "refused"

// noted returns the command that runs an agent through the shell script `become`. It uses bash, because
// Debian's sh would drop environment variables such as OCF_RESKEY_data-dir.
func (g Program) noted(resource, path string, args []string) []string {
	if g.StateDir != "" {
		_ = os.MkdirAll(g.StateDir, 0o700)
	}
	return append([]string{"/bin/bash", "-c", become, g.note(resource), path}, args...)
}

// refused reports whether the wrapper script (the constant become) could not execute the agent.
func (g Program) refused(resource string) bool {
	text, err := os.ReadFile(g.note(resource))
	return err == nil && strings.TrimSpace(string(text)) == refusal
}

// ended removes the note after the agent has exited.
func (g Program) ended(resource string) {
	if g.StateDir != "" {
		// A failure is harmless, because a leftover note names a process that has exited.
		_ = os.Remove(g.note(resource))
	}
}

// endEarlier kills an agent of the resource that is still running, either from an earlier cmand process or
// from a call that was aborted. Processes left behind by an agent that has already exited are not killed.
func (g Program) endEarlier(resource string) error {
	text, err := os.ReadFile(g.note(resource))
	if errors.Is(err, os.ErrNotExist) || errors.Is(err, syscall.ENAMETOOLONG) { // no note was written
		return nil
	}
	if err != nil {
		return fmt.Errorf("cannot determine whether the previous agent has exited: %w", err)
	}
	var pid int
	var uptime float64 // seconds; see proc_uptime(5)
	if _, err := fmt.Sscan(string(text), &pid, &uptime); err != nil || pid <= 1 {
		return nil // the note is incomplete, so the agent had not started yet
	}
	if proc.Running(pid, uptime) {
		proc.KillTree(pid)
	}
	for deadline := time.Now().Add(proc.KillTimeout); proc.Running(pid, uptime); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			return fmt.Errorf("process %d of the previous agent cannot be killed; check for blocked I/O", pid)
		}
	}
	return nil
}
