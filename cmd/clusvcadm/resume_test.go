package main

import (
	"context"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
)

// restartingCmand drops the connection of the first action. node2 is drained, and maintenance mode is off.
type restartingCmand struct {
	rebootCmand
	wire.ToolBackend
	actions atomic.Int32
}

func (f *restartingCmand) Status(ctx context.Context) (cluster.Status, error) {
	st, err := f.rebootCmand.Status(ctx)
	st.Members[1].Drained = true
	return st, err
}

func (f *restartingCmand) Act(context.Context, wire.Action) (wire.Answer, error) {
	if f.actions.Add(1) == 1 {
		panic(http.ErrAbortHandler)
	}
	return wire.Answer{}, nil
}

func (f *restartingCmand) Hold(ctx context.Context, _ wire.Hold, _ int) (wire.Answer, error) {
	return f.Act(ctx, wire.Action{})
}

func TestWaitingHoldSurvivesARestart(t *testing.T) {
	serve(t, new(restartingCmand))
	if got := clusvcadm("--hold", "vm:web", "--", "/missing/backup"); got.exit != exitNotFound {
		t.Errorf("got %+v, want an attempt to run the command", got)
	}
}

func TestOnlyAStandingRequestIsRepeated(t *testing.T) {
	for line, repeated := range map[string]bool{
		"--drain node2": true, "--undrain node2": false, "--maintenance off": true, "--maintenance on": false, "-R vm:web": false,
	} {
		fake := new(restartingCmand)
		serve(t, fake)
		got := clusvcadm(strings.Fields(line)...)
		if n := fake.actions.Load(); (n == 2) != repeated || (got.exit == 0) != repeated {
			t.Errorf("%s: %d requests, %+v; want a successful repetition = %v", line, n, got, repeated)
		}
	}
}
