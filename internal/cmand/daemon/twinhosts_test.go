package daemon_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/host/audit"
	"fangnetz/internal/model/alarm"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/daemontest"
)

// uuidHost is a host whose SSH logins work.
type uuidHost struct {
	daemon.AuditHost
	uuid atomic.Value
}

func (*uuidHost) BootConflicts() cluster.BootConflicts { return nil }

func (*uuidHost) TryRoute(context.Context, audit.Route) error { return nil }
func (h *uuidHost) HostUUID(context.Context) (string, error)  { return h.uuid.Load().(string), nil }

func TestSameHostUUIDRaisesAnAlarm(t *testing.T) {
	for policy, want := range map[string]bool{` shutdown_policy="migrate"`: true, "": false} {
		synctest.Test(t, func(t *testing.T) {
			c, hosts := daemontest.New(t, 2), map[cluster.NodeID]*uuidHost{1: {}, 2: {}}
			defer c.Close()
			c.Adjust = func(id cluster.NodeID, o *daemon.Options) {
				hosts[id].uuid.Store("0-0")
				o.Audit = hosts[id]
			}
			c.World.Define("a", 1)
			c.Write(`<cluster name="c" config_version="1"><fence_daemon monitor_devices="0"/><cman two_node="1" expected_votes="1"/>
				<clusternodes><clusternode name="node1" nodeid="1"/><clusternode name="node2" nodeid="2"/></clusternodes>
				<rm`+policy+`><vm name="a"/></rm></cluster>`, 1, 2)
			c.Start(1, 2)
			raised := func() bool {
				report, err := c.Node(1).Protection(t.Context())
				if err != nil {
					t.Fatal(err)
				}
				for _, a := range alarm.List(alarm.Facts{Status: cluster.Status{Quorate: true}, Report: &report}) {
					if a.Code == alarm.MigrationPath {
						return strings.Contains(a.Text, "host_uuid")
					}
				}
				return false
			}
			if c.Pass(time.Minute); raised() != want {
				t.Errorf("<rm%s>: the alarm is %t; want %t", policy, !want, want)
			}
			hosts[2].uuid.Store("0-2")
			if c.Pass(6 * time.Minute); raised() {
				t.Errorf("<rm%s>: the alarm outlasts the repair", policy)
			}
		})
	}
}
