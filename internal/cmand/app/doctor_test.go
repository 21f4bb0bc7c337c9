package app

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/wiretest"
)

// examined is a cmand whose nodes have said what they found.
type examined struct {
	wire.Backend
	nodes  []cluster.Examination
	silent []wire.NodeProblem
	runs   []wire.FenceRun
}

func (e examined) Status(context.Context) (cluster.Status, error) { return cluster.Status{}, nil }
func (e examined) Examine(context.Context) (wire.ExamineAnswer, error) {
	return wire.ExamineAnswer{Nodes: e.nodes, Silent: e.silent}, nil
}
func (e examined) CheckFenceDevices(_ context.Context, q wire.FenceDeviceCheck) (wire.FenceDeviceCheckAnswer, error) {
	if !q.All || !q.Sample {
		return wire.FenceDeviceCheckAnswer{}, errors.New("want a sample of all")
	}
	return wire.FenceDeviceCheckAnswer{Runs: e.runs}, nil
}

func TestDoctor(t *testing.T) {
	advice := cluster.Finding{Severity: "advice", Check: "watchdog", Text: "none", Command: "modprobe softdog"}
	on := func(node string, f cluster.Finding) cluster.Examination {
		f.Node = node
		return cluster.Examination{Node: node, Findings: []cluster.Finding{f}}
	}
	both := []cluster.Examination{on("n1", advice), on("n2", advice)}
	for fact, tc := range map[string]struct {
		cmand examined
		exit  int
		want  string
	}{
		"nothing": {examined{nodes: []cluster.Examination{{Node: "n1"}}}, 0, "n1: 0 errors, 0 warnings, 0 advice\n"},
		"advice alone, of two nodes": {examined{nodes: both, runs: []wire.FenceRun{{Node: "n1", From: "n2", Name: "d", Result: "status on"}, {Node: "n1", From: "n1", Name: "hand", Agent: "fence_manual", Result: "status error"}}}, 0,
			"advice: n1, n2: none\n    # modprobe softdog\nn1, n2: 0 errors, 0 warnings, 1 advice\n"},
		"one device, from two nodes": {examined{nodes: []cluster.Examination{{Node: "n1"}, {Node: "n2"}}, runs: []wire.FenceRun{
			{Node: "n3", From: "n1", Name: "d", Agent: "fence_x", Result: "status error", Error: "exit status 1: ERROR:root:no route\n2026-01-01 10:00:00,1 ERROR: no route"},
			{Node: "n3", From: "n2", Name: "d", Agent: "fence_x", Result: "status error", Error: "exit status 1: ERROR:root:no route\n2026-01-01 10:00:00,2 ERROR: no route"}}}, 1,
			"error: n1, n2: fence device d (fence_x) cannot report the status of n3: no route\n    # fence_node -vv -S n3\nn1, n2: 1 error, 0 warnings, 0 advice\n"},
		"a device, and a node that is away": {examined{nodes: both[:1], silent: []wire.NodeProblem{{Node: "n2", Problem: "it is no member"}},
			runs: []wire.FenceRun{{Node: "n2", From: "n1", Name: "d", Agent: "fence_x", Result: "status error", Error: "no\nroute"}}}, 1,
			"error: n2: this node was not checked: it is no member\n    # ssh n2 systemctl status cmand\n" +
				"error: n1: fence device d (fence_x) cannot report the status of n2: no route\n    # fence_node -vv -S n2\n" +
				"advice: n1: none\n    # modprobe softdog\nn1: 2 errors, 0 warnings, 1 advice\n"},
	} {
		t.Run(fact, func(t *testing.T) {
			wiretest.Serve(t, tc.cmand, true)
			if exit, out, errs := cmand("doctor"); exit != tc.exit || out != tc.want || errs != "" {
				t.Errorf("exit status %d, want %d; %q\n%s\nwant\n%s", exit, tc.exit, errs, out, tc.want)
			}
			exit, out, _ := cmand("doctor", "--json")
			var document struct {
				Schema   int
				Nodes    []string
				Findings []cluster.Finding
			}
			if err := json.Unmarshal([]byte(out), &document); err != nil || exit != tc.exit || document.Schema != 1 || len(document.Nodes) != len(tc.cmand.nodes) || document.Findings == nil {
				t.Errorf("--json: exit status %d; %v\n%s", exit, err, out)
			}
		})
	}
	t.Run("who may not", func(t *testing.T) {
		wiretest.Serve(t, examined{}, false)
		if exit, out, errs := cmand("doctor"); exit != 1 || out != "" || !strings.Contains(errs, "permission denied") {
			t.Errorf("exit status %d, %q, %q", exit, out, errs)
		}
	})
}

// Without a cmand this node is looked at, and that is said.
func TestDoctorAlone(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can look at a node by itself")
	}
	dir := t.TempDir()
	t.Setenv("CMAND_SOCKET", filepath.Join(dir, "none"))
	name, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(dir, "cluster.conf")
	if err := os.WriteFile(file, []byte(`<cluster name="a" config_version="1"><clusternodes><clusternode name="`+name+`" nodeid="1"/></clusternodes></cluster>`), 0o666); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(file, 0o666); err != nil {
		t.Fatal(err)
	}
	exit, out, errs := cmand("--config", file, "--state-dir", dir, "--run-dir", dir, "doctor")
	if exit != 1 || errs != "" || !strings.Contains(out, "cmand is not running") || !strings.Contains(out, "has mode 0666") {
		t.Errorf("exit status %d, %q\n%s", exit, errs, out)
	}
	if exit, _, errs := cmand("--config", filepath.Join(dir, "gone"), "doctor"); exit != 1 || !strings.Contains(errs, "gone") {
		t.Errorf("without a file: exit status %d, %q", exit, errs)
	}
}

func TestDoctorUsageAndManualAgree(t *testing.T) {
	page, err := os.ReadFile("../../../man/cmand-doctor.8")
	if err != nil {
		t.Fatal(err)
	}
	_, usage, _ := cmand("doctor", "--help")
	_, part, _ := strings.Cut(string(page), ".Sh DESCRIPTION")
	for _, option := range []string{"local", "json"} {
		if !strings.Contains(usage, "--"+option) || !strings.Contains(part, "Fl -"+option) {
			t.Errorf("--%s is not in both", option)
		}
	}
}
