package app

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/model/cluster"
)

// deadly is an init script that kills cmand when the file cut says so, and then goes
// on: before its work or after it.
const deadly = `#!/bin/sh
dir=${0%/*} name=${0##*/}
cut() {
	[ "$(cat "$dir/cut")" = "$*" ] || return
	: >"$dir/cut"
	kill -KILL $PPID
}
cut before $1 $name
case $1 in
start)
	[ ! -e "$dir/$name.up" ] || echo "$name was started twice" >>"$dir/wrong"
	>"$dir/$name.up" ;;
stop) rm -f "$dir/$name.up" ;;
status) [ -e "$dir/$name.up" ] ;;
esac
result=$?
cut after $1 $name
exit $result
`

// Wherever cmand is killed between the agents of a start or a stop, the next one takes
// over: nothing is started twice, and nothing is left behind.
func TestKilledBetweenAgents(t *testing.T) {
	for _, cut := range []string{
		"before start a", "after start a", "before start b", "after start b", "before start c", "after start c",
		"before stop c", "after stop c", "before stop b", "after stop b", "before stop a", "after stop a",
	} {
		t.Run(cut, func(t *testing.T) {
			t.Parallel()
			s := newSingle(t, `<rm status_poll_interval="60"><service name="s"><script name="a" file="DIR/a"><script name="b" file="DIR/b"/></script><script name="c" file="DIR/c"/></service></rm>`)
			for _, name := range []string{"a", "b", "c"} {
				s.write(name, deadly)
			}
			s.write("cut", "")
			if strings.Contains(cut, "stop") { // not the stop before the first start
				s.start()
				s.until("service:s", cluster.Started)
				s.write("cut", cut)
				go s.act(cluster.Disable, "service:s")
			} else {
				s.write("cut", cut)
				s.start()
			}
			s.died()
			s.start()
			s.until("service:s", cluster.Started)
			s.eventually("a b c")
			if got := s.act(cluster.Disable, "service:s"); got != cluster.Success.String() {
				t.Errorf("clusvcadm -d: %s", got)
			}
			s.up("")
			if wrong, err := os.ReadFile(s.dir + "/wrong"); err == nil {
				t.Error(string(wrong))
			}
			if left, _ := filepath.Glob(s.dir + "/run/services/*service*"); len(left) > 0 {
				t.Errorf("the journal keeps %q", left)
			}
		})
	}
}

// eventually waits for these to run: soon, and not with the next poll.
func (s *single) eventually(want string) {
	s.t.Helper()
	for deadline := time.Now().Add(time.Minute); s.running() != want && time.Now().Before(deadline); {
		time.Sleep(20 * time.Millisecond)
	}
	s.up(want)
}

// up wants these to run.
func (s *single) up(want string) {
	s.t.Helper()
	if got := s.running(); got != want {
		s.t.Errorf("%q run; want %q", got, want)
	}
}

func (s *single) running() string {
	files, err := filepath.Glob(s.dir + "/*.up")
	if err != nil {
		s.t.Fatal(err)
	}
	for i, f := range files {
		files[i] = strings.TrimSuffix(filepath.Base(f), ".up")
	}
	return strings.Join(files, " ")
}
