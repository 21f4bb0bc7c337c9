package main

import (
	"context"
	"os"
	"strings"
	"syscall"
	"testing"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/wiretest"
)

func (s *setupCluster) ConfigHistory(context.Context) ([]wire.ConfigEntry, error) { return nil, nil }

// eventfulCluster is a setupCluster in which something happens during the drain.
type eventfulCluster struct {
	*setupCluster
	maintenance bool
	earlier     string // version 1, if it is not active
	duringDrain func(ctx context.Context)
}

func (e *eventfulCluster) Status(ctx context.Context) (cluster.Status, error) {
	st, err := e.setupCluster.Status(ctx)
	if e.maintenance {
		st.Manager.Maintenance = "on"
	}
	return st, err
}

func (e *eventfulCluster) Act(ctx context.Context, a wire.Action) (wire.Answer, error) {
	answer, err := e.setupCluster.Act(ctx, a)
	if a.Verb == cluster.Drain && !a.DryRun && e.duringDrain != nil {
		e.duringDrain(ctx)
	}
	return answer, err
}

func (e *eventfulCluster) ConfigHistory(context.Context) ([]wire.ConfigEntry, error) {
	return []wire.ConfigEntry{{Version: 1}}, nil
}

func (e *eventfulCluster) Config(ctx context.Context, version int) (wire.ConfigText, error) {
	if version == 1 {
		return wire.ConfigText{Text: []byte(e.earlier)}, nil
	}
	return e.setupCluster.Config(ctx, version)
}

func TestRetireNodeFinishesOrLeavesNothingBehind(t *testing.T) {
	for name, tc := range map[string]struct {
		prepare              func(e *eventfulCluster)
		node, steps, message string
	}{
		"interrupt": {func(e *eventfulCluster) {
			e.duringDrain = func(ctx context.Context) { syscall.Kill(os.Getpid(), syscall.SIGINT); <-ctx.Done() }
		}, "n3", "drain,undrain", "Undrained n3.\nccs: cannot remove node n3: the command was interrupted\n"},
		"other update": {func(e *eventfulCluster) {
			e.duringDrain = func(context.Context) { e.text = strings.Replace(e.text, `config_version="1"`, `config_version="7"`, 1) }
		}, "n3", "drain,stop n3,update,stop n3", `config_version="8"`},
		"finished earlier": {func(e *eventfulCluster) {
			e.earlier, e.text = e.text, strings.Replace(e.text, `"n3"`, `"n9"`, 1)
			os.Remove("n3/cluster.conf")
		}, "n3", "", "No change: n3 has already been removed"},
		"cluster of the same name": {func(e *eventfulCluster) {
			e.text = strings.NewReplacer(`"n1"`, `"n7"`, `"n2"`, `"n8"`, `"n3"`, `"n9"`).Replace(e.text)
		}, "n3", "", "does not show it as a former node"},
		"maintenance mode": {func(e *eventfulCluster) { e.maintenance = true }, "n3", "", "--maintenance off"},
		"former node whose name is a short form": {func(e *eventfulCluster) {
			e.earlier, e.text, e.members[2].Name = e.text, strings.Replace(e.text, `"n3"`, `"n3-new"`, 1), "n3-new"
		}, "n3", "stop n3", "Erased the configuration, keys and state on n3."},
	} {
		t.Run(name, func(t *testing.T) {
			s, ccs := newSetupCluster(t)
			e := &eventfulCluster{setupCluster: s}
			tc.prepare(e)
			wiretest.Serve(t, e, true)
			_, out := ccs("--retirenode " + tc.node)
			if steps := strings.Join(s.steps, ","); steps != tc.steps || !strings.Contains(out+s.text, tc.message) {
				t.Errorf("steps %q; want %q and %q:\n%s%s", steps, tc.steps, tc.message, out, s.text)
			}
		})
	}
}
