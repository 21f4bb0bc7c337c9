package app

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"fangnetz/internal/core/replica"
	"fangnetz/internal/host/corosync"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/prereq"
)

// fakeSystemd listens on a socket as systemd does, and has systemctl answer. What
// it is told can be read from the connection.
func fakeSystemd(t *testing.T, state, jobs string) *net.UnixConn {
	t.Helper()
	dir, err := os.MkdirTemp("", "s") // the socket's path must be short
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	program := fmt.Sprintf("#!/bin/sh\ncase $1 in is-system-running) echo %s; exit 1;; list-jobs) echo '%s';; esac\n", state, jobs)
	if err := os.WriteFile(filepath.Join(dir, "systemctl"), []byte(program), 0o755); err != nil {
		t.Fatal(err)
	}
	conn, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: filepath.Join(dir, "notify"), Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	t.Setenv("NOTIFY_SOCKET", filepath.Join(dir, "notify"))
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	return conn
}

// awaitNotification reads until systemd has been told that.
func awaitNotification(t *testing.T, conn *net.UnixConn, what string) {
	t.Helper()
	buf := make([]byte, 4096)
	_ = conn.SetReadDeadline(time.Now().Add(time.Minute))
	for {
		n, err := conn.Read(buf)
		if err != nil {
			t.Fatalf("systemd was not told %q: %v", what, err)
		}
		if strings.Contains(string(buf[:n]), what) {
			return
		}
	}
}

// One cmand is started, fed, reloaded, and restarted by systemd: it ends without
// having left the cluster.
func TestRestartBySystemd(t *testing.T) {
	prereq.System(t)
	conn := fakeSystemd(t, "running", "71 other.service stop waiting\n72 cmand.service restart running")
	t.Setenv("WATCHDOG_USEC", "1000000")
	dir := t.TempDir()
	name, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(dir, "cluster.conf")
	if err := os.WriteFile(file, fmt.Appendf(nil, `<cluster name="c" config_version="3"><clusternodes><clusternode name="%s" nodeid="1"/></clusternodes></cluster>`, name), 0o600); err != nil {
		t.Fatal(err)
	}
	options := []string{"--config", file, "--socket", filepath.Join(filepath.Dir(os.Getenv("NOTIFY_SOCKET")), "sock"),
		"--log-dir", dir, "--run-dir", filepath.Join(dir, "run"), "--state-dir", filepath.Join(dir, "state")}
	cmd := exec.Command("cmand", options...)
	var log strings.Builder
	cmd.Stderr = &log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = cmd.Process.Kill() }()
	awaitNotification(t, conn, "STATUS=Joining the cluster")
	awaitNotification(t, conn, "READY=1")
	awaitNotification(t, conn, "WATCHDOG=1\nSTATUS=Quorate, services here: 0")
	awaitNotification(t, conn, "WATCHDOG=1")
	if out, err := exec.Command("cmand", append(options, "reload")...).CombinedOutput(); err != nil || string(out) != "Version 3 is already active\n" {
		t.Errorf("reload of the same file: %v, %s", err, out)
	}
	if err := os.WriteFile(file, []byte(`<cluster name="c" config_version="4"/>`), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("cmand", append(options, "reload")...).CombinedOutput(); err == nil || !strings.Contains(string(out), "Cannot find node name") {
		t.Errorf("reload of a file without nodes: %v, %s", err, out)
	}
	if err := os.WriteFile(file, fmt.Appendf(nil, `<cluster name="c" config_version="4"><clusternodes><clusternode name="%s" nodeid="1"/></clusternodes></cluster>`, name), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("cmand", append(options, "reload")...).CombinedOutput(); err != nil || string(out) != "Updated from version 3 to 4\n" {
		t.Errorf("reload: %v, %s", err, out)
	}
	if err := cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Wait(); err != nil {
		t.Errorf("cmand ended with %v", err)
	}
	claim, err := os.ReadFile(filepath.Join(dir, "state", "claim.json"))
	if err != nil || !strings.Contains(string(claim), `"Clean":false`) || !strings.Contains(log.String(), "services keep running") || strings.Contains(log.String(), "Shutting down") {
		t.Errorf("it has left: %s, %v\n%s", claim, err, log.String())
	}
}

func TestPurpose(t *testing.T) {
	for _, c := range []struct {
		fact, state, jobs string
		want              purpose
	}{
		{"stop", "running", "5 cmand.service stop running", toStop},
		{"a signal by hand", "degraded", "No jobs running.", toStop},
		{"restart", "degraded", "5 cmand.service restart running\n6 x.service start waiting", toRestart},
		{"restart of another", "running", "5 cmand.service stop running\n6 cman.service restart waiting", toStop},
		{"reboot", "stopping", "5 cmand.service stop running\n6 reboot.target start waiting", toShutDown},
	} {
		t.Run(c.fact, func(t *testing.T) {
			fakeSystemd(t, c.state, c.jobs)
			if got, err := askPurpose(t.Context()); got != c.want || err != nil {
				t.Errorf("askPurpose = %v, %v, want %v", got, err, c.want)
			}
		})
	}
	t.Run("no answer", func(t *testing.T) {
		fakeSystemd(t, "", "")
		t.Setenv("PATH", "/nonexistent")
		if got, err := askPurpose(t.Context()); got != toStop || err == nil {
			t.Errorf("askPurpose = %v, %v, want to stop, and an error", got, err)
		}
	})
	t.Run("no systemd", func(t *testing.T) {
		fakeSystemd(t, "stopping", "")
		t.Setenv("NOTIFY_SOCKET", "")
		if got, err := askPurpose(t.Context()); got != toStop || err != nil {
			t.Errorf("askPurpose = %v, %v, want to stop", got, err)
		}
	})
}

// An event loop that does not answer does not feed systemd's watchdog.
func TestHangingLoopIsNotFed(t *testing.T) {
	conn := fakeSystemd(t, "running", "")
	t.Setenv("WATCHDOG_USEC", "30000")
	ctx, cancel := context.WithCancel(t.Context())
	asked, over := make(chan bool, 100), make(chan bool)
	go func() {
		defer close(over)
		report(ctx, func(ctx context.Context) (cluster.Status, error) {
			select {
			case asked <- true:
			default:
			}
			<-ctx.Done()
			return cluster.Status{}, errors.New("no answer")
		})
	}()
	for range 3 {
		<-asked
	}
	cancel()
	<-over
	_ = conn.SetReadDeadline(time.Now().Add(time.Second / 10))
	buf := make([]byte, 4096)
	n, _ := conn.Read(buf)
	if more, err := conn.Read(buf[n:]); string(buf[:n]) != "READY=1" || err == nil {
		t.Errorf("systemd was told %q", buf[:n+more])
	}
}

func TestSummary(t *testing.T) {
	member := func(name string, id cluster.NodeID, up bool) cluster.Member {
		return cluster.Member{Name: name, ID: id, Configured: true, Manager: up, Local: id == 1}
	}
	all := []cluster.Member{member("n1", 1, true), member("n2", 2, true)}
	unfenced := []cluster.Member{all[0], all[1]}
	unfenced[0].Problem = "fence_scsi failed"
	for want, st := range map[string]cluster.Status{
		"Quorate, services here: 1":                           {Quorate: true, Members: all, Services: []cluster.Service{{Owner: 1}, {Owner: 2}, {}}},
		"Quorate, services here: 0; cmand not running on: n2": {Quorate: true, Members: []cluster.Member{all[0], member("n2", 2, false)}},
		"Waiting for quorum; cmand not running on: n2":        {Members: []cluster.Member{all[0], member("n2", 2, false)}},
		"Cannot run services: fence_scsi failed":              {Quorate: true, Members: unfenced},
		"Waiting for the fencing of n2":                       {Quorate: true, Members: all, Fencing: []cluster.Fencing{{Node: 2}}},
	} {
		st.Local = 1
		if got := summary(st); got != want {
			t.Errorf("summary = %q, want %q", got, want)
		}
	}
}

// The unit leaves alone what ends with a status that only an administrator can
// change, and nothing else.
func TestUnitKnowsExitStatus(t *testing.T) {
	text, err := os.ReadFile("../../../contrib/systemd/" + unit)
	if err != nil {
		t.Fatal(err)
	}
	prevented := regexp.MustCompile(`(?m)^RestartPreventExitStatus=(.*)$`).FindStringSubmatch(string(text))
	want := fmt.Sprint(exitStatus(usageError{}), " ", exitStatus(fmt.Errorf("x: %w", &corosync.AlreadyRunningError{})))
	if prevented == nil || prevented[1] != want {
		t.Errorf("RestartPreventExitStatus=%v, want %s", prevented, want)
	}
	if exitStatus(errors.New("any")) != 1 || exitStatus(nil) != 0 {
		t.Error("other errors end with another status than 1")
	}
}

// What stands in cmand's place now is asked before this one makes way for it.
func TestAnotherReleaseMayNotFollow(t *testing.T) {
	dir := t.TempDir()
	p := paths{config: filepath.Join(dir, "cluster.conf"), stateDir: dir}
	log := slog.New(slog.DiscardHandler)
	for nodes, want := range map[string]string{
		`<clusternode name="a" nodeid="1"/>`:                                   "",
		`<clusternode name="a" nodeid="1"/><clusternode name="b" nodeid="2"/>`: "but the cluster uses protocol version ", // this is a test, and no cmand
	} {
		if err := os.WriteFile(p.config, []byte(`<cluster name="c" config_version="1"><clusternodes>`+nodes+`</clusternodes></cluster>`), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := mayFollow(t.Context(), p, replica.Spoken(), log); err != nil && want == "" || err == nil && want != "" || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v; want %q", nodes, err, want)
		}
	}
}

// An upgrade may still be writing the next cmand when this one is told to restart.
func TestVersionOfWhatIsBeingWritten(t *testing.T) {
	program := filepath.Join(t.TempDir(), "cmand")
	f, err := os.OpenFile(program, os.O_CREATE|os.O_WRONLY, 0o755)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteString("#!/bin/sh\necho state 9\n"); err != nil {
		t.Fatal(err)
	}
	time.AfterFunc(300*time.Millisecond, func() { f.Close() })
	if got, err := versionOf(t.Context(), program); got != "state 9" || err != nil {
		t.Errorf("versionOf = %q, %v", got, err)
	}
}
