package resource

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

// Each depth has a clock of its own; the deepest that is due is looked at.
func TestIntervals(t *testing.T) {
	s := newStage(t)
	g := s.group(`<thing name="a"/>`)
	s.works(s.Start(t.Context(), g))
	s.called("start a")
	s.does("a", "status", `echo "depth $OCF_CHECK_LEVEL" >>"$dir/calls"`)
	for _, step := range []struct {
		after time.Duration
		want  string
	}{{0, ""}, {9 * time.Second, ""}, {time.Second, "status a, depth 0"}, {50 * time.Second, "status a, depth 10"},
		{time.Second, "status a, depth 0"}, {time.Second, ""}} {
		s.clock = s.clock.Add(step.after)
		if v := s.Check(t.Context(), g).Verdict(); v != 0 {
			t.Errorf("verdict %d", v)
		}
		s.called(step.want)
	}
	s.restart() // all are due
	s.Check(t.Context(), g)
	s.called("status a, depth 10")
}

// broken has a thing fail, and the group checked.
func (s *stage) broken(g *TreeNode, name string) Report {
	s.t.Helper()
	s.does(name, "status", "exit 1")
	defer s.does(name, "status", "")
	s.clock = s.clock.Add(time.Minute)
	found := s.Check(s.t.Context(), g)
	if err := os.Remove(filepath.Join(s.dir, "calls")); err != nil {
		s.t.Error(err)
	}
	return found
}

// What a failure comes to (docs/dev/rhcs/services.md, "Independent and non-critical subtrees").
func TestVerdicts(t *testing.T) {
	const limit = ` __max_restarts="2" __restart_expire_time="1h"`
	for _, c := range []struct {
		name, things string
		want         []Verdict // of one failure after the other
	}{
		{"a failure is the group's", `<thing name="a"><thing name="b"/></thing>`, []Verdict{1, 1}},
		{"a subtree is repaired for ever", `<thing name="a" __independent_subtree="1"><thing name="b"/></thing>`, []Verdict{2, 2, 2}},
		{"until its limit", `<thing name="a" __independent_subtree="1"` + limit + `><thing name="b"/></thing>`, []Verdict{2, 2, 1, 2}},
		{"the limit is that of the group", `<thing name="o" __independent_subtree="1"><thing name="b" __independent_subtree="1"` + limit + `/></thing>`, []Verdict{2, 2, 1}},
		{"one that is not critical is given up", `<thing name="b" __independent_subtree="2"/>`, []Verdict{6}},
		{"after its limit", `<thing name="b" __independent_subtree="2"` + limit + `/>`, []Verdict{2, 2, 6}},
		{"some failures pass", `<thing name="b" __max_failures="2" __failure_expire_time="90"/>`, []Verdict{0, 0, 0}},
		{"but not more within the time", `<thing name="b" __max_failures="2" __failure_expire_time="1h"/>`, []Verdict{0, 0, 1, 1}},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newStage(t)
			g := s.group(c.things)
			s.works(s.Start(t.Context(), g))
			for i, want := range c.want {
				if got := s.broken(g, "b").Verdict(); got != want {
					t.Errorf("failure %d: verdict %d; want %d", i+1, got, want)
				}
			}
		})
	}
}

// A subtree is restarted, the rest runs on.
func TestRepair(t *testing.T) {
	s := newStage(t)
	g := s.group(`<thing name="a" __independent_subtree="1"><thing name="b"/></thing><thing name="c"/>`)
	s.works(s.Start(t.Context(), g))
	found := s.broken(g, "b")
	left, err := s.Repair(t.Context(), found)
	s.works(err)
	s.called("stop b, stop a, start a, start b")
	if len(left) > 0 || s.Partial(g) {
		t.Error("something was given up")
	}
	s.does("b", "stop", "exit 1")
	_, err = s.Repair(t.Context(), s.broken(g, "b"))
	s.fails(err, "stop on thing:b returned 1") // the group has failed
	s.called("stop b, stop a")
}

// One that does not start again fails its next check, and so does one that is never checked.
func TestRepairDoesNotStart(t *testing.T) {
	for _, name := range []string{"a", "unchecked"} {
		s := newStage(t)
		g := s.group(`<thing name="a" __independent_subtree="1"><thing name="unchecked"><action name="status" interval="0"/></thing></thing>`)
		s.works(s.Start(t.Context(), g))
		s.does(name, "start", "exit 1")
		_, err := s.Repair(t.Context(), s.broken(g, "a"))
		s.works(err)
		for range 2 {
			if got := s.Check(t.Context(), g).Verdict(); got != Repairable {
				t.Errorf("verdict %d without %s; want %d", got, name, Repairable)
			}
			s.clock = s.clock.Add(time.Minute)
		}
	}
}

// What is given up stays stopped until it is repaired, or the group stops.
func TestConvalesce(t *testing.T) {
	s := newStage(t)
	g := s.group(`<thing name="a" __independent_subtree="2"><thing name="b"/></thing><thing name="c"/>`)
	s.works(s.Start(t.Context(), g))
	left, err := s.Repair(t.Context(), s.broken(g, "b"))
	s.works(err)
	s.called("stop b, stop a")
	if len(left) > 0 || !s.Partial(g) {
		t.Errorf("%d did not stop; partial: %v", len(left), s.Partial(g))
	}
	s.restart()
	s.clock = s.clock.Add(time.Minute)
	if got := s.Check(t.Context(), g).Verdict(); got != 0 {
		t.Errorf("verdict %d of what is left", got)
	}
	s.called("status c")
	s.works(s.Start(t.Context(), g))
	s.called("start c")
	s.does("b", "start", "exit 1")
	s.fails(s.Convalesce(t.Context(), g), "start on thing:b")
	s.called("start a, start b, stop b, stop a")
	if !s.Partial(g) {
		t.Error("a repair that failed counts")
	}
	s.does("b", "start", "")
	s.works(s.Convalesce(t.Context(), g))
	s.called("start a, start b")
	if s.Partial(g) {
		t.Error("it is partial after its repair")
	}
	s.works(s.Stop(t.Context(), g))
	if len(s.Journal.Groups()) != 0 {
		t.Error("the journal keeps what did stop")
	}
}

// An agent may claim to have started what does not run: the next check tells.
func TestLiar(t *testing.T) {
	s := newStage(t)
	g := s.group(`<thing name="a"/>`)
	s.does("a", "start", "exit 0")
	s.works(s.Start(t.Context(), g))
	s.clock = s.clock.Add(time.Minute)
	s.fails(s.Check(t.Context(), g).Err, "status on thing:a returned 7 (unspecified): a is gone")
}

// An update stops and starts what it changes, in the proper order.
func TestChanged(t *testing.T) {
	s := newStage(t)
	before := func(rm string) *Tree {
		return read(t, Reader{Agents: s.agents}, `<service name="s" dir="`+s.dir+`">`+rm+`</service>`)
	}
	old := before(`<thing name="a" size="1"><thing name="b"/></thing><thing name="c" color="red"/><thing name="d"/><thing name="e"/>`)
	next := before(`<thing name="a" size="2"><thing name="b"/></thing><thing name="c" color="blue"><thing name="d"/></thing><thing name="e"/>`)
	s.works(s.Start(t.Context(), old.Groups[0]))
	s.called("start a, start b, start c, start d, start e")
	Compare(old, next)
	s.works(s.StopChanged(t.Context(), old.Groups[0]))
	s.called("stop d, stop b, stop a")
	s.works(s.StartChanged(t.Context(), next.Groups[0]))
	s.called("start a, start b, reconfig c, start d")
	s.works(s.Stop(t.Context(), next.Groups[0]))
	if len(s.Journal.Groups()) != 0 {
		t.Error("the journal keeps what did stop")
	}
}
