package main

import (
	"context"
	"io"
	"strings"
	"testing"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/testing/wiretest"
)

func TestStopSaysThatItIsTemporary(t *testing.T) {
	wiretest.Serve(t, new(pair), true)
	for line, want := range map[string]bool{
		"--stop web": true, "-s vm:web": true, "--dry-run --stop web": true,
		"--shutdown web": false, "--stop off": false, "--stop vm:missing": false,
	} {
		master, slave := terminal(t)
		c := fixed()
		c.stdout, c.stderr = io.Discard, slave
		c.run(t.Context(), strings.Fields("clusvcadm "+line))
		slave.Close()
		got, _ := io.ReadAll(master) // ends with EIO
		if strings.Contains(string(got), "temporary") != want || strings.Contains(string(got), "clusvcadm --shutdown vm:web") != want {
			t.Errorf("clusvcadm %s says %q; want the hint: %v", line, got, want)
		}
	}
	if got := runAs(fixed(), "--stop", "web"); got != (result{"Local machine stopping vm:web...Success\n", "", 0}) {
		t.Errorf("in a pipe: %+v", got)
	}
}

type lockable struct{ pair }

func (*lockable) Act(context.Context, wire.Action) (wire.Answer, error) { return wire.Answer{}, nil }

func TestTypedLockSaysThatItLasts(t *testing.T) {
	wiretest.Serve(t, new(lockable), true)
	for _, tc := range []struct {
		option       string
		typed, hints bool
	}{{"-l", true, true}, {"-l", false, false}, {"-u", true, false}} {
		master, slave := terminal(t)
		var stdout strings.Builder
		c := fixed()
		c.stdout, c.stderr, c.typed = &stdout, slave, tc.typed
		status := c.run(t.Context(), []string{"clusvcadm", tc.option})
		slave.Close()
		got, _ := io.ReadAll(master) // ends with EIO
		if status != 0 || strings.Count(stdout.String(), "\n") != 1 || (len(got) > 0) != tc.hints || strings.Contains(string(got), "outlasts a stop") != tc.hints {
			t.Errorf("%+v: exit status %d, output %q, standard error %q", tc, status, &stdout, got)
		}
	}
}

type destroying struct{ pair }

func (*destroying) Act(context.Context, wire.Action) (wire.Answer, error) {
	return wire.Answer{Problem: "vm:web was destroyed", Destroyed: true}, nil
}

func TestScriptIsToldOfADestroyedGuest(t *testing.T) {
	wiretest.Serve(t, new(destroying), true)
	if got := runAs(fixed(), "-d", "vm:web"); got != (result{"Local machine disabling vm:web...Success\n", "vm:web was destroyed\n", 0}) {
		t.Errorf("in a pipe: %+v", got)
	}
}
