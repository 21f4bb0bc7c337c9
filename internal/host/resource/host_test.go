package resource

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// hosted is a Host with the agents of a stage.
type hosted struct {
	*Host
	*stage
	notes []string
	left  sync.WaitGroup // agents that have outlived a daemon
}

func newHosted(t *testing.T) *hosted {
	t.Helper()
	s := &hosted{stage: newStage(t)}
	s.restart()
	return s
}

// restart is a daemon's.
func (s *hosted) restart() {
	s.t.Helper()
	s.stage.restart()
	s.Host = &Host{runner: s.Runner, groups: map[string]*hostGroup{}}
	s.Agents = func(context.Context) (Agents, error) { return s.agents, nil }
	s.Note = func(_, text string) { s.notes = append(s.notes, text) }
}

// text is a cluster.conf with one service.
func (s *hosted) text(things string) string {
	return `<cluster name="c" config_version="1"><rm><service name="s" dir="` + s.dir + `">` + things + `</service></rm></cluster>`
}

// checks wants a check to say that, in a part of its words; empty: all is well.
func (s *hosted) checks(text, want string) cluster.Health {
	s.t.Helper()
	health, err := s.Host.Check(s.t.Context(), text, "service:s")
	if err != nil || health.OK != (want == "") || !strings.Contains(health.Detail, want) {
		s.t.Errorf("Check = %+v, %v; want %q", health, err, want)
	}
	return health
}

func TestHostTakesARunningGroupOver(t *testing.T) {
	s := newHosted(t)
	text := s.text(nested)
	s.works(s.Settle(t.Context(), text))
	s.called("stop c, stop b, stop a")
	s.works(s.Host.Start(t.Context(), text, "service:s"))
	s.called("start a, start b, start c")
	s.restart()
	s.works(s.Settle(t.Context(), text))
	if !s.Whole("service:s") || len(s.Running()) != 1 {
		t.Errorf("after a restart %v run", s.Running())
	}
	s.works(s.Host.Start(t.Context(), text, "service:s"))
	s.called("")
	s.checks(text, "")
	s.called("status a, status b, status c")
	s.works(s.Host.Stop(t.Context(), "service:s", false))
	s.called("stop c, stop b, stop a")
	s.works(s.Host.Stop(t.Context(), "service:s", false))
	s.called("")
	if len(s.Running()) > 0 {
		t.Errorf("%v run after their stop", s.Running())
	}
}

// A service that was removed while the daemon was away is stopped as it was started.
func TestHostStopsWhatWasRemoved(t *testing.T) {
	s := newHosted(t)
	s.works(s.Host.Start(t.Context(), s.text(nested), "service:s"))
	s.restart()
	s.works(s.Settle(t.Context(), `<cluster name="c" config_version="2"><rm/></cluster>`))
	s.called("start a, start b, start c, stop c, stop b, stop a")
	if len(s.Running()) > 0 {
		t.Errorf("%v run", s.Running())
	}
}

// A machine that runs when its service is new in cluster.conf is shut down; its power is cut
// only when the quorum is lost.
func TestHostStopsAMachine(t *testing.T) {
	j, err := OpenJournal("")
	if err != nil {
		t.Fatal(err)
	}
	var calls []string
	h := NewHost(func(_ context.Context, c Call) error {
		if c.Type == "vm" {
			calls = append(calls, fmt.Sprintf("%s %v %v %v", c.Action, c.Limit, c.Hard, c.Addresses))
		}
		return nil
	}, j)
	h.Agents = func(context.Context) (Agents, error) { return shippedTypes(t), nil }
	text := `<cluster name="c" config_version="1"><rm><service name="s"><ip address="10.0.0.9/24"/><vm name="db"/></service></rm></cluster>`
	wants(t, "settle", h.Settle(t.Context(), text), "")
	wants(t, "start", h.Start(t.Context(), text, "service:s"), "")
	wants(t, "stop", h.Stop(t.Context(), "service:s", true), "")
	if want := []string{"stop 5m0s false [10.0.0.9]", "start 5m0s false [10.0.0.9]", "stop 5s true [10.0.0.9]"}; !slices.Equal(calls, want) {
		t.Errorf("the machine's calls are %q; want %q", calls, want)
	}
}

// What a start has begun is undone, and nothing else: a script may lie on a file
// system that was never mounted.
func TestHostUndoesWhatWasBegun(t *testing.T) {
	s := newHosted(t)
	text := s.text(nested)
	s.does("b", "start", "exit 1")
	s.fails(s.Host.Start(t.Context(), text, "service:s"), "start on thing:b")
	s.called("start a, start b")
	if s.Whole("service:s") {
		t.Error("a group that did not start is whole")
	}
	s.works(s.Host.Stop(t.Context(), "service:s", false))
	s.called("stop b, stop a")

	s.does("b", "start", "")
	s.does("a", "stop", "exit 1")
	s.works(s.Host.Start(t.Context(), text, "service:s"))
	s.fails(s.Host.Stop(t.Context(), "service:s", true), "stop on thing:a")
	s.restart()
	if len(s.Running()) != 1 || s.Whole("service:s") {
		t.Error("what did not stop does not count as running any more")
	}
	s.called("start a, start b, start c, stop c, stop b, stop a")
	if err := s.Host.Start(t.Context(), text, "service:s"); err == nil || errors.Is(err, cluster.ErrUnstarted) {
		t.Errorf("Start over what did not stop = %v", err)
	}
	s.called("stop a")
}

// A daemon finds that the one before it has died during a start, and resumes that.
func TestHostFindsAStartThatWasCutOff(t *testing.T) {
	s := newHosted(t)
	text := s.text(nested)
	s.does("b", "start", "exit 1")
	s.fails(s.Host.Start(t.Context(), text, "service:s"), "start on thing:b")
	s.called("start a, start b")
	s.restart()
	s.checks(text, "start on thing:b")
	s.does("b", "start", "")
	s.checks(text, "")
	s.called("stop b, start b, stop b, start b, start c, status a")
	s.works(s.Host.Stop(t.Context(), "service:s", false))
	if len(s.Running()) > 0 {
		t.Errorf("%v run", s.Running())
	}
}

func TestHostFollowsANewText(t *testing.T) {
	s := newHosted(t)
	s.works(s.Host.Start(t.Context(), s.text(`<thing name="a"/><thing name="b" size="1"/>`), "service:s"))
	s.called("start a, start b")
	next := s.text(`<thing name="a"/><thing name="b" size="2"/><thing name="c"/>`)
	s.restart() // and with another text
	s.checks(next, "")
	s.called("stop b, start b, start c, status a")
	s.checks(next, "")
	s.called("status a") // at depth 0, after 10
	s.checks(next, "")
	s.called("")
	s.does("a", "stop", "exit 1")
	s.checks(s.text(`<thing name="b" size="2"/>`), "stop on thing:a")
}

func TestHostRepairsInline(t *testing.T) {
	s := newHosted(t)
	text := s.text(`<thing name="a"/><thing name="b" __independent_subtree="1"/><thing name="c" __independent_subtree="2"/>`)
	s.works(s.Host.Start(t.Context(), text, "service:s"))
	s.does("b", "status", "exit 1")
	s.does("c", "status", "exit 1")
	s.clock = s.clock.Add(10e9)
	s.called("start a, start b, start c")
	if health := s.checks(text, ""); !health.Partial || health.Failure == nil || !strings.Contains(health.FailedResources, ":") {
		t.Error("a group without one of its resources is not partial")
	}
	s.called("status a, status b, status c, stop c, stop b, start b")
	s.does("c", "status", "")
	s.works(s.Host.Convalesce(t.Context(), text, "service:s"))
	s.called("start c")
	s.does("b", "status", "")
	if s.checks(text, "").Partial {
		t.Error("still partial after it has convalesced")
	}
	s.noted("status on thing:b returned 1", "status on thing:c returned 1", "Some independent resources in service:s failed", "Inline recovery of service:s complete")
	s.restart()
	s.works(s.Host.Stop(t.Context(), "service:s", false))
	s.called("status a, status b, stop c, stop b, stop a")
}

// noted wants the notes since the last time to begin so.
func (s *hosted) noted(want ...string) {
	s.t.Helper()
	if !slices.EqualFunc(s.notes, want, strings.HasPrefix) {
		s.t.Errorf("notes %q; want %q", s.notes, want)
	}
	s.notes = nil
}

// What failed first is noted once for each run of its agent, and is why the group fails in the
// end, whatever a check says of a subtree that did not start whole.
func TestHostNamesTheFirstCause(t *testing.T) {
	const tries, trying = "start on thing:b returned 7", "Some independent resources in service:s failed"
	for name, things := range map[string]string{
		"below one that starts": `<thing name="a" %s><thing name="b"/><thing name="c"/></thing>`,
		"the subtree itself":    `<thing name="b" %s><thing name="c"/></thing>`,
	} {
		t.Run(name, func(t *testing.T) {
			s := newHosted(t)
			text := s.text(fmt.Sprintf(things, `__independent_subtree="1" __max_restarts="2" __restart_expire_time="1h"`))
			s.works(s.Host.Start(t.Context(), text, "service:s"))
			s.does("b", "start", "exit 7")
			s.does("b", "status", "exit 1")
			s.clock = s.clock.Add(time.Minute)
			s.checks(text, "")
			s.noted("status on thing:b returned 1", trying, tries)
			s.does("b", "status", "exit 0")
			s.clock = s.clock.Add(time.Minute)
			s.checks(text, "")
			s.noted(trying, tries)
			s.clock = s.clock.Add(time.Minute)
			s.checks(text, tries)
			s.noted()
		})
	}
}

// A subtree that did not start again counts as broken only until it has started.
func TestHostResumesAfterARepair(t *testing.T) {
	s := newHosted(t)
	text := s.text(`<thing name="a" __independent_subtree="1"><thing name="b"/></thing>`)
	s.works(s.Host.Start(t.Context(), text, "service:s"))
	s.does("b", "start", "exit 7")
	s.does("b", "status", "exit 1")
	s.clock = s.clock.Add(time.Minute)
	s.checks(text, "")
	s.does("b", "start", "")
	s.does("b", "status", "")
	s.works(s.Host.Start(t.Context(), text, "service:s"))
	s.called("start a, start b, status a, status b, stop b, stop a, start a, start b, stop b, start b")
	s.checks(text, "")
	s.called("status a")
}

// A subtree of its own that an update adds, and that does not start, is the service's no more
// than one that has failed later.
func TestHostAddsWhatDoesNotStart(t *testing.T) {
	for kind, want := range map[string]string{"1": "stop b, start b", "2": "stop b"} {
		s := newHosted(t)
		s.works(s.Host.Start(t.Context(), s.text(`<thing name="a"/>`), "service:s"))
		s.does("b", "start", "exit 1")
		health := s.checks(s.text(`<thing name="a"/><thing name="b" __independent_subtree="`+kind+`"/><thing name="c"/>`), "")
		if health.Partial != (kind == "2") {
			t.Errorf("kind %s: partial is %v", kind, health.Partial)
		}
		s.called("start a, start b, start c, status a, " + want)
	}
}

// Without room in the journals' folder a new text costs an unchanged service nothing.
func TestHostWithoutRoom(t *testing.T) {
	s := newHosted(t)
	text := s.text(`<thing name="a"/>`)
	s.works(s.Host.Start(t.Context(), text, "service:s"))
	s.Journal.disk.Create = func(string, string) (*os.File, error) { return nil, syscall.ENOSPC }
	s.checks(text+"\n", "")
	s.called("start a, status a")
	if len(s.notes) != 1 || !strings.Contains(s.notes[0], "no space left on device") {
		t.Errorf("notes %q", s.notes)
	}
}

// A disk that an update adds is stopped after the script that uses it, also by a daemon that
// knows nothing but the journal.
func TestHostStopsAnUpdateInOrder(t *testing.T) {
	s := newHosted(t)
	s.works(s.Host.Start(t.Context(), s.text(`<thing name="web"/>`), "service:s"))
	s.checks(s.text(`<thing name="disk"/><thing name="web"/>`), "")
	s.restart()
	s.works(s.Host.Stop(t.Context(), "service:s", false))
	s.called("start web, start disk, status web, stop web, stop disk")
}

// Below a disk that was given up nothing starts: it would write to the bare folder.
func TestHostStartsNothingBelowWhatWasGivenUp(t *testing.T) {
	s := newHosted(t)
	disk := func(things string) string {
		return s.text(`<thing name="a"/><thing name="disk" __independent_subtree="2">` + things + `</thing>`)
	}
	s.works(s.Host.Start(t.Context(), disk(`<thing name="b"/>`), "service:s"))
	s.does("disk", "status", "exit 1")
	s.clock = s.clock.Add(time.Minute)
	s.checks(disk(`<thing name="b"/>`), "")
	s.called("start a, start disk, start b, status a, status disk, stop b, stop disk")
	next := disk(`<thing name="b" size="2"/><thing name="c"/>`)
	s.checks(next, "")
	s.called("stop b, status a")
	s.works(s.Host.Convalesce(t.Context(), next, "service:s"))
	s.called("start disk, start b, start c")
}

// What does not start again hides nothing beside it.
func TestHostLooksBesideWhatDoesNotStart(t *testing.T) {
	s := newHosted(t)
	text := s.text(`<thing name="a"/><thing name="b" __independent_subtree="1"><thing name="c"/></thing>`)
	s.works(s.Host.Start(t.Context(), text, "service:s"))
	s.does("b", "start", "exit 1")
	s.does("b", "status", "exit 1")
	s.clock = s.clock.Add(time.Minute)
	s.checks(text, "")
	s.does("a", "status", "exit 1")
	s.clock = s.clock.Add(time.Minute)
	s.checks(text, "status on thing:a")
}

// A stop does not wait for an agent that only looks. That it was killed for a request that
// changes nothing is no failure of the service.
func TestCheckGivesWay(t *testing.T) {
	s := newHosted(t)
	text := s.text(`<thing name="a"/>`)
	s.works(s.Host.Start(t.Context(), text, "service:s"))
	s.does("a", "status", `echo >"$dir/looks"; sleep 100`)
	s.clock = s.clock.Add(10e9)
	looks := make(chan bool, 1)
	do := s.Do
	s.Do = func(ctx context.Context, c Call) error {
		if c.Action == "status" {
			looks <- true
		}
		return do(ctx, c)
	}
	for _, request := range []func() error{
		func() error { return s.Host.Start(t.Context(), text, "service:s") },
		func() error { return s.Host.Stop(t.Context(), "service:s", false) },
	} {
		done := make(chan error)
		go func() {
			_, err := s.Host.Check(t.Context(), text, "service:s")
			done <- err
		}()
		select {
		case <-looks:
		case err := <-done:
			t.Fatalf("nothing was looked at: %v", err)
		}
		s.works(request())
		if err := <-done; !errors.Is(err, context.Canceled) {
			t.Errorf("the check that gave way = %v", err)
		}
	}
}

// A resource of two services is stopped with the last of them, and not because one is new
// in cluster.conf; but when it is broken.
func TestSharedResource(t *testing.T) {
	s := newHosted(t)
	text := func(groups ...string) string {
		all := `<cluster name="c" config_version="1"><rm><resources><thing name="a"/></resources>`
		for _, name := range groups {
			all += `<service name="` + name + `" dir="` + s.dir + `"><thing ref="a"/></service>`
		}
		return all + "</rm></cluster>"
	}
	one, two := text("s"), text("s", "t")
	s.works(s.Settle(t.Context(), one))
	s.works(s.Host.Start(t.Context(), one, "service:s"))
	s.called("stop a, start a")
	s.works(s.Settle(t.Context(), two))
	s.checks(two, "")
	s.called("status a")
	s.works(s.Host.Start(t.Context(), two, "service:t"))
	s.works(s.Host.Stop(t.Context(), "service:t", false))
	s.called("start a")
	s.works(s.Host.Start(t.Context(), two, "service:t"))
	s.does("a", "status", "exit 1")
	s.clock = s.clock.Add(10e9)
	s.checks(two, "status on thing:a")
	s.works(s.Host.Stop(t.Context(), "service:s", false))
	s.called("start a, status a, stop a")
	s.works(s.Host.Stop(t.Context(), "service:t", false))
	s.called("stop a")
}

// A service with a resource that nothing here can start is refused by its name.
func TestServiceWithoutAgent(t *testing.T) {
	s := newHosted(t)
	err := s.Host.Start(t.Context(), s.text(`<thing name="a"><frob/></thing>`), "service:s")
	if !errors.Is(err, cluster.ErrUnstarted) || !strings.Contains(err.Error(), "no agent for <frob>") {
		t.Errorf("Start = %v", err)
	}
	s.called("")
}

// A service that cannot be read whole is not started in part: a script would write to the
// folder that its disk belongs on. One that runs is left alone.
func TestServiceInPart(t *testing.T) {
	s := newHosted(t)
	for _, lacking := range []string{`<thing ref="b"/>`, `<thing/>`} {
		err := s.Host.Start(t.Context(), s.text(`<thing name="a"/>`+lacking), "service:s")
		if !errors.Is(err, cluster.ErrUnstarted) {
			t.Errorf("with %s: Start = %v", lacking, err)
		}
	}
	s.called("")
	s.works(s.Host.Start(t.Context(), s.text(`<thing name="a"/>`), "service:s"))
	s.checks(s.text(`<thing name="a"/><thing ref="b"/>`), "")
	s.checks(s.text(`<thing name="b"/>`), "")
	s.called("start a, stop a, start b")
}

// What runs here has to start again elsewhere after a move.
func TestObjections(t *testing.T) {
	s := newHosted(t)
	broken := s.text(`<thing ref="none"/>`)
	objections := func(text string) string {
		doc, err := conf.Parse("c", []byte(text))
		s.works(err)
		return strings.Join(s.Objections(t.Context(), doc), "; ")
	}
	if got := objections(broken); got != "" {
		t.Errorf("while nothing runs: %s", got)
	}
	s.works(s.Host.Start(t.Context(), s.text(nested), "service:s"))
	if got, want := objections(broken), `service:s is running on this node, and this change would stop it: <resources> has no <thing> named "none"; the service will not start`; got != want {
		t.Errorf("objections = %q; want %q", got, want)
	}
	if got := objections(s.text("")); got != "" {
		t.Errorf("with nothing in it: %s", got)
	}
}

// A machine that libvirt does not know was not started, but the service around it was.
func TestServiceWhoseMachineIsNotDefined(t *testing.T) {
	s := newHosted(t)
	do := s.Do
	s.Do = func(ctx context.Context, c Call) error {
		if c.Resource == "thing:b" && c.Action == "start" {
			return fmt.Errorf("no domain: %w", cluster.ErrUnstarted)
		}
		return do(ctx, c)
	}
	err := s.Host.Start(t.Context(), s.text(nested), "service:s")
	if err == nil || errors.Is(err, cluster.ErrUnstarted) || len(s.Running()) != 1 {
		t.Errorf("Start = %v, and %v may run", err, s.Running())
	}
	s.works(s.Host.Stop(t.Context(), "service:s", false))
	if len(s.Running()) > 0 {
		t.Errorf("%v may run after the stop", s.Running())
	}
}

// An agent that does not answer as cluster.conf changes costs its resource nothing, and
// one that was installed after a failed start is found.
func TestHostWaitsForAMissingAgent(t *testing.T) {
	s := newHosted(t)
	all, without := s.agents, s.agents[:1]
	if all[1].Name != "thing" {
		t.Fatal("the agents are in another order")
	}
	text, next := s.text(`<thing name="a"/>`), s.text(`<thing name="a"/><thing name="b"/>`)
	s.agents = without
	s.fails(s.Host.Start(t.Context(), text, "service:s"), "no agent for <thing>")
	s.agents = all
	s.clock = s.clock.Add(missingAtStart)
	s.works(s.Host.Start(t.Context(), text, "service:s"))
	s.called("start a")

	s.Agents = func(context.Context) (Agents, error) { return nil, os.ErrPermission }
	if health, err := s.Host.Check(t.Context(), next, "service:s"); !errors.Is(err, os.ErrPermission) {
		t.Errorf("a folder that cannot be read makes the service %+v, %v", health, err)
	}
	s.agents = without
	s.Agents = func(context.Context) (Agents, error) { return s.agents, nil }
	s.checks(next, "")
	s.restart()
	s.Agents = func(context.Context) (Agents, error) { return s.agents, nil }
	s.checks(next, "")
	s.agents = all
	s.clock = s.clock.Add(missingAtCheck)
	s.checks(next, "")
	s.called("start b, status a")
}

// Who removes the journals under a running daemon costs no later start.
func TestHostOutlivesItsJournals(t *testing.T) {
	s := newHosted(t)
	text := s.text(nested)
	s.works(s.Host.Start(t.Context(), text, "service:s"))
	s.works(os.RemoveAll(filepath.Join(s.dir, "journal")))
	s.works(s.Host.Stop(t.Context(), "service:s", false))
	s.works(s.Host.Start(t.Context(), text, "service:s"))
	s.called("start a, start b, start c, stop c, stop b, stop a, start a, start b, start c")
}

// What was refused has begun nothing: its service does not fail to stop, and goes to
// another node.
func TestHostForgetsWhatWasRefused(t *testing.T) {
	script := func(text string) string {
		file := filepath.Join(t.TempDir(), "script")
		if err := os.WriteFile(file, []byte(text+"\n"), 0o755); err != nil {
			t.Fatal(err)
		}
		return file
	}
	for name, c := range map[string]struct{ resource, want string }{
		"a script that is missing":   {`<script name="a" file="/nowhere/a"/>`, "/nowhere/a: no such file"},
		"a script whose program is":  {`<script name="a" file="` + script("#!/usr/bin/python3.99") + `"/>`, "returned 5"},
		"one that env(1) looks for":  {`<script name="a" file="` + script("#!/usr/bin/env python3.99") + `"/>`, "returned 5"},
		"an invalid address":         {`<ip address="web"/>`, `"web" is not an IP address`},
		"an address without subnet":  {`<ip address="192.0.2.1" prefer_interface="none"/>`, "no usable interface"},
		"a type of file system":      {`<fs name="a" device="/dev/a" mountpoint="/a" fstype="ext9"/>`, `fstype "ext9" is not supported`},
		"a mount point that is none": {`<netfs name="a" host="a" export="/a" mountpoint="a"/>`, `mountpoint "a" is invalid`},
		"what an OCF agent has not":  {`<named name="a" named_sdb="1"/>`, "is not supported"},
	} {
		t.Run(name, func(t *testing.T) {
			j, err := OpenJournal(t.TempDir())
			if err != nil {
				t.Fatal(err)
			}
			h := NewHost(Program{StateDir: t.TempDir()}.Run, j)
			h.Agents = func(context.Context) (Agents, error) { return Shipped(cluster.Release318) }
			text := `<cluster name="c" config_version="1"><rm><service name="s">` + c.resource + `</service></rm></cluster>`
			wants(t, "start", h.Start(t.Context(), text, "service:s"), c.want)
			wants(t, "stop", h.Stop(t.Context(), "service:s", false), "")
			if running := h.Running(); len(running) > 0 {
				t.Errorf("%v runs", running)
			}
		})
	}
}
