package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/ssh"
	"fangnetz/internal/testing/prereq"
	"fangnetz/internal/testing/wiretest"
)

// fakeCmand takes every update but one whose text holds "refuse".
type fakeCmand struct {
	wire.Backend
	text string
}

func (*fakeCmand) Status(context.Context) (cluster.Status, error) {
	return cluster.Status{Members: []cluster.Member{{Name: "n1", Online: true}, {Name: "n2"}}}, nil
}

func (f *fakeCmand) Update(_ context.Context, _, _ string, text []byte) (wire.UpdateAnswer, error) {
	if strings.Contains(string(text), "refuse") {
		return wire.UpdateAnswer{Problem: wire.UpdateNeedsQuorum}, nil
	}
	f.text = string(text)
	return wire.UpdateAnswer{From: 1, To: 2}, nil
}

// sshd starts one for this host and returns a connection to it.
func sshd(t *testing.T) *ssh.Conn {
	t.Helper()
	prereq.System(t)
	dir := t.TempDir()
	if out, err := exec.Command("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", dir+"/key").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	_, port, _ := net.SplitHostPort(l.Addr().String())
	l.Close()
	if err := os.MkdirAll("/run/sshd", 0o755); err != nil { // sshd(8) wants it
		t.Fatal(err)
	}
	if err := os.WriteFile(dir+"/greeting", []byte("echo Welcome; echo none\n"), 0o644); err != nil { // bash(1) reads it as it would .bashrc
		t.Fatal(err)
	}
	server := exec.Command("/usr/sbin/sshd", "-D", "-e", "-f", "/dev/null", "-h", dir+"/key", "-p", port, "-o", "ListenAddress=127.0.0.1", "-o", "PidFile=none",
		"-o", "AuthorizedKeysFile="+dir+"/key.pub", "-o", "StrictModes=no", "-o", "PermitRootLogin=yes", "-o", "SetEnv=SHLVL=1 BASH_ENV="+dir+"/greeting") // bash(1) then leaves the account's .bashrc alone
	server.Stderr = &strings.Builder{}
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = server.Process.Kill(), server.Wait() })
	config := fmt.Sprintf("Host node2\n HostName 127.0.0.1\n Port %s\n IdentityFile %s/key\n StrictHostKeyChecking no\n UserKnownHostsFile /dev/null\n", port, dir)
	if err := os.WriteFile(dir+"/config", []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	d := &ssh.Dialer{File: dir + "/config"}
	for deadline := time.Now().Add(30 * time.Second); ; time.Sleep(100 * time.Millisecond) {
		conn, err := d.Dial(t.Context(), ssh.Destination{Host: "node2"})
		if err == nil {
			t.Cleanup(func() { conn.Close() })
			return conn
		}
		if time.Now().After(deadline) {
			t.Fatalf("%v\n%s", err, server.Stderr)
		}
	}
}

// This host and one behind ssh do the same.
func TestHosts(t *testing.T) {
	conn := sshd(t)
	for name, hostOf := range map[string]func(file string) *shellHost{
		"here":  here,
		"there": func(file string) *shellHost { return there(conn, file, os.Getenv("CMAND_SOCKET")) },
	} {
		t.Run(name, func(t *testing.T) {
			ctx, dir := t.Context(), t.TempDir()
			file := filepath.Join(dir, "it's a cluster.conf")
			t.Setenv("CMAND_SOCKET", filepath.Join(dir, "none"))
			m := hostOf(file)
			if _, err := m.read(ctx); !errors.Is(err, fs.ErrNotExist) {
				t.Errorf("no file: %v", err)
			}
			if _, err := m.push(ctx, "<cluster/>", ""); !errors.Is(err, errDown) {
				t.Errorf("no cmand: %v", err)
			}
			written := func(text string, edited bool, mode fs.FileMode) {
				t.Helper()
				got, err := m.read(ctx)
				fi, serr := os.Stat(file)
				if err != nil || serr != nil || got != text || fi.Mode() != mode {
					t.Fatalf("it holds %q, %v, %v; want %q, %v", got, err, fi.Mode(), text, mode)
				}
				if conf.ReadMarker(file).Pending([]byte(text)) != edited {
					t.Errorf("%q: it is an edit: %v; want %v", text, !edited, edited)
				}
				if left, _ := filepath.Glob(file + ".*"); len(left) > 0 {
					t.Errorf("left behind: %q", left)
				}
			}
			edit := func(ctx context.Context, text string) error { return m.stage(ctx, text, "", false) }
			for _, step := range []struct {
				write  func(context.Context, string) error
				text   string
				edited bool
				mode   fs.FileMode
			}{
				{edit, "<cluster>\n\t$HOME `x` é\n</cluster>", true, 0o640},
				{m.install, "<cluster/>\n", false, 0o600},
				{edit, "", true, 0o600},
			} {
				if err := step.write(ctx, step.text); err != nil {
					t.Fatal(err)
				}
				written(step.text, step.edited, step.mode)
				if err := os.Chmod(file, 0o600); err != nil { // which the next one keeps
					t.Fatal(err)
				}
			}

			unlock, err := m.lock(ctx)
			if err != nil {
				t.Fatal(err)
			}
			soon, cancel := context.WithTimeout(ctx, time.Second)
			if _, err := here(file).lock(soon); err == nil {
				t.Error("two programs have the lock")
			}
			cancel()
			unlock()
			if unlock, err = here(file).lock(ctx); err != nil {
				t.Fatal(err)
			}
			unlock()
			if err := os.WriteFile(file, []byte("<newer/>"), 0); err != nil {
				t.Fatal(err)
			}
			if err := edit(ctx, "<cluster/>"); err == nil || !strings.Contains(err.Error(), "changed the file") {
				t.Errorf("an edit of what is there no more: %v", err)
			}
			if text, err := m.read(ctx); text != "<newer/>" || err != nil {
				t.Errorf("it holds %q, %v", text, err)
			}
			if err := edit(ctx, ""); err != nil {
				t.Fatal(err)
			}

			// What another program has left there is kept, unless all nodes have it.
			replaced := func(want string) {
				t.Helper()
				if err := hostOf(file).stage(ctx, "<cluster/>", "", true); err != nil {
					t.Fatal(err)
				}
				if text, _ := os.ReadFile(conf.ReplacedEditFile(file)); string(text) != want {
					t.Errorf("kept is %q; want %q", text, want)
				}
			}
			if err := edit(ctx, "<mine/>"); err != nil {
				t.Fatal(err)
			}
			replaced("<mine/>")
			replaced("<mine/>")
			if _, err := m.read(ctx); err != nil {
				t.Fatal(err)
			}
			if err := edit(ctx, ""); err != nil {
				t.Fatal(err)
			}

			cut := *m // a connection that breaks
			cut.shell = func(ctx context.Context, script, stdin string) (string, error) {
				return m.shell(ctx, script, stdin[:4])
			}
			if err := cut.install(ctx, "<cluster/>"); err == nil {
				t.Error("half a file is written")
			}
			written("", true, 0o600)

			cmand := &fakeCmand{}
			wiretest.Serve(t, cmand, true)
			m = hostOf(file)
			members, err := m.push(ctx, "<cluster/>", "")
			if err != nil || !slices.Equal(members, []string{"n1"}) || cmand.text != "<cluster/>" {
				t.Errorf("pushed %q to %q: %v", cmand.text, members, err)
			}
			if _, err := m.push(ctx, "<refuse/>", ""); err == nil || err.Error() != wire.UpdateNeedsQuorum {
				t.Errorf("a refusal: %v", err)
			}
			if err := m.power(ctx, "echo no unit >&2; exit 5"); err == nil || !strings.HasSuffix(err.Error(), "no unit") {
				t.Errorf("a start that fails: %v", err)
			}
		})
	}
}

func TestIsHere(t *testing.T) {
	own, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]bool{"localhost": true, own: true, strings.ToUpper(own): true, "127.0.0.1": true, "::1": true, "192.0.2.77": false} {
		if got := isHere(t.Context(), name); got != want {
			t.Errorf("%s is this host: %v", name, got)
		}
	}
}

func TestRemoteLockEndsWithItsHolder(t *testing.T) {
	conn, ctx := sshd(t), t.Context()
	file := filepath.Join(t.TempDir(), "cluster.conf")
	cmand := &fakeCmand{}
	wiretest.Serve(t, cmand, true)
	remote, local := there(conn, file, os.Getenv("CMAND_SOCKET")), here(file)
	defer func(lease, interval time.Duration) { leaseTime, renewInterval = lease, interval }(leaseTime, renewInterval)

	leaseTime, renewInterval = 3*time.Second, 100*time.Millisecond
	unlock, err := remote.lock(ctx)
	if err != nil {
		t.Fatal(err)
	}
	longer, cancel := context.WithTimeout(ctx, 2*leaseTime)
	defer cancel()
	if _, err := local.lock(longer); err == nil {
		t.Fatal("a lock that is renewed has ended")
	}
	unlock()

	renewInterval = time.Hour // as if the holder were suspended
	if unlock, err = remote.lock(ctx); err != nil {
		t.Fatal(err)
	}
	defer unlock()
	release, err := local.lock(ctx)
	if err != nil {
		t.Fatal(err)
	}
	release()
	_, pushed := remote.push(ctx, "<cluster/>", "")
	for _, err := range []error{pushed, remote.install(ctx, "<cluster/>"), local.install(ctx, "<cluster/>")} {
		if err == nil || !strings.Contains(err.Error(), "has ended") {
			t.Errorf("a write without the lock: %v", err)
		}
	}
	if content(file)+cmand.text != "" {
		t.Errorf("the file has %q, and cmand %q; want nothing", content(file), cmand.text)
	}
}
