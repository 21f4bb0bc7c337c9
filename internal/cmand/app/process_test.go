package app

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
)

// single is a cluster of one node, whose cmand is a process of its own. It needs
// neither corosync nor libvirt.
type single struct {
	t    testing.TB
	dir  string
	path string    // of cmand; empty: this program
	cmd  *exec.Cmd // the latest
	logs bytes.Buffer
}

func newSingle(t testing.TB, rm string) *single {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("only root may ask cmand for something")
	}
	dir, err := os.MkdirTemp("", "cmand") // short enough for a socket
	if err != nil {
		t.Fatal(err)
	}
	s := &single{t: t, dir: dir}
	t.Cleanup(func() {
		s.kill()
		if t.Failed() {
			t.Log(s.logs.String())
		}
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	host, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	s.write("cluster.conf", fmt.Sprintf(`<cluster name="c" config_version="1"><clusternodes><clusternode name="%s" nodeid="1"/></clusternodes>%s</cluster>`,
		host, strings.ReplaceAll(rm, "DIR", dir)))
	return s
}

func (s *single) write(name, text string) {
	s.t.Helper()
	if err := os.WriteFile(filepath.Join(s.dir, name), []byte(text), 0o700); err != nil {
		s.t.Fatal(err)
	}
}

// start starts cmand.
func (s *single) start() {
	s.t.Helper()
	if s.path == "" {
		var err error
		if s.path, err = os.Executable(); err != nil {
			s.t.Fatal(err)
		}
	}
	s.cmd = &exec.Cmd{Path: s.path, Args: []string{"cmand", "--config", s.dir + "/cluster.conf", "--socket", s.dir + "/s", "--run-dir", s.dir + "/run",
		"--state-dir", s.dir + "/state", "--log-dir", s.dir, "--watchdog", ""}, WaitDelay: time.Second}
	s.cmd.Stderr = &s.logs
	if err := s.cmd.Start(); err != nil {
		s.t.Fatal(err)
	}
}

// kill ends cmand as a crash does, if it runs.
func (s *single) kill() {
	if s.cmd != nil {
		_ = s.cmd.Process.Kill()
		s.died()
	}
}

// died waits for cmand's end.
func (s *single) died() {
	_ = s.cmd.Wait() // it was killed
	s.cmd = nil
}

// act asks for something, and returns the result's words.
func (s *single) act(verb cluster.Verb, service string) string {
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
	defer cancel()
	answer, err := wire.New(s.dir+"/s").Act(ctx, wire.Action{Verb: verb, Service: service})
	if err != nil {
		return err.Error()
	}
	return answer.Result.String()
}

// service is one as clustat shows it; without an answer it has no name.
func (s *single) service(name string) cluster.Service {
	ctx, cancel := context.WithTimeout(s.t.Context(), 10*time.Second)
	defer cancel()
	status, _ := wire.New(s.dir + "/s").Status(ctx) // cmand may be starting
	for _, svc := range status.Services {
		if svc.Name == name {
			return svc
		}
	}
	return cluster.Service{}
}

// until waits for a service to be in a state.
func (s *single) until(name string, want cluster.State) {
	s.t.Helper()
	var now cluster.Service
	for deadline := time.Now().Add(30 * time.Second); time.Now().Before(deadline); time.Sleep(20 * time.Millisecond) {
		if now = s.service(name); now.Name != "" && now.State == want {
			return
		}
	}
	s.t.Fatalf("%s is %v; want %v", name, now.State, want)
}
