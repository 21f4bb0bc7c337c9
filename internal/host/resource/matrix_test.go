package resource

import (
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

// What agents do beside their work, or in its place.
var manners = []struct {
	name, script string
	fails        string // a part of the error; empty: it works all the same
}{
	{"fails", "echo no disk; exit 3", "returned 3 (function not implemented): no disk"},
	{"fails in colours", `printf '\033[0m<\033[1;31merr\033[0m> no disk\r\n'; exit 1`, "(generic error): <err> no disk"},
	{"hangs", "sleep 300 & wait", "timed out after 1 seconds"},
	{"hangs and hears no signal", "trap '' TERM INT HUP; while :; do sleep 1; done", "timed out after 1 seconds"},
	{"is killed", "kill -KILL $$", "failed: signal: killed"},
	{"dies by a signal", "kill -SEGV $$", "failed: signal: segmentation fault"},
	{"prints megabytes", "head -c 5000000 /dev/zero | tr '\\0' x; echo; %s", ""},
	{"prints megabytes and fails", "head -c 5000000 /dev/zero | tr '\\0' 'x'; echo; echo too much; exit 1", "(generic error): too much"},
	{"leaves a child with its output", "sleep 300 & echo $! >$dir/child; %s", ""},
	{"leaves a child in a session of its own", "setsid sleep 300 & echo $! >$dir/child; %s", ""},
	{"cannot be executed", "exec /nowhere", "returned 127 (unspecified)"},
}

// work is what the agent thing does for an action.
var work = map[string]string{"start": `>"$dir/$name.up"`, "stop": `rm -f "$dir/$name.up"`, "status": `[ -e "$dir/$name.up" ]`}

// Whatever an agent does, its caller has an answer in time, a failure is told by its
// cause, and a stop when all is well again leaves nothing.
func TestManners(t *testing.T) {
	for _, action := range []string{"start", "stop", "status"} {
		for _, m := range manners {
			t.Run(action+" "+m.name, func(t *testing.T) {
				s := newHosted(t)
				limit := ""
				if strings.HasPrefix(m.fails, "timed out") {
					limit = `<action name="` + action + `" timeout="1"/>`
				}
				text := s.text(`<thing name="a">` + limit + `</thing><thing name="b"/>`)
				s.does("a", action, strings.ReplaceAll(m.script, "%s", work[action]))
				s.wants(s.Host.Start(t.Context(), text, "service:s"), action == "start", m.fails)
				if action == "status" {
					s.clock = s.clock.Add(time.Minute)
					s.checks(text, m.fails)
				}
				s.wants(s.Host.Stop(t.Context(), "service:s", false), action == "stop", m.fails)
				if failed := len(s.Running()) > 0; failed != (action == "stop" && m.fails != "") {
					t.Errorf("the journal has %q", s.Running())
				}
				s.does("a", action, "")
				s.works(s.Host.Stop(t.Context(), "service:s", false))
				s.runs("")
				if strings.HasPrefix(m.name, "leaves") {
					s.endChild()
				}
			})
		}
	}
}

// endChild ends the process in the file child, which has to run.
func (s *stage) endChild() {
	s.t.Helper()
	text, err := os.ReadFile(s.dir + "/child")
	if err != nil {
		s.t.Fatal(err)
	}
	pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err == nil {
		err = syscall.Kill(pid, syscall.SIGKILL)
	}
	s.works(err)
}

// wants an error with these words if it is here that one is due.
func (s *hosted) wants(err error, here bool, fails string) {
	s.t.Helper()
	if here && fails != "" {
		s.fails(err, fails)
		return
	}
	s.works(err)
}
