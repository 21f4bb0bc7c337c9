package daemon_test

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/core/replica"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

type pacemakerHost struct {
	daemon.AuditHost
	disabled atomic.Bool
}

func (h *pacemakerHost) BootConflicts() cluster.BootConflicts {
	if h.disabled.Load() {
		return nil
	}
	return cluster.BootConflicts{"pacemaker"}
}

func TestBootConflictsReachOtherMembers(t *testing.T) {
	withOutlets(t, func(t *testing.T, o *outlets, _ string) {
		restart := func(id cluster.NodeID, host daemon.AuditHost, protocol int) {
			o.Adjust = func(_ cluster.NodeID, options *daemon.Options) {
				options.FenceRunner, options.Audit = o, host
				options.Self.Versions = replica.Versions{Oldest: rgmanager.OldestProtocol, Newest: protocol}
			}
			o.PowerOff(id)
			o.Pass(time.Minute)
			o.Start(id)
		}
		want := func(when, units string) {
			t.Helper()
			o.Pass(15 * time.Second)
			st, err := o.Node(1).Status(t.Context())
			if got := fmt.Sprint(st.Member(2).BootConflicts); err != nil || got != units {
				t.Errorf("%s: boot conflicts of node2 = %s, %v; want %s", when, got, err, units)
			}
		}
		host := &pacemakerHost{AuditHost: o}
		restart(2, host, rgmanager.NewestProtocol)
		want("after the join", "[pacemaker]")
		restart(3, o, rgmanager.OldestProtocol)
		want("with an older member", "[pacemaker]")
		restart(3, o, rgmanager.NewestProtocol)
		want("after its upgrade", "[pacemaker]")
		host.disabled.Store(true)
		want("after the remedy", "[]")
	})
}
