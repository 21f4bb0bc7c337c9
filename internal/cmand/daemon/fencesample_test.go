package daemon_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/daemontest"
)

// Six nodes have a BMC each, and the first three also share a PDU.
func TestSampleOfFenceDevices(t *testing.T) {
	const size = 6
	a := &agents{under: map[string]int{}, results: map[string]string{"pdu": "on"}}
	nodes, devices := "", `<fencedevice name="pdu" agent="fence_x"/>`
	for id := 1; id <= size; id++ {
		pdu := ""
		if id <= 3 {
			pdu = fmt.Sprintf(`<method name="b"><device name="pdu" plug="%d"/></method>`, id)
		}
		nodes += fmt.Sprintf(`<clusternode name="node%d" nodeid="%[1]d"><fence><method name="a"><device name="bmc%[1]d"/></method>%s</fence></clusternode>`, id, pdu)
		devices += fmt.Sprintf(`<fencedevice name="bmc%d" agent="fence_x"/>`, id)
		a.results[fmt.Sprint("bmc", id)] = "on"
	}
	text := `<cluster name="c" config_version="2"><fence_daemon monitor_devices="0"/><clusternodes>` + nodes +
		`</clusternodes><fencedevices>` + devices + `</fencedevices><rm><vm name="a"/></rm></cluster>`
	bubbleWith(t, size, 4, func(_ cluster.NodeID, o *daemon.Options) { o.FenceRunner = runner{a} }, func(t *testing.T, c *daemontest.Cluster) {
		if answer, err := c.Node(1).Update(t.Context(), "", "f", []byte(text)); err != nil || answer.Problem != "" || answer.Faults != nil {
			t.Fatalf("%+v, %v", answer, err)
		}
		c.Pass(time.Second)
		answer, err := c.Node(2).CheckFenceDevices(t.Context(), wire.FenceDeviceCheck{All: true, Sample: true})
		var pairs []string
		for _, r := range answer.Runs {
			if r.Name != "pdu" && r.OK() {
				pairs = append(pairs, r.From[4:]+">"+r.Node[4:])
			}
		}
		const want = "1>5 1>6 2>1 2>6 3>1 3>2 4>2 4>3 5>3 5>4 6>4 6>5"
		if got := strings.Join(pairs, " "); err != nil || got != want || len(answer.Runs) != 18 || answer.Silent != nil || a.twice {
			t.Errorf("%v; a device was asked twice at once: %v\n%s\nwant the queries %s", err, a.twice, seen(answer), want)
		}

		a.results["pdu"] = "hang"
		began := time.Now()
		answer, err = c.Node(2).CheckFenceDevices(t.Context(), wire.FenceDeviceCheck{All: true, Sample: true})
		got, took := seen(answer), time.Since(began)
		partial := strings.Contains(got, "1.0 status error") && strings.Contains(got, "were not queried") && strings.Contains(got, "node5 from node6 0.0 status on")
		if err != nil || took >= 3*time.Minute || !partial {
			t.Errorf("with a hung PDU: %v after %v\n%s", err, took, got)
		}
		c.Pass(2 * time.Hour)
	})
}
