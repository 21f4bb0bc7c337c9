package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/wiretest"
)

// checked is a cmand that rehearses.
type checked struct {
	wire.Backend
	status cluster.Status
	answer wire.FenceDeviceCheckAnswer
	err    error
	asked  []wire.FenceDeviceCheck
}

func (c *checked) Status(context.Context) (cluster.Status, error) { return c.status, nil }

func (c *checked) CheckFenceDevices(_ context.Context, q wire.FenceDeviceCheck) (wire.FenceDeviceCheckAnswer, error) {
	c.asked = append(c.asked, q)
	return c.answer, c.err
}

type result struct {
	stdout, stderr string
	exit           int
}

// check runs fence_check; what it logs is returned, too.
func check(t *testing.T, args ...string) (result, string) {
	t.Helper()
	log := filepath.Join(t.TempDir(), "cluster", "fence_check.log")
	var stdout, stderr bytes.Buffer
	at := time.Date(2014, 7, 23, 9, 13, 57, 0, time.FixedZone("CDT", -5*3600))
	c := &command{stdout: &stdout, stderr: &stderr, client: wire.New(""), second: time.Millisecond, log: log, now: func() time.Time { return at }}
	exit := c.run(t.Context(), append([]string{"/usr/sbin/fence_check"}, args...))
	text, _ := os.ReadFile(log)
	return result{stdout.String(), stderr.String(), exit}, string(text)
}

func lone(change func(st *cluster.Status)) cluster.Status {
	st := cluster.Status{Local: 1, Quorate: true, Members: []cluster.Member{{Name: "n1", ID: 1, Online: true, Manager: true}, {Name: "n2", ID: 2, Online: true, Manager: true}}}
	if change != nil {
		change(&st)
	}
	return st
}

var (
	good = []wire.FenceRun{{Node: "host-098", From: "host-098", Name: "bmc", Agent: "fence_x", Result: "status on"}, {Node: "host-099", From: "host-098", Name: "bmc", Agent: "fence_x", Result: "status off"}}
	bad  = []wire.FenceRun{{Node: "a", From: "a", Name: "pdu", Agent: "fence_x", Result: "status on"},
		{Node: "a", From: "a", Device: 1, Name: "pdu2", Agent: "fence_x", Result: "status error", Args: "plug=1 passwd=*** ", Error: "no\nroute"},
		{Node: "a", From: "a", Method: 1, Name: "san", Agent: "fence_y", Result: "status on"}, {Node: "b", From: "a", Result: "error no method"}}
)

// (docs/dev/rhcs/fencing-quorum.md, "fence_check")
func TestFenceCheck(t *testing.T) {
	head := fmt.Sprintf("fence_check run at Wed Jul 23 09:13:57 CDT 2014 pid: %d\n", os.Getpid())
	for name, c := range map[string]struct {
		args   []string
		answer wire.FenceDeviceCheckAnswer
		want   result
	}{
		"all is well":    {nil, wire.FenceDeviceCheckAnswer{Runs: good}, result{head + "Testing host-098 method 1: success\nTesting host-099 method 1: success\n", "", 0}},
		"a device fails": {nil, wire.FenceDeviceCheckAnswer{Runs: bad}, result{head + "Testing a method 1: failed\nTesting a method 2: success\nTesting b: no method defined\n", "", 1}},
		"-v":             {[]string{"-v"}, wire.FenceDeviceCheckAnswer{Runs: bad[:2]}, result{head + "Testing a method 1: failed\n  device pdu agent fence_x: status on\n  device pdu2 agent fence_x: status error\n", "", 1}},
		"-e":             {[]string{"-e"}, wire.FenceDeviceCheckAnswer{Runs: bad[:2]}, result{head + "Testing a method 1: failed\n  agent fence_x args: plug=1 passwd=***\n  agent fence_x output: no route\n", "", 1}},
		"--all": {[]string{"--all"}, wire.FenceDeviceCheckAnswer{Runs: []wire.FenceRun{good[0], {Node: "host-098", From: "n2", Result: "status error"}}, Silent: []wire.NodeProblem{{Node: "n3", Problem: "it is no member"}}},
			result{head + "Testing host-098 method 1 from host-098: success\nTesting host-098 method 1 from n2: failed\nNo answer from n3: it is no member\n", "", 1}},
	} {
		t.Run(name, func(t *testing.T) {
			wiretest.Serve(t, &checked{status: lone(nil), answer: c.answer}, true)
			got, log := check(t, c.args...)
			if got != c.want || log != got.stdout {
				t.Errorf("%+v; want\n%+v\nthe log has %q", got, c.want, log)
			}
			if got, log := check(t, append(c.args, "-d")...); got != c.want || log != "" {
				t.Errorf("-d: %+v, the log has %q", got, log)
			}
		})
	}
}

func TestFenceCheckJSON(t *testing.T) {
	wiretest.Serve(t, &checked{status: lone(nil), answer: wire.FenceDeviceCheckAnswer{Runs: bad[1:2], Silent: []wire.NodeProblem{{Node: "n3", Problem: "away"}}}}, true)
	got, log := check(t, "--json", "--all")
	const want = `{
  "schema": 1,
  "checks": [
    {
      "node": "a",
      "from": "a",
      "method": 1,
      "device": "pdu2",
      "agent": "fence_x",
      "ok": false,
      "result": "status error",
      "error": "no\nroute"
    }
  ],
  "silent": [
    {
      "node": "n3",
      "problem": "away"
    }
  ]
}
`
	if got != (result{want, "", 1}) || !strings.Contains(log, "Testing a method 1 from a: failed\n") {
		t.Errorf("%+v; the log has %q", got, log)
	}
}

func TestFenceCheckConditions(t *testing.T) {
	t.Setenv("CMAND_SOCKET", filepath.Join(t.TempDir(), "none"))
	if got, _ := check(t, "-f"); got != (result{"", "fence_check: cman is not running\n", 1}) {
		t.Errorf("without cmand: %+v", got)
	}
	for want, change := range map[string]func(st *cluster.Status){
		"this node is not quorate":                      func(st *cluster.Status) { st.Quorate = false },
		"this node is not in the fence domain":          func(st *cluster.Status) { st.Members[0].Manager = false },
		"this node is not the fence master":             func(st *cluster.Status) { st.Local = 2 },
		"fencing is in progress; retry later or use -f": func(st *cluster.Status) { st.Fencing = []cluster.Fencing{{Node: 2}} },
	} {
		b := &checked{status: lone(change), answer: wire.FenceDeviceCheckAnswer{Runs: good}}
		wiretest.Serve(t, b, true)
		if got, _ := check(t); got != (result{"", "fence_check: " + want + "\n", 1}) || b.asked != nil {
			t.Errorf("%s: %+v, asked for %v", want, got, b.asked)
		}
		if got, _ := check(t, "-f"); got.exit != 0 || len(b.asked) != 1 || !b.asked[0].Force {
			t.Errorf("%s, -f: %+v, asked for %v", want, got, b.asked)
		}
	}
	wiretest.Serve(t, &checked{status: lone(nil), err: &wire.Refusal{Code: wire.Busy, Message: "another fence_check is in progress"}}, true)
	if got, _ := check(t); got.exit != 1 || got.stderr != "fence_check: another fence_check is in progress\n" {
		t.Errorf("two at once: %+v", got)
	}
	wiretest.Serve(t, &checked{status: lone(nil)}, false)
	if got, _ := check(t); got.exit != 1 || got.stderr != "fence_check: Permission denied\n" {
		t.Errorf("as an ordinary user: %+v", got)
	}
}
