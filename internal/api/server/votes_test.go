package server_test

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"

	"fangnetz/internal/api/server"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
)

// asked is a backend that notes what it was asked.
type asked struct {
	wire.Backend
	got []string
	err error
}

func (a *asked) note(format string, args ...any) error {
	a.got = append(a.got, fmt.Sprintf(format, args...))
	return a.err
}

func (a *asked) SetExpected(_ context.Context, n int) error { return a.note("expected %d", n) }
func (a *asked) SetVotes(_ context.Context, node string, votes int) error {
	return a.note("votes %q %d", node, votes)
}
func (a *asked) KillNode(_ context.Context, node string) error { return a.note("kill %q", node) }
func (a *asked) LeaveCluster(_ context.Context, l wire.Leaving) error {
	return a.note("leave %v", l)
}
func (a *asked) Fence(_ context.Context, q wire.FenceRequest) (wire.FenceAnswer, error) {
	return fenceAnswer, a.note("fence %v", q)
}
func (a *asked) CheckFenceDevices(_ context.Context, q wire.FenceDeviceCheck) (wire.FenceDeviceCheckAnswer, error) {
	return wire.FenceDeviceCheckAnswer{Runs: fenceAnswer.Runs, Silent: []wire.NodeProblem{{Node: "n3", Problem: "away"}}}, a.note("rehearse %v", q)
}

func (a *asked) Examine(context.Context) (wire.ExamineAnswer, error) {
	return wire.ExamineAnswer{Nodes: []cluster.Examination{{Node: "n", Facts: map[string]map[string]string{"a": {"b": "c"}}}}}, a.note("examine")
}

var fenceAnswer = wire.FenceAnswer{Node: "n", Result: wire.FenceFailed, On: true, Reported: true, Problem: "no",
	Runs: []wire.FenceRun{{Node: "n", From: "m", Method: 1, Device: 2, Name: "d", Agent: "fence_x", Result: "status on", Args: "a=b ", Error: "e"}}}

func TestVotesAndFencingReachTheBackend(t *testing.T) {
	a := &asked{}
	c := wire.New(serve(t, &server.Server{Permissions: allow, Backend: a}))
	ctx := t.Context()
	for what, err := range map[string]error{"a": c.SetExpected(ctx, 3), "b": c.SetVotes(ctx, "", 2), "c": c.SetVotes(ctx, "n", 0), "d": c.KillNode(ctx, "n"),
		"e": c.LeaveCluster(ctx, wire.Leaving{Remove: true})} {
		if err != nil {
			t.Errorf("%s: %v", what, err)
		}
	}
	if len(a.got) != 5 {
		t.Errorf("the backend was asked for %q", a.got)
	}
	got, err := c.Fence(ctx, wire.FenceRequest{Node: "n", Action: wire.FenceStatus, Method: 2, Unreported: true})
	if diff := cmp.Diff(fenceAnswer, got); diff != "" || err != nil || a.got[5] != "fence {n status 2 true }" {
		t.Errorf("Fence: %v, %q, differs:\n%s", err, a.got, diff)
	}
	checked, err := c.CheckFenceDevices(ctx, wire.FenceDeviceCheck{All: true})
	if err != nil || len(checked.Runs) != 1 || len(checked.Silent) != 1 || a.got[6] != "rehearse {true false false}" {
		t.Errorf("Rehearse = %+v, %v; %q", checked, err, a.got)
	}
	examined, err := c.Examine(ctx)
	if err != nil || len(examined.Nodes) != 1 || examined.Nodes[0].Facts["a"]["b"] != "c" || a.got[7] != "examine" {
		t.Errorf("Examine = %+v, %v; %q", examined, err, a.got)
	}
	for _, q := range []wire.FenceRequest{{Node: "n"}, {Node: "n", Action: "reboot"}, {Node: "n", Action: wire.FenceStatus, Method: -1},
		{Node: "n", Action: wire.FenceOff, Requester: "someone"}} {
		if _, err := c.Fence(ctx, q); !errors.Is(err, &wire.Refusal{Code: wire.BadRequest}) {
			t.Errorf("Fence(%+v) = %v; want a bad request", q, err)
		}
	}
	for _, code := range []wire.Code{wire.Invalid, wire.Busy, wire.Unsupported, wire.UnknownNode} {
		a.err = &wire.Refusal{Code: code, Message: "No"}
		if err := c.KillNode(ctx, "n"); !errors.Is(err, &wire.Refusal{Code: code}) || wire.SystemError(err) != "No" {
			t.Errorf("a refusal %q arrives as %v", code, err)
		}
	}
}
