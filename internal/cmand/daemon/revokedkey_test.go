package daemon_test

import (
	"slices"
	"testing"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/daemontest"
)

func (k keyring) Revoke() error {
	kept, waits, err := k.Sums()
	k.on(func(n *keys) { n.revoked = []string{kept, waits} })
	return err
}

func (k keyring) Revoked(sum string) (is bool) {
	k.on(func(n *keys) { is = sum != "" && slices.Contains(n.revoked, sum) })
	return is
}

func TestRevokedKeyChangesOnce(t *testing.T) {
	for name, away := range map[string]bool{"at once": false, "when the last node has joined": true} {
		t.Run(name, func(t *testing.T) {
			keyed(t, func(t *testing.T, c *daemontest.Cluster, r *keyrings) {
				reloads := 0
				r.reload = func(id cluster.NodeID) error { reloads++; return r.switchAll(id) }
				if away {
					c.Node(3).Leave()
				}
				c.Pass(time.Minute)
				a, err := c.Node(2).Genkey(t.Context(), wire.Genkey{Revoke: true})
				if err != nil || a.Active == away || (a.Postponed != "") != away {
					t.Fatalf("Genkey = %+v, %v", a, err)
				}
				if away {
					c.Kill(2)
					c.Start(2)
					c.Pass(time.Hour)
					if reloads != 0 || r.waiting(1, 2) != "" {
						t.Fatal("the key is changed without node3")
					}
					c.Start(3)
				}
				c.Pass(time.Hour)
				r.wantNewKey()
				if mode := maintenanceOf(t, c, 1); reloads != 1 || mode != "" {
					t.Errorf("%d reloads, maintenance mode %q; want 1 and none", reloads, mode)
				}
			})
		})
	}
}
