package main

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/host/fence"
)

// keyChanges is how a setupCluster answers the revocation of its key.
type keyChanges struct {
	postponed string
	err       error
}

func (s *setupCluster) Genkey(_ context.Context, g wire.Genkey) (wire.GenkeyAnswer, error) {
	if !g.Revoke {
		return wire.GenkeyAnswer{}, errors.New("no revocation")
	}
	return wire.GenkeyAnswer{Active: s.key.postponed == "", Postponed: s.key.postponed}, s.key.err
}

func (r *rack) Genkey(context.Context, wire.Genkey) (wire.GenkeyAnswer, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.revocations++
	return wire.GenkeyAnswer{Active: true}, nil
}

func writeFiles(t *testing.T, files map[string]string) {
	for file, text := range files {
		if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
}

func TestRetireNodeChangesTheKey(t *testing.T) {
	for message, key := range map[string]keyChanges{
		"Changed the corosync key.":                       {},
		"The corosync key will change later: n2 is away.": {postponed: "n2 is away"},
		"run ccs_tool genkey":                             {err: &wire.Refusal{Code: wire.BadRequest, Message: "unknown field"}},
	} {
		s, ccs := newSetupCluster(t)
		s.key = key
		if status, out := ccs("--retirenode n3"); status != 0 || !strings.Contains(out, message) {
			t.Errorf("exit status %d; want 0 and %q:\n%s", status, message, out)
		}
	}
}

func TestRetireNodeKeepsASharedKey(t *testing.T) {
	for name, prepare := range map[string]func(t *testing.T) (key string){
		"n2 is unreachable": func(*testing.T) string { os.Remove("n2/up"); return "ssh-ed25519 AAAA3" },
		"n2 uses the same SSH key": func(t *testing.T) string {
			if out, err := exec.Command("sh", "-c", "mkdir n2/.ssh; ssh-keygen -q -t ed25519 -N '' -C '' -f n2/.ssh/id_ed25519; mv n2/.ssh/*.pub key").CombinedOutput(); err != nil {
				t.Fatalf("%v: %s", err, out)
			}
			return strings.TrimSpace(content("key"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			_, ccs := newSetupCluster(t)
			line := prepare(t) + " fangnetz@n3\n"
			writeFiles(t, map[string]string{"n1/.ssh/authorized_keys": line})
			if _, out := ccs("--retirenode n3"); content("n1/.ssh/authorized_keys") != line || !strings.Contains(out, "can still log in, because "+name) {
				t.Errorf("n1 admits %q; want %q and a warning:\n%s", content("n1/.ssh/authorized_keys"), line, out)
			}
		})
	}
}

func TestDeadHostIsFoundByItsHostName(t *testing.T) {
	const others = "ssh-ed25519 AAAA2 fangnetz@host2\nssh-ed25519 AAAA9 fangnetz@host\n"
	t.Chdir(t.TempDir())
	writeFiles(t, map[string]string{".ssh/authorized_keys": "ssh-ed25519 AAAA1 fangnetz@host1.example.com\n" + others})
	var out strings.Builder
	c := &command{stdout: &out, stderr: &out, host: func(_ context.Context, name string) (host, error) {
		if name != "host2-cluster.example.com" {
			return nil, &unreachable{errors.New("no answer")}
		}
		h := here("cluster.conf")
		local := h.shell
		h.shell = func(ctx context.Context, script, stdin string) (string, error) {
			return local(ctx, "HOME=$PWD; uname() { echo host2; }; "+script, stdin)
		}
		return h, nil
	}}
	c.revokeLogin(t.Context(), []string{"host2-cluster.example.com"}, "host1-cluster.example.com")
	if got := content(".ssh/authorized_keys"); got != others {
		t.Errorf("host2 admits\n%swant\n%s%s", got, others, &out)
	}
}

func TestReplacingJoinRevokesTheOldHost(t *testing.T) {
	const old, present = "ssh-ed25519 AAAAold fangnetz@n2\n", "ssh-ed25519 AAAAnew fangnetz@n2\n"
	r := newPair(t)
	r.running["n2"] = false
	os.Remove("n2/cluster.conf")
	os.Remove("n2/authkey")
	writeFiles(t, map[string]string{"n1/.ssh/authorized_keys": old + present, "n2/.ssh/id_ed25519.pub": present})
	want := func(admitted string, revocations int) {
		t.Helper()
		if got := content("n1/.ssh/authorized_keys"); got != admitted || r.revocations != revocations {
			t.Errorf("n1 admits %q after %d revocations of the corosync key; want %q and %d", got, r.revocations, admitted, revocations)
		}
	}
	r.want(0, "--dry-run --joinnode n2=b2"+login)
	want(old+present, 0)
	r.want(0, "--joinnode n2=b2"+login, "Removed the former SSH key of n2 on n1.", "Changed the corosync key.")
	want(present, 2)

	writeFiles(t, map[string]string{"n1/.ssh/authorized_keys": old + present}) // as on a node that was down
	os.Rename("n2/up", "n2/down")
	r.want(0, "--joinnode n2=b2"+login, "No change")
	want(old+present, 2)
	os.Rename("n2/down", "n2/up")
	r.want(0, "--joinnode n2=b2"+login, "Removed the former SSH key")
	want(present, 2)

	r.want(0, joinThird, "n3 has joined")
	want(present, 2)
}

func TestAgentOptionPassesOnTheResult(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(dir+"/fence_x", []byte("#!/bin/sh\nread line; echo \"Failed: $line\" >&2; exit 2\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	c := &command{stdin: strings.NewReader("password=hush\n"), stdout: &out, stderr: &out, fence: &fence.Fencer{Path: dir}}
	if status := c.run(t.Context(), []string{agentOption, "fence_x"}); status != 2 || out.String() != "Failed: password=***\n" {
		t.Errorf("exit status %d, output %q; want 2 and the masked message", status, &out)
	}
}
