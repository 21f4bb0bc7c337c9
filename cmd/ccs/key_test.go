package main

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"fangnetz/internal/model/conf"
	"fangnetz/internal/testing/wiretest"
)

func (h *fakeHost) readKeys(context.Context, string) (keyState, error) {
	return keyState{hasRun: true}, nil
}

func (h *fakeHost) writeKeys(context.Context, string, keyPair) error {
	return errors.New("a cluster that has run gets no key")
}

const threeNodes = `<cluster name="a" config_version="1">
	<!-- kept --> <clusternodes><clusternode name="n1" nodeid="1"/><clusternode name="n2" nodeid="2"/><clusternode name="n3" nodeid="3"/></clusternodes>
</cluster>`

// directoryNodes creates the stopped nodes n1 to n3 as subdirectories of a new working
// directory, writes files there, and returns a function that runs ccs or ccs_sync on n1.
func directoryNodes(t *testing.T, files map[string]string) func(line string) (int, string) {
	t.Chdir(t.TempDir())
	t.Setenv("CMAND_SOCKET", "none")
	t.Setenv("HOME", t.TempDir()) // the commands edit authorized_keys
	write := func(name, text string) {
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"new.conf", "n1/up", "n2/up", "n3/up"} {
		write(name, threeNodes)
	}
	for name, text := range files {
		write(name, text)
	}
	return func(line string) (int, string) {
		var out strings.Builder
		c := &command{stdout: &out, stderr: &out}
		c.host = func(_ context.Context, name string) (host, error) {
			name = strings.Replace(name, "localhost", "n1", 1)
			if content(name+"/up") == "" {
				return nil, &unreachable{errors.New("no answer")}
			}
			h := here(name + "/cluster.conf")
			h.stateDir, h.lastRead = name, &c.lastRead
			return h, nil
		}
		args, run := strings.Fields(line), c.run
		if args[0] == "ccs_sync" {
			run = c.runSync
		}
		return run(t.Context(), args[1:]), out.String()
	}
}

func content(file string) string {
	data, _ := os.ReadFile(file)
	return string(data)
}

func TestSyncSpreadsAnOlderFileOnlyIfItIsNamed(t *testing.T) {
	directoryNodes(t, map[string]string{"n2/claim.json": `{"Cluster":"a","Version":99}`})
	c := &command{stdout: io.Discard, stderr: io.Discard}
	c.host = func(_ context.Context, name string) (host, error) {
		h := here(strings.Replace(name, "localhost", "n1", 1) + "/cluster.conf")
		h.stateDir, h.lastRead = filepath.Dir(h.conf), &c.lastRead
		return h, nil
	}
	err := c.copyFile(t.Context(), "new.conf", nil, false, false)
	if err == nil || !strings.Contains(err.Error(), "version 99 was active on n2") || content("n3/cluster.conf") != "" {
		t.Errorf("without -f: %v; n3 has %q", err, content("n3/cluster.conf"))
	}
	if err := c.copyFile(t.Context(), "new.conf", nil, false, true); err != nil || content("n2/cluster.conf") != threeNodes {
		t.Errorf("with -f: %v", err)
	}
}

func TestKeyDistribution(t *testing.T) {
	type files = map[string]string
	for name, tc := range map[string]struct {
		files  files
		keys   string
		status int
		output string
	}{
		"new cluster":            {nil, "R,R,R", 0, ""},
		"administrator's key":    {files{"n2/authkey": "k\x00\n"}, "k\x00\n,k\x00\n,k\x00\n", 0, ""},
		"key from the name":      {files{"n2/config/1": ""}, ",,", 0, ""},
		"stale key on new node":  {files{"n1/authkey": "old", "n2/authkey": "k", "n2/config/1": ""}, "old,k,k", 0, "on n1 differs from that of n2"},
		"a node is unreachable":  {files{"n3/up": ""}, ",,", 1, "cannot reach n3"},
		"file is malformed":      {files{"new.conf": "<cluster"}, ",,", 1, "new.conf:1:"},
		"encryption is disabled": {files{"new.conf": strings.Replace(threeNodes, "<!-- kept -->", `<totem secauth="off"/>`, 1)}, ",,", 0, ""},
	} {
		t.Run(name, func(t *testing.T) {
			status, out := directoryNodes(t, tc.files)("ccs_sync -f new.conf")
			keys := content("n1/authkey") + "," + content("n2/authkey") + "," + content("n3/authkey")
			if random := content("n1/authkey"); len(random) == keySize {
				keys = strings.ReplaceAll(keys, random, "R")
			}
			if keys != tc.keys || status != tc.status || !strings.Contains(out, tc.output) {
				t.Errorf("keys %q, exit status %d, output:\n%s", keys, status, out)
			}
			if got := content("n2/cluster.conf"); status == 0 && (got != content("new.conf") || conf.ReadMarker("n2/cluster.conf").Pending([]byte(got))) {
				t.Errorf("the file is changed or only staged:\n%s", got)
			}
		})
	}
}

func TestRunningNodeDecidesTheKey(t *testing.T) {
	states := []keyState{{node: "reused", hasRun: true, keyPair: keyPair{active: "old"}}, {node: "retrying", running: true}, {node: "member", member: true, running: true}}
	if source := keySource(states, true); source.node != "member" || source.exists() {
		t.Errorf("source = %+v", source)
	}
}

func TestSyncToNamedNodes(t *testing.T) {
	status, out := directoryNodes(t, map[string]string{"n1/authkey-new": "next"})("ccs_sync -f new.conf -i n1 n2:11111")
	if status != 0 || content("n3/cluster.conf") != "" || content("n2/authkey-new") != "next" || !conf.ReadMarker("n2/cluster.conf").Pending([]byte(threeNodes)) {
		t.Errorf("exit status %d, output:\n%s", status, out)
	}
}

// The node that holds the edit is reached twice: as localhost and by its name.
func TestFirstSyncLosesNoEdit(t *testing.T) {
	run := directoryNodes(t, nil)
	for _, line := range []string{"ccs --createcluster a", "ccs --addnode n1", "ccs --addnode n2", "ccs --sync --activate"} {
		if status, out := run(line); status != 0 {
			t.Fatalf("%s: %s", line, out)
		}
	}
	if content("n1/cluster.conf-replaced") != "" {
		t.Error("the distributed edit is reported as overwritten")
	}
	if key := content("n1/authkey"); len(key) != keySize || key != content("n2/authkey") {
		t.Error("the nodes have no common random key")
	}
}

func TestSyncHelp(t *testing.T) { wiretest.Help(t, run, "ccs_sync", syncLetters) }
