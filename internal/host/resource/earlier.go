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

// An agent outlives a cmand that is killed, and even SIGKILL as long as a disk hangs. It
// could change a resource that counts as stopped by then. So the process of each agent
// under way is noted, by resource, and no other agent runs for that resource before it
// has ended.

// note is the file that says which process runs for a resource.
func (g Program) note(resource string) string {
	if g.Folder == "" {
		return os.DevNull
	}
	return filepath.Join(g.Folder, fileName(resource))
}

// become is a shell that notes its process before it becomes the agent: whoever kills cmand in
// between leaves none behind that is not known. Without room for the note the agent runs all
// the same: a stop has to. It also looks whether there is an agent to run, as the disk with
// that may hang, and notes when there is none.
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

// noted is a command that does so. Debian's sh would drop variables such as
// OCF_RESKEY_data-dir.
func (g Program) noted(resource, path string, args []string) []string {
	if g.Folder != "" {
		_ = os.MkdirAll(g.Folder, 0o700)
	}
	return append([]string{"/bin/bash", "-c", become, g.note(resource), path}, args...)
}

// refused reports whether there was no agent to run.
func (g Program) refused(resource string) bool {
	text, err := os.ReadFile(g.note(resource))
	return err == nil && strings.TrimSpace(string(text)) == refusal
}

// ended removes the note.
func (g Program) ended(resource string) {
	if g.Folder != "" {
		_ = os.Remove(g.note(resource)) // else it names a process that is no more
	}
}

// endEarlier ends the agent that a cmand before this one, or one that was given up,
// has left under way. What an agent has started is left alone when that has ended.
func (g Program) endEarlier(resource string) error {
	text, err := os.ReadFile(g.note(resource))
	if errors.Is(err, os.ErrNotExist) || errors.Is(err, syscall.ENAMETOOLONG) { // none could be made
		return nil
	}
	if err != nil {
		return fmt.Errorf("cannot determine whether the previous agent has exited: %w", err)
	}
	var pid int
	var uptime float64 // proc_uptime(5)
	if _, err := fmt.Sscan(string(text), &pid, &uptime); err != nil || pid <= 1 {
		return nil // it was being written, when nothing had been done yet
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
