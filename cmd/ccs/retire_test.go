package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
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
		}, "n3", "", "n3 has already been removed"},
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

func TestRetireNodeRevokesItsLogin(t *testing.T) {
	const (
		byHost = "ssh-ed25519 AAAA/3+a fangnetz@host-n3\n"
		byNode = "from=\"192.0.2.3\" ssh-ed25519 AAAA3b fangnetz@N3.example.com\n"
		// n2 is a clone of n3, and has the same key.
		others = "ssh-ed25519 AAAA2 fangnetz@n3\nssh-ed25519 AAAA30 fangnetz@n30\nssh-ed25519 AAAA3c root@n3\nssh-ed25519 AAAA9 fangnetz@desk\nssh-ed25519 AAAA8 fangnetz@n9\n"
		all    = byHost + others + byNode
	)
	for name, tc := range map[string]struct {
		prepare               func(e *eventfulCluster)
		node, n1, n2, message string
	}{
		"member": {func(*eventfulCluster) {}, "n3", others, others, "Removed the former SSH key of n3 on n2."},
		"dead":   {func(e *eventfulCluster) { e.members[2].Online = false; os.Remove("n3/up") }, "n3", byHost + others, byHost + others, "Removed the former SSH key"},
		"repeated": {func(e *eventfulCluster) {
			e.earlier, e.text = e.text, strings.Replace(e.text, `<clusternode name="n3"`, `<clusternode name="n9"`, 1)
			os.Remove("n3/cluster.conf")
		}, "n3", others, others, "n3 may still log in to n9"},
		"refused":      {func(e *eventfulCluster) { e.fails = "update" }, "n3", all, all, "disk full"},
		"never a node": {func(*eventfulCluster) {}, "desk", all, all, "not in cluster.conf"},
	} {
		t.Run(name, func(t *testing.T) {
			s, ccs := newSetupCluster(t)
			e := &eventfulCluster{setupCluster: s}
			for file, text := range map[string]string{"n1/.ssh/authorized_keys": all, "n2/.ssh/authorized_keys": all, "n2/.ssh/id_ed25519.pub": "ssh-ed25519 AAAA2 root@n3\n"} {
				if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, []byte(text), 0o600)); err != nil {
					t.Fatal(err)
				}
			}
			tc.prepare(e)
			wiretest.Serve(t, e, true)
			_, out := ccs("--retirenode " + tc.node)
			if n1, n2 := content("n1/.ssh/authorized_keys"), content("n2/.ssh/authorized_keys"); n1 != tc.n1 || n2 != tc.n2 || !strings.Contains(out, tc.message) {
				t.Errorf("n1 admits\n%sn2 admits\n%swant\n%sand %q in\n%s", n1, n2, tc.n1, tc.message, out)
			}
		})
	}
}
