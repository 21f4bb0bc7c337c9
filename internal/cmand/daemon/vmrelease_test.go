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
		"cannot define it in libvirt on node1: disk full": func(_ *testing.T, _ *daemontest.Cluster, h *releaseHooks) {
			h.persist = func(cluster.NodeID) error { return errors.New("disk full") }
		},
		"libvirtd did not answer in time": func(_ *testing.T, _ *daemontest.Cluster, h *releaseHooks) {
			h.persist = func(cluster.NodeID) error { time.Sleep(time.Minute); return nil }
		},
		"node3: no agent": func(_ *testing.T, _ *daemontest.Cluster, h *releaseHooks) {
			h.stage = func() []string { return []string{"no agent"} }
		},
		"version": func(t *testing.T, c *daemontest.Cluster, h *releaseHooks) {
			h.persist = func(cluster.NodeID) error {
				_, err := c.Node(3).Update(t.Context(), "", "c", []byte(config(3, 2, vmA+`<vm name="b" autostart="0"/>`)))
				return err
			}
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

// The VM has no definition on its new node, so the release must fail.
func TestVMThatMovesDuringAReleaseStaysManaged(t *testing.T) {
	for _, staged := range []bool{false, true} {
		releaseBubble(t, func(t *testing.T, c *daemontest.Cluster, hooks *releaseHooks) {
			migrate := sync.OnceFunc(func() {
				act(t, c, 1, wire.Action{Verb: cluster.Migrate, Service: "vm:a", Target: 2}, cluster.Success)
			})
			if staged {
				hooks.stage = func() []string { migrate(); return nil }
			} else {
				hooks.persist = func(cluster.NodeID) error { migrate(); return nil }
			}
			if _, err := c.Node(2).Release(t.Context(), "vm:a"); err == nil || !strings.Contains(err.Error(), "moved meanwhile") {
				t.Errorf("Release = %v; want a refusal", err)
			}
			c.Pass(time.Minute)
			if s := c.Service(3, "vm:a"); s.State != cluster.Started || s.Owner != 2 || s.Flags != 0 {
				t.Errorf("the VM is %+v; want it started on node 2", s)
			}
		})
	}
}

// The cmand that got the request dies before or after it has proposed the update.
func TestDeathOfCmandDuringAReleaseLeavesNothingFrozen(t *testing.T) {
	for _, proposed := range []bool{false, true} {
		releaseBubble(t, func(t *testing.T, c *daemontest.Cluster, hooks *releaseHooks) {
			pause := func() { time.Sleep(10 * time.Second) }
			if proposed {
				hooks.stage = func() []string { pause(); return nil }
			} else {
				hooks.persist = func(cluster.NodeID) error { pause(); return nil }
			}
			go c.Node(2).Release(t.Context(), "vm:a")
			c.Pass(5 * time.Second)
			c.Kill(2)
			c.Start(2)
			wantUndisturbed(t, c, !proposed)
		})
	}
}

func TestVMFailsOverIfItsOwnerDiesDuringTheRelease(t *testing.T) {
	releaseBubble(t, func(t *testing.T, c *daemontest.Cluster, hooks *releaseHooks) {
		hooks.persist = func(cluster.NodeID) error {
			c.PowerOff(1)
			time.Sleep(time.Minute)
			return nil
		}
		if _, err := c.Node(2).Release(t.Context(), "vm:a"); err == nil {
			t.Error("the release succeeded without the owner")
		}
		c.Pass(time.Minute)
		if on, _ := c.World.Running("a"); len(on) != 1 || c.Service(2, "vm:a").Flags != 0 {
			t.Errorf("the VM runs on %v: %+v", on, c.Service(2, "vm:a"))
		}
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
		if id == 3 {
			o.Self.Versions = replica.Versions{Oldest: rgmanager.OldestProtocol, Newest: rgmanager.OldestProtocol}
		}
	}, func(t *testing.T, c *daemontest.Cluster) {
		if _, err := c.Node(1).Release(t.Context(), "vm:a"); err != nil {
			t.Errorf("Release = %v; want success", err)
		}
		wantUndisturbed(t, c, false)
	})
}
