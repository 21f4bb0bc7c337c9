package daemon_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/model/alarm"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/daemontest"
)

func TestOldWatchdogProcessIsAnAlarm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := daemontest.New(t, 3)
		defer c.Close()
		c.Adjust = func(id cluster.NodeID, o *daemon.Options) { o.Self.IgnoresKeep = id == 1 }
		c.Write(strings.Replace(config(3, 1, ""), "<rm>", `<rm outage_timeout="180">`, 1), 1, 2, 3)
		c.Start(1, 2, 3)
		c.Pass(time.Hour / 4)
		for id, want := range map[cluster.NodeID]bool{1: true, 2: false} {
			st, err := c.Node(id).Status(t.Context())
			alarms := alarm.List(alarm.Facts{Status: st})
			got := slices.ContainsFunc(alarms, func(a alarm.Alarm) bool {
				return a.Code == alarm.OutageInactive && strings.Contains(a.Text, "clusvcadm --reboot node1")
			})
			if err != nil || got != want {
				t.Errorf("node %d has the alarms %v, %v; want outage_timeout_inactive: %t", id, alarms, err, want)
			}
		}
	})
}
