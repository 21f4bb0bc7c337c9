package daemon_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/core/replica"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/testing/daemontest"
)

type persistFunc func() (running bool, err error)

func (f persistFunc) MakePersistent(context.Context, conf.Service) (bool, error) { return f() }

// releaseHooks lets a test act in the middle of a release.
type releaseHooks struct {
	persist func(on cluster.NodeID) error
	stage   func() []string // runs when node 3 checks an update, and returns its objections
}

func releaseBubble(t *testing.T, test func(*testing.T, *daemontest.Cluster, *releaseHooks)) {
	hooks := &releaseHooks{func(cluster.NodeID) error { return nil }, func() []string { return nil }}
	bubbleWith(t, 3, 2, func(id cluster.NodeID, o *daemon.Options) {
		o.Persister = persistFunc(func() (bool, error) { return true, hooks.persist(id) })
		if id == 3 {
			o.Objections = func(context.Context, *conf.Document) []string { return hooks.stage() }
		}
	}, func(t *testing.T, c *daemontest.Cluster) { test(t, c, hooks) })
}

// wantUndisturbed requires that vm:a has run on node 1 since its first start, and that it is not frozen.
func wantUndisturbed(t *testing.T, c *daemontest.Cluster, managed bool) {
	t.Helper()
	c.Pass(40 * time.Second)
	if on, starts := c.World.Running("a"); len(on) != 1 || on[0] != 1 || starts != 1 {
		t.Errorf("the VM runs on %v after %d starts; want node 1 and one start", on, starts)
	}
	st, err := c.Node(2).Status(t.Context())
	if s := st.Service("vm:a"); err != nil || (s.State == cluster.Started) != managed || s.Flags != 0 {
		t.Errorf("the VM is %v with flags %v; want it managed: %v, and no flag", s.State, s.Flags.Names(), managed)
	}
}

func TestReleaseKeepsTheGuestRunning(t *testing.T) {
	for _, via := range []cluster.NodeID{1, 2} {
		releaseBubble(t, func(t *testing.T, c *daemontest.Cluster, hooks *releaseHooks) {
			ctx, disconnect := context.WithCancel(t.Context())
			defer disconnect()
			var persisted cluster.NodeID
			hooks.persist = func(on cluster.NodeID) error {
				persisted = on
				disconnect()
				return nil
			}
			if got, err := c.Node(via).Release(ctx, "vm:a"); err != nil || got.Node != "node1" || persisted != 1 {
				t.Errorf("Release via node %d = %+v, %v, persisted on %d; want node 1", via, got, err, persisted)
			}
			wantUndisturbed(t, c, false)
			push(t, c, 3, 3, vmA)
			wantUndisturbed(t, c, true)
		})
	}
}

func TestFailedReleaseLeavesTheVMProtected(t *testing.T) {
	for want, arrange := range map[string]func(*testing.T, *daemontest.Cluster, *releaseHooks){
		"node3: no agent": func(_ *testing.T, _ *daemontest.Cluster, h *releaseHooks) {
			h.stage = func() []string { return []string{"no agent"} }
		},
		"vm:b depends on vm:a": func(t *testing.T, c *daemontest.Cluster, _ *releaseHooks) {
			push(t, c, 2, 2, vmA+`<vm name="b" autostart="0" depend="vm:a"/>`)
		},
	} {
		t.Run(want, func(t *testing.T) {
			releaseBubble(t, func(t *testing.T, c *daemontest.Cluster, hooks *releaseHooks) {
				arrange(t, c, hooks)
				if _, err := c.Node(2).Release(t.Context(), "vm:a"); err == nil || !strings.Contains(err.Error(), want) {
					t.Errorf("Release = %v; want %q", err, want)
				}
				wantUndisturbed(t, c, true)
			})
		})
	}
}

func TestUnfreezeDuringAReleaseDoesNotStopTheGuest(t *testing.T) {
	releaseBubble(t, func(t *testing.T, c *daemontest.Cluster, hooks *releaseHooks) {
		act(t, c, 1, wire.Action{Verb: cluster.Freeze, Service: "vm:a"}, cluster.Success)
		hooks.stage = func() []string {
			time.Sleep(time.Second)
			act(t, c, 1, wire.Action{Verb: cluster.Unfreeze, Service: "vm:a"}, cluster.Success)
			return nil
		}
		if _, err := c.Node(2).Release(t.Context(), "vm:a"); err != nil {
			t.Error(err)
		}
		wantUndisturbed(t, c, false)
	})
}

// A removal stops no guest, wherever in a move or a restart it arrives.
func TestRemovalDuringAnOperation(t *testing.T) {
	for _, verb := range []cluster.Verb{cluster.Migrate, cluster.Relocate, cluster.Restart} {
		for gap := time.Duration(0); gap < 3*time.Second; gap = 3*gap + time.Millisecond {
			releaseBubble(t, func(t *testing.T, c *daemontest.Cluster, _ *releaseHooks) {
				action := wire.Action{Verb: verb, Service: "vm:a"}
				if verb != cluster.Restart {
					action.Target = 2
				}
				go c.Node(1).Act(t.Context(), action)
				time.Sleep(gap)
				push(t, c, 3, 2, "")
				c.Pass(5 * time.Minute)
				st, _ := c.Node(2).Status(t.Context())
				if on, _ := c.World.Running("a"); len(on) != 1 || len(st.Services) != 0 {
					t.Errorf("%v after %v: the guest runs on %v, and the services are %v; want one unmanaged guest", verb, gap, on, st.Services)
				}
			})
		}
	}
}

func TestGuestThatCannotBeDefinedKeepsRunning(t *testing.T) {
	for _, persist := range []func(cluster.NodeID) error{
		func(cluster.NodeID) error { return errors.New("disk full") },
		func(cluster.NodeID) error { time.Sleep(time.Minute); return nil },
	} {
		releaseBubble(t, func(t *testing.T, c *daemontest.Cluster, hooks *releaseHooks) {
			hooks.persist = persist
			push(t, c, 2, 2, "")
			wantUndisturbed(t, c, false)
			c.Pass(time.Minute)
		})
	}
}

func TestDeathOfCmandDuringAReleaseLeavesNothingFrozen(t *testing.T) {
	releaseBubble(t, func(t *testing.T, c *daemontest.Cluster, hooks *releaseHooks) {
		hooks.stage = func() []string { time.Sleep(10 * time.Second); return nil }
		go c.Node(2).Release(t.Context(), "vm:a")
		c.Pass(5 * time.Second)
		c.Kill(2)
		c.Start(2)
		wantUndisturbed(t, c, false)
	})
}

// The guard refuses a second copy until the node that ran the guest has been fenced. Its libvirt lists no guests meanwhile.
func TestGuardProtectsARemovedVM(t *testing.T) {
	releaseBubble(t, func(t *testing.T, c *daemontest.Cluster, _ *releaseHooks) {
		ask := func(on cluster.NodeID, refusal string) {
			t.Helper()
			a, err := c.Node(on).ManualStart(t.Context(), wire.ManualStart{Service: "vm:a", Released: true})
			if err != nil || (a.Result == cluster.Success) != (refusal == "") || !strings.Contains(a.Problem, refusal) {
				t.Errorf("a start on node %d: %+v, %v; want the refusal %q", on, a, err, refusal)
			}
		}
		push(t, c, 2, 2, "")
		ask(2, "still runs on node1")
		ask(1, "")
		c.PowerOff(1)
		c.Pass(10 * time.Minute)
		ask(2, "")
	})
}

func TestSimultaneousReleases(t *testing.T) {
	releaseBubble(t, func(t *testing.T, c *daemontest.Cluster, _ *releaseHooks) {
		push(t, c, 2, 2, vmA+`<vm name="off" autostart="0"/>`)
		c.Pass(10 * time.Second)
		var wg sync.WaitGroup
		for service, node := range map[string]string{"vm:a": "node1", "vm:off": ""} {
			wg.Go(func() {
				if got, err := c.Node(2).Release(t.Context(), service); err != nil || got.Node != node {
					t.Errorf("Release(%s) = %+v, %v; want node %q", service, got, err, node)
				}
			})
		}
		wg.Wait()
		wantUndisturbed(t, c, false)
	})
}

func TestRefusedReleaseChangesNothing(t *testing.T) {
	refused := func(t *testing.T, c *daemontest.Cluster, service string, code wire.Code) {
		t.Helper()
		if _, err := c.Node(1).Release(t.Context(), service); !errors.Is(err, &wire.Refusal{Code: code}) {
			t.Errorf("Release(%q) = %v; want %s", service, err, code)
		}
	}
	releaseBubble(t, func(t *testing.T, c *daemontest.Cluster, _ *releaseHooks) {
		for _, service := range []string{"", "a", "vm:", "vm:none", "service:a"} {
			refused(t, c, service, wire.Invalid)
		}
		wantUndisturbed(t, c, true)
		c.PowerOff(2)
		loseNode(c, 3)
		refused(t, c, "vm:a", wire.NoQuorum)
	})
}

func TestReleaseDuringARollingUpgrade(t *testing.T) {
	bubbleWith(t, 3, 2, func(id cluster.NodeID, o *daemon.Options) {
		o.Persister = persistFunc(func() (bool, error) { return true, nil })
		o.Validate = func(_ context.Context, next, active *conf.Document, _ *cluster.Status, forecast []cluster.Impact, _ bool) (_, effects conf.Faults) {
			return nil, next.Beside(active, conf.Consequences(conf.Diff(active, next), forecast))
		}
		if id == 3 {
			o.Self.Versions = replica.Versions{Oldest: rgmanager.OldestProtocol, Newest: rgmanager.OldestProtocol}
		}
	}, func(t *testing.T, c *daemontest.Cluster) {
		got, err := c.Node(1).Update(t.Context(), "", "c", []byte(config(3, 2, "")))
		if err != nil || !strings.Contains(strings.Join(got.Faults, ""), "while a member runs release 0.12") {
			t.Errorf("a plain removal: %+v, %v; want a refusal", got, err)
		}
		if _, err := c.Node(1).Release(t.Context(), "vm:a"); err != nil {
			t.Errorf("Release = %v; want success", err)
		}
		wantUndisturbed(t, c, false)
	})
}
