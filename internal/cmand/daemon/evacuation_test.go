package daemon_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/core/local"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/wait"
	"fangnetz/internal/testing/daemontest"
)

// largeGuests is a hypervisor whose migrations take a given time, and whose guests need 100 s to shut down.
type largeGuests struct {
	daemon.Hypervisor
	transfer time.Duration
}

func (h largeGuests) Migrate(ctx context.Context, svc conf.Service, node string, progress func(cluster.Progress)) (bool, error) {
	if err := wait.Sleep(ctx, h.transfer); err != nil {
		return true, err
	}
	return h.Hypervisor.Migrate(ctx, svc, node, progress)
}

func (h largeGuests) Stop(ctx context.Context, svc conf.Service) error {
	if err := wait.Sleep(ctx, 100*time.Second); err != nil {
		return err
	}
	return h.Hypervisor.Stop(ctx, svc)
}

// A host with two VMs shuts down, and migrates one at a time.
func TestShutdownWaitsForMigrations(t *testing.T) {
	for name, tc := range map[string]struct {
		attribute      string
		transfer, ends time.Duration
		migrated       int
	}{
		"default":         {"", 8 * time.Minute, 17 * time.Minute, 2},
		"explicit":        {`shutdown_timeout="300"`, 4 * time.Minute, 7 * time.Minute, 1},
		"systemd's limit": {"", 20 * time.Minute, 27 * time.Minute, 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := daemontest.New(t, 2)
				defer c.Close()
				c.Adjust = func(_ cluster.NodeID, o *daemon.Options) { o.Hypervisor = largeGuests{o.Hypervisor, tc.transfer} }
				c.World.Define("a", 1)
				c.World.Define("b", 1)
				rm := `<rm shutdown_policy="migrate" max_migrations="1" ` + tc.attribute + `>`
				c.Write(strings.Replace(config(3, 1, `<vm name="a" autostart="0"/><vm name="b" autostart="0"/>`), "<rm>", rm, 1), 1, 2, 3)
				c.Start(1, 2, 3)
				c.Pass(30 * time.Second)
				for _, vm := range []string{"vm:a", "vm:b"} {
					act(t, c, 1, wire.Action{Verb: cluster.Enable, Service: vm, Target: 1}, cluster.Success)
				}
				n := c.Node(1)
				n.Shutdown()
				select {
				case <-n.Ended():
				case <-time.After(tc.ends):
					t.Fatalf("cmand has not ended after %v", tc.ends)
				}
				c.Pass(10 * time.Second)
				migrated := 0
				for _, vm := range []string{"a", "b"} {
					if on, boots := c.World.Running(vm); len(on) == 1 && on[0] != 1 && boots == 1 {
						migrated++
					}
				}
				if !errors.Is(n.Err, local.ErrLeft) || migrated != tc.migrated {
					t.Errorf("Run = %v, and %d VMs have migrated; want ErrLeft and %d", n.Err, migrated, tc.migrated)
				}
			})
		})
	}
}

// A node sets its deadline before the cluster has heard that it leaves. Nothing may renew it while one VM migrates.
func TestShutdownTimeoutCoversTheFirstMigration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := daemontest.New(t, 2)
		defer c.Close()
		c.Adjust = func(_ cluster.NodeID, o *daemon.Options) { o.Hypervisor = largeGuests{o.Hypervisor, 4 * time.Minute} }
		c.World.Define("a", 1)
		c.Write(strings.Replace(config(3, 1, `<vm name="a"/>`), "<rm>", `<rm shutdown_policy="migrate" shutdown_timeout="300">`, 1), 1, 2, 3)
		c.Start(1, 2, 3)
		c.Pass(time.Minute)
		n := c.Node(1)
		n.Shutdown()
		<-n.Ended()
		if on, boots := c.World.Running("a"); !errors.Is(n.Err, local.ErrLeft) || len(on) != 1 || on[0] == 1 || boots != 1 {
			t.Errorf("Run = %v, and the VM runs on %v after %d boots; want ErrLeft and a migration", n.Err, on, boots)
		}
	})
}
