package main

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/api/server"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
)

// young is a cmand that is a member, and quorate when it is asked to be.
type young struct {
	wire.Backend
	quorate bool
}

func (y young) status() cluster.Status {
	return cluster.Status{Local: 1, Quorate: y.quorate, Members: []cluster.Member{{ID: 1, Online: true}}}
}

func (y young) Status(context.Context) (cluster.Status, error) { return y.status(), nil }

func (y young) Watch(ctx context.Context, emit func(wire.Event) error) error {
	if err := emit(wire.Event{Status: y.status()}); err != nil {
		return err
	}
	<-ctx.Done()
	return ctx.Err()
}

// joined runs join on a host where cmand and systemctl are those scripts; a
// cmand answers once the file `started` is there.
func joined(t *testing.T, y young, cmand, systemctl, compat string, args ...string) result {
	t.Helper()
	checks := strings.Contains(t.Name(), "Checks")
	dir := t.TempDir()
	script := func(name, text string) string {
		path := filepath.Join(dir, name)
		if text == "" {
			return path
		}
		if err := os.WriteFile(path, []byte("#!/bin/sh\ncd "+dir+"\n"+text+"\n"), 0o755); err != nil {
			t.Fatal(err)
		}
		return path
	}
	t.Setenv("CMAND_SOCKET", filepath.Join(dir, "s"))
	t.Setenv("PATH", dir+":/usr/bin:/bin")
	ctx, cancel := context.WithCancel(context.Background())
	served := make(chan struct{})
	go func() {
		defer close(served)
		for ctx.Err() == nil {
			if _, err := os.Stat(filepath.Join(dir, "started")); err == nil {
				l, err := server.Listen(filepath.Join(dir, "s"))
				if err != nil {
					t.Error(err)
					return
				}
				(&server.Server{Backend: y}).Serve(ctx, l)
				return
			}
			time.Sleep(10 * time.Millisecond)
		}
	}()
	defer func() { cancel(); <-served }()
	s := starter{filepath.Join(dir, "nothing"), script("systemctl", systemctl), script("cmand", cmand), filepath.Join(dir, "log", "cmand.log")}
	if systemctl != "" {
		s.systemd = dir
	}
	if checks {
		script("ccs_config_validate", "echo bad >&2; exit 3")
	}
	var stdout, stderr bytes.Buffer
	c := &command{stdout: &stdout, stderr: &stderr, client: wire.New(""), zone: time.UTC, starter: s, compat: compatOf(cluster.ReleaseOf(compat))}
	exit := c.run(t.Context(), append([]string{"cman_tool", "join"}, args...))
	return result{stdout.String(), strings.ReplaceAll(stderr.String(), dir, "DIR"), exit}
}

// (docs/dev/rhcs/cman.md, "cman_tool join")
func TestJoin(t *testing.T) {
	const (
		unchecked = "Cannot find ccs_config_validate, configuration was not checked but assumed to be OK.\n"
		works     = "sleep 0.1; touch started; exec sleep 3"
		fails     = "echo starting; echo no configuration >&2; exit 1"
	)
	for name, c := range map[string]struct {
		y                young
		cmand, systemctl string
		compat           string
		args             []string
		want             result
	}{
		"it starts":                      {young{}, works, "", "", []string{"-Dnone"}, result{"", "", 0}},
		"it is checked":                  {young{}, works, "", "", nil, result{"", unchecked, 0}},
		"RHEL 5 checks nothing":          {young{}, works, "", "5", nil, result{"", "", 0}},
		"it waits to be a member":        {young{}, works, "", "5", []string{"-w", "-t", "60"}, result{"", "", 0}},
		"it waits for quorum":            {young{quorate: true}, works, "", "5", []string{"-q"}, result{"", "", 0}},
		"quorum does not come":           {young{}, works, "", "5", []string{"-q", "-t", "1"}, result{"", "Timed-out waiting for cluster\n", 2}},
		"nothing comes":                  {young{}, "exec sleep 2", "", "5", []string{"-w", "-t", "1"}, result{"", "Timed-out waiting for cluster\n", 2}},
		"it does not start":              {young{}, fails, "", "", []string{"-D"}, result{"", "no configuration\ncman_tool: corosync daemon didn't start\n", 1}},
		"it does not start on RHEL 5":    {young{}, fails, "", "5", nil, result{"", "no configuration\ncman_tool: aisexec daemon didn't start\n", 1}},
		"it dies":                        {young{}, "kill -9 $$", "", "5", nil, result{"", "corosync died with signal: 9\ncman_tool: aisexec daemon didn't start\n", 1}},
		"there is none":                  {young{}, "", "", "5", nil, result{"", "fork/exec /usr/sbin/cmand: no such file or directory\ncman_tool: aisexec daemon didn't start\n", 1}},
		"systemd starts it":              {young{}, "", "echo $* >asked; touch started", "5", nil, result{"", "", 0}},
		"systemd does not":               {young{}, "", "echo Unit cmand.service not found. >&2; exit 5", "5", nil, result{"", "Unit cmand.service not found.\ncman_tool: aisexec daemon didn't start\n", 1}},
		"what cluster.conf says is said": {young{}, works, "", "5", []string{"-c", "alpha", "-n", "node1"}, result{"", "cman_tool: -c is ignored; configure this setting in cluster.conf\n", 0}},
	} {
		t.Run(name, func(t *testing.T) {
			if _, err := os.Stat("/usr/sbin/cmand"); err == nil && name == "there is none" {
				t.Skip("there is one")
			}
			if got := joined(t, c.y, c.cmand, c.systemctl, c.compat, c.args...); got != c.want {
				t.Errorf("join %q: %+v; want %+v", c.args, got, c.want)
			}
		})
	}
}

// The checker's words reach the user, and its verdict counts unless -D says
// otherwise.
func TestJoinChecks(t *testing.T) {
	const cmand = "touch started; exec sleep 3"
	for mode, want := range map[string]result{
		"-Dfail": {"", "bad\ncman_tool: Not joining, configuration is not valid\n\n", 1},
		"-DWarn": {"", "bad\n", 0},
		"-Dn":    {"", "", 0},
	} {
		t.Run(mode, func(t *testing.T) {
			if got := joined(t, young{}, cmand, "", "", mode); got != want {
				t.Errorf("join %s: %+v; want %+v", mode, got, want)
			}
		})
	}
}
