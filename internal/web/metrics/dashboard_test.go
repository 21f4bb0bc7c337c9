package metrics

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"fangnetz/internal/model/cluster"
)

func (f *fake) Counters(context.Context) (cluster.Counters, error) {
	return cluster.Counters{Since: 1262304000, Decisions: 8000, DecisionTime: 1.5, HistoryLag: 250, Done: []cluster.Count{
		{What: "fence", Node: 2, Result: cluster.Failure, Number: 2, Seconds: 6}, {What: "migrate", Service: name("vm:web"), Number: 3, Seconds: 9}}}, nil
}

// promtool runs Prometheus' own checker on a file.
func promtool(t *testing.T, args ...string) {
	t.Helper()
	path, err := exec.LookPath("promtool")
	if err != nil {
		t.Skip("promtool is missing: make deps")
	}
	if out, err := exec.Command(path, args...).CombinedOutput(); err != nil {
		t.Errorf("promtool %s: %v\n%s", strings.Join(args, " "), err, out)
	}
}

func TestAlertRules(t *testing.T) {
	promtool(t, "check", "rules", "../../../contrib/prometheus/fangnetz.rules.yml")
	promtool(t, "test", "rules", "../../../contrib/prometheus/fangnetz_test.yml")
	rules, tests := readFile(t, "../../../contrib/prometheus/fangnetz.rules.yml"), readFile(t, "../../../contrib/prometheus/fangnetz_test.yml")
	for _, alert := range found(rules, `(?m)alert: (\w+)$`) {
		if general := strings.Contains(rules, `{rule="`+alert); !general && !strings.Contains(tests, "alertname: "+alert) { // see TestEveryAlarm
			t.Errorf("%s is not tested", alert)
		}
	}
	emitted := fullScrape(t)
	for _, metric := range found(rules, `\b((?:fangnetz|ha_cluster)_\w+)`) {
		if !strings.Contains(emitted, "\n# TYPE "+metric+" ") {
			t.Errorf("luci does not tell %s", metric)
		}
	}
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// expressions are the queries of the dashboard, by the titles of their panels.
func expressions(t *testing.T) map[string]string {
	t.Helper()
	text, err := os.ReadFile("../../../contrib/grafana/fangnetz.json")
	if err != nil {
		t.Fatal(err)
	}
	var dashboard struct {
		Panels []struct {
			Title, Type string
			Targets     []struct{ Expr, RefID string }
		}
	}
	if err := json.Unmarshal(text, &dashboard); err != nil {
		t.Fatal(err)
	}
	all := map[string]string{}
	for _, p := range dashboard.Panels {
		if p.Type != "row" && len(p.Targets) == 0 {
			t.Errorf("panel %q has no query", p.Title)
		}
		for _, q := range p.Targets {
			all[p.Title+" "+q.RefID] = q.Expr
		}
	}
	return all
}

var sampleLine = regexp.MustCompile(`(?m)^(\w+)(?:\{(.*)\})? (-?[0-9.]\S*)$`)

// fullScrape is what luci tells of a cluster that has something of everything.
func fullScrape(t *testing.T) string {
	l := start(t)
	ahead := int64(-1500)
	l.mu.Lock()
	l.status.Members[0].ClockOffset = &ahead
	l.status.Services[0].Restarts = 2
	l.status.Balance = &cluster.Balance{Mode: "advise", Threshold: 85, Nodes: []cluster.NodeLoad{{Node: "a", Percent: 97, Busy: true}},
		VMs: map[string]float64{"vm:web": 1.5}, Advice: &cluster.AdvisedMove{Service: "vm:web", From: "a", To: "b"}}
	l.mu.Unlock()
	return scrape(t, l.client)
}

// Every query of the dashboard finds something in what luci tells, by Prometheus' own
// reckoning.
func TestDashboard(t *testing.T) {
	text := fullScrape(t)

	type series struct {
		Series string `json:"series"`
		Values string `json:"values"`
	}
	type sample struct {
		Labels string  `json:"labels"`
		Value  float64 `json:"value"`
	}
	type query struct {
		Expr string   `json:"expr"`
		At   string   `json:"eval_time"`
		Want []sample `json:"exp_samples"`
	}
	var emitted []series
	for _, m := range sampleLine.FindAllStringSubmatch(text, -1) {
		grows := 0
		if strings.Contains(text, "# TYPE "+m[1]+" counter") {
			grows = 1
		}
		labels := strings.TrimPrefix(m[2]+`,instance="node1:9664"`, ",")
		emitted = append(emitted, series{fmt.Sprintf("%s{%s}", m[1], labels), fmt.Sprintf("%s+%dx100", m[3], grows)})
	}
	var asked []query
	for _, expr := range expressions(t) {
		expr = strings.NewReplacer("$instance", "node1:9664", "$__rate_interval", "5m", ` or 0 * count(fangnetz_config_version{instance="$instance"})`, "").Replace(expr)
		asked = append(asked, query{"count(" + expr + ") > bool 0", "90m", []sample{{"{}", 1}}})
	}
	if len(emitted) < 50 || len(asked) < 20 {
		t.Fatalf("%d series, %d queries", len(emitted), len(asked))
	}
	file, err := json.Marshal(map[string]any{"tests": []any{map[string]any{"interval": "1m", "input_series": emitted, "promql_expr_test": asked}}})
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "test.yml") // JSON is YAML
	if err := os.WriteFile(path, file, 0o644); err != nil {
		t.Fatal(err)
	}
	promtool(t, "test", "rules", path)
}
