package metrics

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
)

func (f *fake) ConfigHistory(context.Context) ([]wire.ConfigEntry, error) {
	return []wire.ConfigEntry{{Version: 5, Since: 1}, {Version: 7, Since: 1262304000}}, nil
}

// scrape gets the metrics as Prometheus does.
func scrape(t *testing.T, c *wire.Client) string {
	t.Helper()
	server := httptest.NewServer(NewServer(c).Handler)
	defer server.Close()
	answer, err := http.Get(server.URL + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err != nil || answer.StatusCode != 200 {
		t.Fatalf("%s: %v\n%s", answer.Status, err, text)
	}
	return string(text)
}

func TestMetrics(t *testing.T) {
	l := start(t)
	ahead := int64(-1500)
	l.mu.Lock()
	l.status.Members[0].ClockOffset = &ahead
	l.status.Manager.Maintenance = cluster.InMaintenance
	l.mu.Unlock()
	text := scrape(t, l.client)
	label := func(s string) string { return strings.ReplaceAll(name(s), `"`, `\"`) }
	for _, line := range []string{
		"ha_cluster_corosync_quorate 1",
		`ha_cluster_corosync_quorum_votes{type="expected_votes"} 3`,
		`ha_cluster_corosync_member_votes{local="true",node="` + label("node1") + `",node_id="1"} 1`,
		`ha_cluster_pacemaker_nodes{node="` + label("node1") + `",status="online",type="member"} 1`,
		`ha_cluster_pacemaker_nodes{node="` + label("node2") + `",status="unclean",type="member"} 1`,
		`ha_cluster_pacemaker_resources{agent="vm",clone="",group="",managed="true",node="` + label("node1") + `",resource="` + label("vm:web") + `",role="started",status="active"} 1`,
		`ha_cluster_pacemaker_resources{agent="service",clone="",group="",managed="false",node="",resource="service:a",role="stopped",status="active"} 0`,
		"ha_cluster_pacemaker_config_last_change 1.262304e+09",
		`ha_cluster_scrape_success{collector="pacemaker"} 1`,
		`fangnetz_service{node="",service="service:a",state="disabled"} 1`,
		`fangnetz_service_duplicates{service="` + label("vm:db") + `"} 2`,
		`fangnetz_fencing_attempts{node="` + label("node2") + `"} 2`,
		`ha_cluster_corosync_ring_errors 1`,
		`ha_cluster_corosync_rings{address="` + label("192.0.2.1") + `",node_id="1",number="0",ring_id="0"} 1`,
		`ha_cluster_corosync_rings{address="",node_id="1",number="1",ring_id="0"} 0`,
		`ha_cluster_pacemaker_migration_threshold{node="` + label("node1") + `",resource="` + label("vm:web") + `"} +Inf`,
		`ha_cluster_pacemaker_node_attributes{name="standby",node="` + label("node2") + `",value="on"} 1`,
		`fangnetz_operations_total{node="` + label("node2") + `",result="Failure",service="",what="fence"} 2`,
		`fangnetz_operations_seconds_total{node="",result="Success",service="` + label("vm:web") + `",what="migrate"} 9`,
		`fangnetz_service_incident{kind="failed",service="` + label("vm:db") + `"} 1`,
		`fangnetz_vm_no_failover_target{service="` + label("vm:web") + `"} 1`,
		`fangnetz_vm_no_failover_target{service="` + label("vm:db") + `"} 0`,
		`fangnetz_vm_not_ready{node="` + label("node2") + `",service="` + label("vm:web") + `"} 1`,
		`fangnetz_maintenance 1`,
		`fangnetz_decisions_total 8000`,
		`fangnetz_history_lag_seconds 0.25`,
		`fangnetz_node_clock_offset_seconds{node="` + label("node1") + `"} -1.5`,
		`fangnetz_migration_processed_bytes{from="` + label("node1") + `",service="` + label("vm:web") + `",to="` + label("node2") + `"} 5.36870912e+08`,
	} {
		if !strings.Contains("\n"+text, "\n"+line+"\n") {
			t.Errorf("missing: %s", line)
		}
	}
	rules, err := os.ReadFile("../../../contrib/prometheus/fangnetz.rules.yml")
	if err != nil {
		t.Fatal(err)
	}
	used := regexp.MustCompile(`\b(?:ha_cluster|fangnetz)_\w+`).FindAllString(string(rules), -1)
	if len(used) < 10 {
		t.Errorf("the alert rules use %q", used)
	}
	for _, metric := range used {
		if !strings.Contains(text, "\n# TYPE "+metric+" ") {
			t.Errorf("an alert rule uses %s, which is not told", metric)
		}
	}
}

// What is missing or wrong does not cost the rest.
func TestMetricsWithoutCmand(t *testing.T) {
	text := scrape(t, wire.New(filepath.Join(t.TempDir(), "s")))
	for _, line := range []string{`ha_cluster_scrape_success{collector="pacemaker"} 0`, `ha_cluster_scrape_success{collector="corosync"} 0`} {
		if !strings.Contains(text, line) {
			t.Errorf("missing: %s\n%s", line, text)
		}
	}
	l := start(t)
	l.mu.Lock()
	l.status.Members = append(l.status.Members, cluster.Member{Name: "node9", ID: 9}, cluster.Member{Name: "node9", ID: 10})
	l.mu.Unlock()
	if text := scrape(t, l.client); !strings.Contains(text, `node="node9"`) || !strings.Contains(text, "ha_cluster_corosync_quorate 1") {
		t.Errorf("two nodes of one name cost the others:\n%s", text)
	}
}
