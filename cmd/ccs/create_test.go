package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"fangnetz/internal/model/conf"
)

const (
	login     = " --bmc-user fence --password-file -"
	setupPair = "--setup a n1=b1 n2=b2" + login
	joinThird = "--joinnode n3=b3" + login
)

// wantCluster checks that nodes run with a configuration and one key, and have no other files.
func (r *rack) wantCluster(text string, nodes ...string) {
	r.t.Helper()
	for _, n := range nodes {
		files, _ := filepath.Glob(n + "/*")
		tidy := slices.Equal(files, []string{n + "/authkey", n + "/cluster.conf", n + "/up"})
		if !tidy || !r.running[n] || content(n+"/cluster.conf") != text || content(n+"/authkey") != content("n1/authkey") {
			r.t.Errorf("%s: running %v, files %q, cluster.conf:\n%s", n, r.running[n], files, content(n+"/cluster.conf"))
		}
	}
}

func TestSetup(t *testing.T) {
	r := newRack(t, nil)
	r.faults = []string{"cipher b3"}
	const line = "--setup a n1=b1 n2=b2 n3=b3" + login
	r.want(0, line+" --dry-run", `password="`+conf.Redacted, `cipher="3"`, "fence_watchdog", "Nothing was changed")
	r.wantSteps()
	r.faults = append(r.faults, "softdog n3")
	r.want(0, line, "n3 has no watchdog device", "Cluster a is running")
	text := recommended(3)
	at := strings.LastIndex(text, `cipher="17"`)
	r.wantCluster(text[:at]+strings.Replace(text[at:], "17", "3", 1), "n1", "n2", "n3")
	r.steps = nil
	r.want(0, line, "No change")
	r.wantSteps("start n1", "start n2", "start n3")
}

func TestSetupWithAnOperatorAccount(t *testing.T) {
	r := newRack(t, nil)
	const line = "--setup a n1=b1 n2=b2 n3=b3" + login
	r.faults = []string{"user b1"}
	r.want(1, line, "lacks the privilege level")
	r.faults = []string{"operator b1"}
	r.want(0, line, "Cluster a is running")
	r.wantCluster(strings.Replace(recommended(3), `cipher="17"`, `cipher="17" privlvl="operator"`, 1), "n1", "n2", "n3")
	r.want(0, line, "No change")
}

func TestSetupSendsARejectedPasswordOnce(t *testing.T) {
	r := newRack(t, nil)
	r.faults = []string{"locks b1"}
	r.want(1, "--setup a n1=b1 n2=b2 n3=b3"+login, "nothing was changed", "the BMC rejects the password")
}

func TestSetupReportsAllProblemsAtOnce(t *testing.T) {
	r := newRack(t, map[string]string{"n2/cluster.conf": threeNodes, "n3/config/1": "x"})
	r.faults = []string{"clock n2", "bmc b1", "off b2", "name n3", "port n1"}
	r.want(1, "--setup a/b n1=b1 n2=b2 n3=b2:623 n4=b4"+login, "nothing was changed", "not a valid cluster name", "n2 and n3 have the same BMC",
		"n4: cannot log in over SSH", "n2: its clock differs by", "n1: its BMC b1, asked from n2, does not accept the login: Failed: ipmitool -P ***;",
		"n2: its BMC b2, asked from n3, reports that the power is off", "n3: n1 resolves to 192.0.2.99 here", "n2: it already has another", "n3: it has the state of an earlier cluster")
	r.want(1, "--setup a n1=b1 n3=b3"+login, "n1: no packet from n3 arrives on UDP port 5405", "n1: its BMC b1")
	r.wantSteps()
}

func TestSetupOverwritesNothing(t *testing.T) {
	r := newPair(t)
	r.want(1, setupPair, "n1: it already has another", "n2: it already has another")
	r.want(1, "-i --setup b n3=b3 n2=b2"+login, "n2: it already has another")
	r.wantSteps()

	r = newRack(t, map[string]string{"n1/authkey": "one", "n2/authkey": "two"})
	r.want(1, setupPair, "n2: its corosync key n2/authkey differs from that of n1")
	r.wantSteps()
}

func TestSetupNamesAllLeftoversAtOnce(t *testing.T) {
	r := newRack(t, map[string]string{"n1/cluster.conf": threeNodes, "n1/config/1": "x", "n1/authkey": "one",
		"n2/cluster.conf": threeNodes, "n2/config/1": "x", "n2/authkey": "two"})
	r.history, r.running["n2"] = []string{threeNodes}, true
	r.want(1, "--setup b n1=b1 n2=b2 n3=b3"+login, "n1: it already has another", "n1: it has the state of an earlier cluster",
		"n2: it already has another", "n2: its cmand is running", "n2: it has the state of an earlier cluster", "n2: its corosync key n2/authkey differs")
	r.wantSteps()
}

// cmannotifyd and the package write these files before cmand has ever run.
func TestSetupIgnoresFilesOfOtherPrograms(t *testing.T) {
	r := newRack(t, map[string]string{"n1/messages.json": "{}", "n1/failed-scripts": "mail", "n2/corosync-masked": "x"})
	r.want(0, "--setup a n1=b1 n2=b2 n3=b3"+login, "Cluster a is running")
}

func TestSetupRefusesBadCommandLines(t *testing.T) {
	r := newRack(t, map[string]string{"three": "a\nb\nc\n", "blank": " x\n"})
	for line, want := range map[string]string{
		"--setup a":                                     "NODE=BMC",
		"--setup a n1 n2=b2:0" + login:                  "invalid port",
		"--setup a n1=b1 --password-file -":             "add --bmc-user",
		"--setup a n1=u@b1":                             "no terminal",
		"--setup a n1=u@b1 -p x":                        "-p is not accepted",
		"--setup a n1=u@b1 --password-file blank":       "begins or ends with a space",
		"--setup a n1=u@b1 n2=u@b2 --password-fi three": "three has 3 lines",
		setupPair + " --sync":                           "exactly one action",
		"--retirenode n2 --dry-run":                     "exactly one action",
		joinThird + " n4=b4":                            "one node at a time",
	} {
		r.want(1, line, want)
	}
	r.wantSteps()
}

// dieAt lets ccs make n-1 changes and no further one, as if it had been killed.
func (r *rack) dieAt(n int) (revive func() (died bool)) {
	r.before = func(string) error {
		if n--; n <= 0 {
			return errors.New("killed")
		}
		return nil
	}
	return func() bool {
		r.before = func(string) error { return nil }
		return n <= 0
	}
}

func TestSetupCanBeRepeatedAfterEachStep(t *testing.T) {
	for step := 2; step <= 8; step++ { // two keys, four writes and two starts
		t.Run(fmt.Sprint(step), func(t *testing.T) {
			r := newRack(t, nil)
			revive := r.dieAt(step)
			if r.want(1, setupPair, "repeat this command"); !revive() {
				t.Fatalf("the steps are only %q", r.steps)
			}
			r.want(0, setupPair, "Cluster a is running")
			r.wantCluster(recommended(2), "n1", "n2")
		})
	}
}

// With two_node, a node that runs alone would fence the other one.
func TestInterruptedSetupLeavesNoNodeRunningAlone(t *testing.T) {
	r := newRack(t, nil)
	ctx, interrupt := context.WithCancel(t.Context())
	r.faults, r.before = []string{"join n2"}, func(string) error { interrupt(); return nil }
	if status, _, stderr := r.ccs(ctx, setupPair); status != 1 || !strings.Contains(stderr, "interrupted") {
		t.Errorf("exit status %d: %s", status, stderr)
	}
	r.wantSteps("key n1", "key n2", "start n1", "start n2", "stop n1", "stop n2", "write n1", "write n1", "write n2", "write n2")
}

func TestJoinNode(t *testing.T) {
	r := newPair(t)
	r.want(0, joinThird+" --dry-run", "node n3 added", "nor a fence delay", "Nothing was changed")
	r.wantSteps()
	ctx, interrupt := context.WithCancel(t.Context())
	r.before = func(string) error { interrupt(); return nil }
	if status, stdout, stderr := r.ccs(ctx, joinThird); status != 0 || !strings.Contains(stdout, "n3 has joined") || strings.Contains(stdout, "vm:web") {
		t.Errorf("an interrupt after the first change: exit status %d:\n%s%s", status, stdout, stderr)
	}
	r.wantSteps("key n3", "start n3", "update", "write n3")
	r.wantCluster(r.active(), "n1", "n2", "n3")
	if text := r.active(); strings.Contains(text, "two_node") || strings.Count(text, `<method name="watchdog">`) != 3 || !strings.Contains(text, `<vm name="web"`) {
		t.Errorf("the configuration is:\n%s", text)
	}
	r.want(0, "--joinnode N3=b3"+login, "No change: n3 is already a member")
	r.wantSteps()
}

func TestJoinNodeReportsAllProblemsAtOnce(t *testing.T) {
	r := newPair(t)
	r.faults, r.objections = []string{"clock n3", "bmc b3", "port n3"}, []string{"quorum would be lost"}
	os.WriteFile("n3/cluster.conf", []byte(threeNodes), 0o600)
	r.want(1, joinThird, "quorum would be lost", "n3: its clock", "n3: its BMC b3", "n3: no packet from n2", "n3: it already has a cluster.conf")
	r.want(1, "--joinnode n3=B1"+login, "already the address of a fence device")

	r.running["n2"] = false
	os.WriteFile("n2/authkey", []byte("outdated"), 0o600)
	r.want(1, "--joinnode n2=b2"+login, "n2: its corosync key n2/authkey differs")
	r.wantSteps()
}

func TestJoinNodeCanBeRepeatedAfterEachStep(t *testing.T) {
	for step := 2; step <= 4; step++ { // the update, the write, the key and the start
		r := newPair(t)
		revive := r.dieAt(step)
		r.want(1, joinThird, "repeat this command, or run ccs --retirenode n3")
		revive()
		r.want(0, joinThird, "n3 has joined")
		if r.wantCluster(r.active(), "n1", "n2", "n3"); len(r.history) != 2 {
			t.Errorf("step %d: %d versions; want 2", step, len(r.history))
		}
	}
}

func TestJoinedNodeGetsTheHooks(t *testing.T) {
	r := newPair(t)
	files := map[string]os.FileMode{"alert.d/incident/page": 0o700, "alert.d/a b": 0o755, "upgrade.d/apt": 0o750, "cman-notify.d/old": 0o755}
	write := func(path, text string, mode os.FileMode) {
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), mode), os.Chmod(path, mode)); err != nil {
			t.Fatal(err)
		}
	}
	for name, mode := range files {
		write("n1/"+name, "\x00\xff"+name, mode)
	}
	write("n3/alert.d/a b", "\x00\xffalert.d/a b", 0o755)
	write("n1/upgrade.d/own", "of n1", 0o755)
	write("n3/upgrade.d/own", "of n3", 0o755)
	if err := os.Symlink("/missing", "n1/alert.d/link"); err != nil {
		t.Fatal(err)
	}
	r.want(0, "--prefer web n1")
	status, stdout, stderr := r.ccs(t.Context(), joinThird)
	warned := strings.Count(stderr, "keeps its own") == 1 && strings.Contains(stderr, "n3/upgrade.d/own, which differs") && strings.Contains(stderr, "n3/alert.d/link")
	if status != 0 || !warned || strings.Contains(stdout, "no failover domain") || content("n3/upgrade.d/own") != "of n3" {
		t.Errorf("exit status %d, and n3's own hook is %q:\n%s%s", status, content("n3/upgrade.d/own"), stdout, stderr)
	}
	for name, mode := range files {
		if info, err := os.Stat("n3/" + name); err != nil || info.Mode() != mode || content("n3/"+name) != content("n1/"+name) {
			t.Errorf("n3 has %s as %v, %v; want a copy with the mode %v", name, info, err, mode)
		}
	}
}
