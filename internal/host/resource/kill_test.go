package resource

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/atomicfile"
	"fangnetz/internal/testing/prereq"
)

// mortal has a daemon die at one of its steps: before a change of its journal reaches
// the disk, while an agent runs, and after its end. What it does then has no effect.
type mortal struct {
	*hosted
	at   int // the step; it counts down
	dead atomic.Bool
}

func (m *mortal) step() {
	if m.at--; m.at < 0 || m.dead.Load() {
		m.dead.Store(true)
		runtime.Goexit()
	}
}

// dies runs do, and reports whether the daemon died before it was done. Another one is
// there then.
func (s *hosted) dies(at int, do func() error) bool {
	s.t.Helper()
	m := &mortal{hosted: s, at: at}
	s.Journal.disk = atomicfile.Disk{Sync: func(f *os.File) error {
		if f.Name() != s.dir+"/journal" {
			m.step()
		}
		return nil
	}}
	run := Program{StateDir: s.dir + "/under way"}.Run
	defer func() {
		s.Journal.disk, s.Do = atomicfile.Disk{}, run
	}()
	s.Do = func(ctx context.Context, c Call) error {
		if c.Type != "thing" {
			return run(ctx, c)
		}
		if m.at == 0 { // it dies while the agent runs
			m.outlive(run, c)
		}
		m.step()
		err := run(ctx, c)
		m.step()
		return err
	}
	ended := make(chan error, 1)
	go func() {
		defer close(ended)
		ended <- do()
	}()
	err, whole := <-ended
	s.works(err)
	if whole {
		return false
	}
	s.restart()
	return true
}

// outlive starts an agent that does its work late, after others have run.
func (m *mortal) outlive(run func(context.Context, Call) error, c Call) {
	name := strings.TrimPrefix(c.Resource, "thing:")
	late := filepath.Join(m.dir, name+"."+c.Action)
	m.does(name, c.Action, `: >"$dir/under way/begun"; while [ ! -e "$dir/late.$1" ]; do sleep 0.01; done
		case $1 in start) >"$dir/$name.up" ;; stop) rm -f "$dir/$name.up" ;; esac`)
	m.left.Go(func() { _ = run(context.Background(), c) })
	for begun := m.dir + "/under way/begun"; ; time.Sleep(time.Millisecond) {
		if os.Remove(begun) == nil {
			break
		}
	}
	if err := os.Remove(late); err != nil { // the next one is as quick as ever
		m.t.Error(err)
	}
}

// runs wants these to be up, and the journal to know it.
func (s *hosted) runs(want string) {
	s.t.Helper()
	files, err := filepath.Glob(s.dir + "/*.up")
	if err != nil {
		s.t.Fatal(err)
	}
	var up []string
	for _, f := range files {
		up = append(up, strings.TrimSuffix(filepath.Base(f), ".up"))
	}
	if got := strings.Join(up, " "); got != want {
		s.t.Errorf("%q run; want %q", got, want)
	}
	if known := len(s.Running()) > 0; known != (want != "") {
		s.t.Errorf("the journal knows %q; want what runs", s.Running())
	}
}

// once wants no resource to have been started while it ran.
func (s *hosted) once() {
	s.t.Helper()
	text, err := os.ReadFile(s.dir + "/calls")
	if err != nil {
		s.t.Fatal(err)
	}
	up := map[string]bool{}
	for line := range strings.Lines(string(text)) {
		action, name, _ := strings.Cut(strings.TrimSpace(line), " ")
		if action == "start" && up[name] {
			s.t.Errorf("%s was started twice:\n%s", name, text)
		}
		if action == "start" || action == "stop" {
			up[name] = action == "start"
		}
	}
}

// Whenever a daemon dies, the next one completes what it was at: nothing is started
// twice, and nothing is left behind.
func TestDaemonKilledAtAnyStep(t *testing.T) {
	type act = func(s *hosted) error
	const plain = `<thing name="a"><thing name="b"/></thing><thing name="c"/>`
	const loose = `<thing name="a" __independent_subtree="1"><thing name="b"/></thing><thing name="c" __independent_subtree="2"><thing name="d"/></thing>`
	start := func(things string) act {
		return func(s *hosted) error { return s.Host.Start(s.t.Context(), s.text(things), "service:s") }
	}
	stop := func(s *hosted) error { return s.Host.Stop(s.t.Context(), "service:s", false) }
	check := func(things string) act {
		return func(s *hosted) error {
			health, err := s.Host.Check(s.t.Context(), s.text(things), "service:s")
			if err == nil && !health.OK {
				err = errors.New(health.Detail)
			}
			return err
		}
	}
	broken := func(name string) act {
		return func(s *hosted) error {
			err := errors.Join(start(loose)(s), os.Remove(s.dir+"/"+name+".up"))
			s.clock = s.clock.Add(time.Minute)
			return err
		}
	}
	for _, c := range []struct {
		name       string
		before, do act
		again      act    // what the next daemon does; nil: the same
		want       string // that runs in the end
	}{
		{"start", nil, start(plain), nil, "a b c"},
		{"stop", start(plain), stop, nil, ""},
		{"found by a check", nil, func(s *hosted) error { return errors.Join(start(plain)(s), check(plain)(s)) }, nil, "a b c"},
		{"repair", broken("b"), check(loose), nil, "a b c d"},
		{"give up", broken("d"), check(loose), nil, "a b"},
		{"convalesce", func(s *hosted) error { return errors.Join(broken("d")(s), check(loose)(s)) },
			func(s *hosted) error { return s.Host.Convalesce(s.t.Context(), s.text(loose), "service:s") }, nil, "a b c d"},
		{"update", start(plain), check(`<thing name="a" size="2"/><thing name="e"><thing name="c"/></thing>`), nil, "a c e"},
		{"update taken back", start(`<thing name="a"/>`), check(`<thing name="a"/><thing name="e"/>`), check(`<thing name="a"/>`), "a"},
	} {
		t.Run(c.name, func(t *testing.T) {
			if c.name != "start" {
				prereq.Long(t)
			}
			s := newHosted(t)
			if err := os.Mkdir(s.dir+"/under way", 0o700); err != nil {
				t.Fatal(err)
			}
			late := func(action string) { // what outlives a daemon does its work now, if it still can
				if err := os.WriteFile(s.dir+"/late."+action, nil, 0o600); err != nil {
					t.Fatal(err)
				}
			}
			for at, more := 0, true; more && !t.Failed(); at++ {
				if c.before != nil {
					s.works(c.before(s))
				}
				more = s.dies(at, func() error { return c.do(s) })
				if c.again != nil {
					s.works(c.again(s))
				} else if more {
					s.works(c.do(s))
				}
				late("stop")
				s.runs(c.want)
				s.once()
				s.works(stop(s))
				late("start")
				s.left.Wait()
				s.runs("")
				if left, _ := filepath.Glob(s.dir + "/journal/*service*"); len(left) > 0 {
					t.Errorf("the journal's folder keeps %q", left)
				}
				if t.Failed() {
					t.Logf("that was when it died at step %d", at)
				}
				if err := errors.Join(os.Remove(s.dir+"/late.start"), os.Remove(s.dir+"/late.stop"), os.Remove(s.dir+"/calls")); err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}

// An agent gets attributes of any name, whoever notes its process.
func TestAgentGetsAnyName(t *testing.T) {
	agent := filepath.Join(t.TempDir(), "agent")
	if err := os.WriteFile(agent, []byte("#!/bin/bash\nenv | grep -qx 'OCF_RESKEY_data-dir=/srv/a b'\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	c := Call{Resource: "thing:a", Type: "thing", Action: "start", Program: agent, Attrs: []conf.Attr{{Key: "data-dir", Value: "/srv/a b"}}}
	if err := (Program{StateDir: t.TempDir()}).Run(t.Context(), c); err != nil {
		t.Error(err)
	}
}
