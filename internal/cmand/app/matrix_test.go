package app

import (
	"os"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/model/cluster"
)

// mannered is an init script that does what the file NAME.ACTION says instead.
const mannered = `#!/bin/sh
dir=${0%/*} name=${0##*/}
[ "$1" = status ] || echo "$1 $name" >>"$dir/calls"
[ ! -e "$dir/$name.$1" ] || { . "$dir/$name.$1"; exit; }
case $1 in
start) >"$dir/$name.up" ;;
stop) rm -f "$dir/$name.up" ;;
status) [ -e "$dir/$name.up" ] ;;
esac
`

// step is what an administrator or an agent does, and what comes of it.
type step struct {
	does   map[string]string // by name and action; empty: what it should
	asks   cluster.Verb
	answer cluster.Result
	state  cluster.State
	flags  cluster.Flags
	runs   string
	calls  string // starts and stops since the step before; empty: none
}

// What becomes of a service whose scripts misbehave (docs/dev/rhcs/services.md, "Independent and
// non-critical subtrees", "The group around the tree").
func TestMisbehaving(t *testing.T) {
	const (
		hangs   = "sleep 100 & wait"
		dies    = "kill -KILL $$"
		limited = `<action name="start" timeout="1"/><action name="stop" timeout="1"/>`
		plain   = `<script name="a" file="DIR/a">` + limited + `WATCH</script><script name="b" file="DIR/b">` + limited + `WATCH</script>`
	)
	works := step{asks: cluster.Enable, state: cluster.Started, runs: "a b", calls: "start a, start b"}
	for _, c := range []struct {
		name, service, things string
		steps                 []step
	}{
		{"a start fails", "", plain, []step{
			{does: map[string]string{"b.start": "exit 1"}, asks: cluster.Enable, answer: cluster.Failure, state: cluster.Stopped, calls: "start a, start b, stop b, stop a"},
			{does: map[string]string{"b.start": ""}, asks: cluster.Enable, state: cluster.Started, runs: "a b", calls: "start a, start b"}}},
		{"a start hangs half-way", "", plain, []step{
			{does: map[string]string{"b.start": `>"$dir/b.up"; ` + hangs}, asks: cluster.Enable, answer: cluster.Failure, state: cluster.Stopped, calls: "start a, start b, stop b, stop a"}}},
		{"neither starts nor stops", "", plain, []step{
			{does: map[string]string{"b.start": dies, "b.stop": dies}, asks: cluster.Enable, answer: cluster.Aborted, state: cluster.Failed, runs: "", calls: "start a, start b, stop b, stop a"}}},
		{"a stop fails", "", plain, []step{works,
			{does: map[string]string{"a.stop": "exit 1"}, asks: cluster.Disable, answer: cluster.Failure, state: cluster.Failed, runs: "a", calls: "stop b, stop a"},
			{asks: cluster.Enable, answer: cluster.Aborted, state: cluster.Failed, runs: "a"},
			{does: map[string]string{"a.stop": ""}, asks: cluster.Disable, state: cluster.Disabled, calls: "stop a"}, works}},
		{"a stop hangs", "", plain, []step{works,
			{does: map[string]string{"b.stop": hangs}, asks: cluster.Stop, answer: cluster.Failure, state: cluster.Failed, runs: "b", calls: "stop b, stop a"}}},
		{"a check fails", ` max_restarts="1" restart_expire_time="1h"`, plain, []step{works,
			{does: map[string]string{"b.status": `rm "$dir/b.status" "$dir/b.up"; exit 1`}, state: cluster.Started, runs: "a b", calls: "stop b, stop a, start a, start b"},
			{does: map[string]string{"b.status": `rm "$dir/b.status" "$dir/b.up"; ` + dies}, state: cluster.Stopped, calls: "stop b, stop a"}}},
		{"a subtree is restarted, and then all", "", `<script name="a" file="DIR/a"/><script name="b" file="DIR/b" __independent_subtree="1" __max_restarts="1" __restart_expire_time="1h">WATCH</script>`, []step{works,
			{does: map[string]string{"b.status": `rm "$dir/b.status"; exit 1`}, state: cluster.Started, runs: "a b", calls: "stop b, start b"},
			{does: map[string]string{"b.status": `rm "$dir/b.status"; exit 1`}, state: cluster.Started, runs: "a b", calls: "stop b, stop a, start a, start b"}}},
		{"one that is not critical", "", `<script name="a" file="DIR/a"/><script name="b" file="DIR/b" __independent_subtree="2">WATCH</script>`, []step{works,
			{does: map[string]string{"b.status": `exit 1`}, state: cluster.Started, flags: cluster.Partial, runs: "a", calls: "stop b"},
			{does: map[string]string{"b.start": `exit 1`}, asks: cluster.Convalesce, answer: cluster.Failure, state: cluster.Started, flags: cluster.Partial, runs: "a", calls: "start b, stop b"},
			{does: map[string]string{"b.start": "", "b.status": ""}, asks: cluster.Convalesce, state: cluster.Started, runs: "a b", calls: "start b"},
			{asks: cluster.Convalesce, answer: cluster.AlreadyRunning, state: cluster.Started, runs: "a b"}}},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			s := newSingle(t, `<rm status_poll_interval="1"><service name="s" autostart="0"`+c.service+`>`+
				strings.ReplaceAll(c.things, "WATCH", `<action name="status" interval="1"/>`)+`</service></rm>`)
			for _, name := range []string{"a", "b"} {
				s.write(name, mannered)
			}
			s.start()
			s.until("service:s", cluster.Disabled)
			s.write("calls", "")
			for i, step := range c.steps {
				s.take(step)
				if t.Failed() {
					t.Fatalf("that was step %d", i+1)
				}
			}
		})
	}
}

// take takes a step, and looks at what comes of it.
func (s *single) take(step step) {
	s.t.Helper()
	for file, script := range step.does {
		if script == "" {
			if err := os.Remove(s.dir + "/" + file); err != nil {
				s.t.Fatal(err)
			}
			continue
		}
		s.write("next", script+"\n")
		if err := os.Rename(s.dir+"/next", s.dir+"/"+file); err != nil {
			s.t.Fatal(err)
		}
	}
	if step.asks != "" {
		if got := s.act(step.asks, "service:s"); got != step.answer.String() {
			s.t.Errorf("%v: %s; want %v", step.asks, got, step.answer)
		}
	}
	var calls string
	var now cluster.Service
	for deadline := time.Now().Add(15 * time.Second); time.Now().Before(deadline); time.Sleep(20 * time.Millisecond) {
		text, err := os.ReadFile(s.dir + "/calls")
		if err != nil {
			s.t.Fatal(err)
		}
		calls, now = strings.ReplaceAll(strings.TrimSpace(string(text)), "\n", ", "), s.service("service:s")
		if calls == step.calls && now.State == step.state && now.Flags == step.flags && s.running() == step.runs {
			s.write("calls", "")
			return
		}
	}
	s.t.Errorf("it is %v %v, %q run, and the scripts were called for %q; want %v %v, %q and %q",
		now.State, now.Flags.Names(), s.running(), calls, step.state, step.flags.Names(), step.runs, step.calls)
}
