package resource

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// thing is an agent of a program that is up while $dir/NAME.up is there. It notes
// each call in $dir/calls, and $dir/NAME.ACTION is what it does instead.
const thing = `#!/bin/sh
PATH=/usr/bin:/bin
name=$OCF_RESKEY_name dir=$OCF_RESKEY_dir
case $1 in
meta-data) cat <<END
<resource-agent name="thing">
 <parameters><parameter name="name" primary="1"/><parameter name="dir" inherit="service%dir"/><parameter name="color" reconfig="1"/><parameter name="size"/></parameters>
 <actions><action name="start"/><action name="stop"/><action name="reconfig"/><action name="status" interval="10"/><action name="status" depth="10" interval="60"/></actions>
</resource-agent>
END
exit ;;
esac
echo "$1 $name" >>"$dir/calls"
[ -e "$dir/$name.$1" ] && { . "$dir/$name.$1"; exit; }
case $1 in
start) >"$dir/$name.up" ;;
stop) rm -f "$dir/$name.up" ;;
status) [ -e "$dir/$name.up" ] || { echo "$name is gone"; exit 7; } ;;
esac
`

const service = `#!/bin/sh
cat <<END
<resource-agent name="service">
 <parameters><parameter name="name" primary="1" unique="1" required="1"/><parameter name="dir"/></parameters>
 <actions><action name="meta-data"/></actions>
</resource-agent>
END
`

// stage is a node with real agents.
type stage struct {
	*Runner
	t      *testing.T
	dir    string
	agents Agents
	clock  time.Time
}

func newStage(t *testing.T) *stage {
	t.Helper()
	s := &stage{t: t, dir: t.TempDir(), clock: time.Unix(1e9, 0)}
	if err := os.Mkdir(filepath.Join(s.dir, "agents"), 0o755); err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{"thing": thing, "service": service} {
		if err := os.WriteFile(filepath.Join(s.dir, "agents", name), []byte(text), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	var err error
	if s.agents, _, err = Installed(context.Background(), filepath.Join(s.dir, "agents")); err != nil || len(s.agents) != 2 {
		t.Fatalf("%d agents, %v", len(s.agents), err)
	}
	s.restart()
	return s
}

// restart is a daemon's: all that it knows is in the journal.
func (s *stage) restart() {
	s.t.Helper()
	j, err := OpenJournal(filepath.Join(s.dir, "journal"))
	if err != nil {
		s.t.Fatal(err)
	}
	s.Runner = NewRunner(Program{}.Run, j)
	s.now = func() time.Time { return s.clock }
}

// group reads a service of things.
func (s *stage) group(things string) *TreeNode {
	s.t.Helper()
	return read(s.t, Reader{Agents: s.agents}, `<service name="s" dir="`+s.dir+`">`+things+`</service>`).Groups[0]
}

// does has an agent do something else for an action.
func (s *stage) does(name, action, script string) {
	s.t.Helper()
	path := filepath.Join(s.dir, name+"."+action)
	err := os.WriteFile(path, []byte(script+"\n"), 0o644)
	if script == "" {
		err = os.Remove(path)
	}
	if err != nil {
		s.t.Fatal(err)
	}
}

// called wants what the agents were called for since the last time.
func (s *stage) called(want string) {
	s.t.Helper()
	path := filepath.Join(s.dir, "calls")
	text, err := os.ReadFile(path)
	if err != nil && !os.IsNotExist(err) {
		s.t.Fatal(err)
	}
	_ = os.Remove(path)
	if got := strings.Join(strings.Split(strings.TrimSpace(string(text)), "\n"), ", "); got != want {
		s.t.Errorf("agents were called for %q; want %q", got, want)
	}
}

func (s *stage) works(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Error(err)
	}
}

func (s *stage) fails(err error, want string) {
	s.t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		s.t.Errorf("error %v; want one with %q", err, want)
	}
}

const nested = `<thing name="a"><thing name="b"/></thing><thing name="c"/>`

func TestStartAndStop(t *testing.T) {
	s := newStage(t)
	g := s.group(nested)
	s.works(s.Start(t.Context(), g))
	s.called("start a, start b, start c")
	s.works(s.Start(t.Context(), g)) // whatever runs
	s.called("start a, start b, start c")
	if got := s.Journal.Groups(); len(got) != 1 || got[0] != "service:s" {
		t.Errorf("the journal has %q", got)
	}
	s.works(s.Stop(t.Context(), g))
	s.called("stop c, stop b, stop a")
	if got := s.Journal.Groups(); len(got) != 0 {
		t.Errorf("after a stop the journal has %q", got)
	}
}

// A start ends with the first failure and undoes nothing; a stop goes on.
func TestFailures(t *testing.T) {
	s := newStage(t)
	g := s.group(nested)
	s.does("b", "start", "echo no disk; exit 5")
	s.fails(s.Start(t.Context(), g), "start on thing:b returned 5 (program not installed): no disk")
	s.called("start a, start b")
	s.does("b", "stop", "exit 1")
	s.fails(s.Stop(t.Context(), g), "stop on thing:b returned 1 (generic error)")
	s.called("stop c, stop b, stop a")
	if got := s.Journal.State(g.Children[0]); got != Failed {
		t.Errorf("a place below which something may run has state %d", got)
	}
	if len(s.Journal.Groups()) != 1 {
		t.Error("the journal forgot what did not stop")
	}
	s.does("b", "stop", "kill -9 $$")
	s.fails(s.Stop(t.Context(), g), "stop on thing:b failed: signal: killed")
	s.does("b", "stop", "")
	s.called("stop c, stop b, stop a")
	s.works(s.Stop(t.Context(), g))
	if len(s.Journal.Groups()) != 0 {
		t.Error("the journal keeps what did stop")
	}
}

// An agent that hangs is ended with all that it has started, in sessions of their own too,
// when its time is up or nobody waits any more.
func TestHangingAgent(t *testing.T) {
	s := newStage(t)
	g := s.group(`<thing name="a"><action name="start" timeout="2"/></thing>`)
	s.does("a", "start", "sleep 300 & echo $! >$dir/pid; mv $dir/pid $dir/child; wait")
	s.fails(s.Start(t.Context(), g), "start on thing:a timed out after 2 seconds")
	s.gone()
	ctx, cancel := context.WithCancelCause(t.Context())
	s.does("a", "stop", "setsid sleep 300 & echo $! >$dir/pid; mv $dir/pid $dir/child; wait")
	go func() {
		for {
			if _, err := os.Stat(s.dir + "/child"); err == nil {
				cancel(errors.New("quorum is lost"))
				return
			}
			time.Sleep(10 * time.Millisecond)
		}
	}()
	s.fails(s.Stop(ctx, g), "stop on thing:a failed: quorum is lost")
	s.gone()
}

// Without quorum each agent has little time, and those after it still get theirs.
func TestStopWithin(t *testing.T) {
	s := newStage(t)
	g := s.group(nested)
	s.works(s.Start(t.Context(), g))
	s.called("start a, start b, start c")
	s.does("b", "stop", "sleep 300")
	s.fails(s.StopWithin(t.Context(), g, 2*time.Second), "stop on thing:b timed out after 2 seconds")
	s.called("stop c, stop b, stop a")
}

// gone waits until the process in the file child is no more.
func (s *stage) gone() {
	s.t.Helper()
	pid, err := os.ReadFile(s.dir + "/child")
	if err != nil {
		s.t.Fatal(err)
	}
	_ = os.Remove(s.dir + "/child")
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) {
		stat, err := os.ReadFile("/proc/" + strings.TrimSpace(string(pid)) + "/stat")
		if err != nil || strings.Contains(string(stat), ") Z ") {
			return
		}
		if time.Now().After(deadline) {
			s.t.Fatalf("process %s runs on", pid)
		}
	}
}

// What an agent leaves running holds nobody up, and may go on writing, as much as it likes.
func TestAgentLeavesADaemon(t *testing.T) {
	s := newStage(t)
	g := s.group(`<thing name="a"/>`)
	s.does("a", "start", `(while [ ! -e "$dir/end" ]; do sleep 0.1; done; yes | head -c 3000000 && echo survived >"$dir/said") & exit 0`)
	s.works(s.Start(t.Context(), g))
	if err := os.WriteFile(s.dir+"/end", nil, 0o644); err != nil {
		t.Fatal(err)
	}
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) {
		if _, err := os.Stat(s.dir + "/said"); err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatal("the daemon did not survive its agent")
		}
	}
}

// A daemon that is restarted goes on where the other was; without the
// configuration it stops what was started, with the attributes of then.
func TestJournalOutlivesTheDaemon(t *testing.T) {
	s := newStage(t)
	g := s.group(nested)
	s.works(s.Start(t.Context(), g))
	s.called("start a, start b, start c")
	s.restart()
	if got := s.Journal.State(g.Children[1]); got != Started {
		t.Errorf("after a restart state %d; want started", got)
	}
	moved := read(t, Reader{Agents: s.agents}, `<service name="s" dir="/nowhere"><thing name="c"/></service>`).Groups[0]
	s.works(s.Stop(t.Context(), moved))
	s.called("stop c")
	s.works(s.Undo(t.Context(), "service:s"))
	s.called("stop b, stop a")
	if len(s.Journal.Groups()) != 0 {
		t.Error("the journal keeps what did stop")
	}
}

// Groups of any name are found again.
func TestNamesInJournals(t *testing.T) {
	s := newStage(t)
	want := []string{"service:50% a/b", "service:" + strings.Repeat("бухгалтер/", 6) + "50%"}
	for _, name := range want {
		s.works(s.Journal.put(Call{Group: name, Path: name}, Started))
		s.works(s.Journal.keepText(name, name))
	}
	s.restart()
	if got := s.Journal.Groups(); !slices.Equal(got, want) || s.Journal.text(want[1]) != want[1] {
		t.Errorf("%q were found; want %q", got, want)
	}
}

// A daemon that dies while an agent runs finds the place failed, until a check
// says otherwise.
func TestDeathDuringAStart(t *testing.T) {
	s := newStage(t)
	g := s.group(`<thing name="a"/>`)
	s.Do = func(context.Context, Call) error {
		other, err := OpenJournal(filepath.Join(s.dir, "journal"))
		if err != nil {
			return err
		}
		if got := other.State(g.Children[0]); got != Failed {
			t.Errorf("while its agent runs a place has state %d", got)
		}
		return nil
	}
	s.works(s.Start(t.Context(), g))

	s.restart()
	s.Do = func(_ context.Context, c Call) error { return errors.New(c.Action + " was cut off") }
	s.fails(s.Start(t.Context(), g), "start was cut off")
	s.Do = func(context.Context, Call) error { return nil }
	if err := s.Check(t.Context(), g).Err; err != nil || s.Journal.State(g.Children[0]) != Started {
		t.Errorf("after a check that passed: %v, state %d", err, s.Journal.State(g.Children[0]))
	}
}

// An agent is told how many others run its resource on this node.
func TestOthers(t *testing.T) {
	s := newStage(t)
	tree := read(t, Reader{Agents: s.agents}, `<resources><thing name="x" dir="`+s.dir+`"/></resources>
		<service name="one"><thing ref="x"/></service><service name="two"><thing ref="x"/></service>`)
	var counts []int
	s.Do = func(_ context.Context, c Call) error {
		if c.Type == "thing" {
			counts = append(counts, c.Others)
		}
		return nil
	}
	for _, g := range tree.Groups {
		s.works(s.Start(t.Context(), g))
	}
	for _, g := range tree.Groups {
		s.works(s.Stop(t.Context(), g))
	}
	if want := []int{0, 1, 0}; !slices.Equal(counts, want) { // only the last one's stops it
		t.Errorf("counts %v; want %v", counts, want)
	}
}

// An NFS mount of two services stops with the last of them, and a script with each: it may run
// once for each.
func TestStopOfWhatIsShared(t *testing.T) {
	s := newStage(t)
	tree := read(t, Reader{Agents: shippedTypes(t)}, `<resources><netfs name="m" host="h" export="/e" mountpoint="/m"/><script name="x" file="/x"/></resources>
		<service name="one"><netfs ref="m"/><script ref="x"/></service><service name="two"><netfs ref="m"/><script ref="x"/></service>`)
	var stops []string
	s.Do = func(_ context.Context, c Call) error {
		if c.Action == "stop" && c.Type != "service" {
			stops = append(stops, c.Group+" "+c.Resource)
		}
		return nil
	}
	for _, g := range tree.Groups {
		s.works(s.Start(t.Context(), g))
	}
	for _, g := range tree.Groups {
		s.works(s.Stop(t.Context(), g))
	}
	if want := []string{"service:one script:x", "service:two script:x", "service:two netfs:m"}; !slices.Equal(stops, want) {
		t.Errorf("%q; want %q", stops, want)
	}
}
