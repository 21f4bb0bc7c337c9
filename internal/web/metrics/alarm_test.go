package metrics

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/alarm"
	"fangnetz/internal/testing/alarmtest"
)

// TestEveryAlarm has Prometheus evaluate the shipped rules on the metrics of each fault.
func TestEveryAlarm(t *testing.T) {
	rules, err := filepath.Abs("../../../contrib/prometheus/fangnetz.rules.yml")
	if err != nil {
		t.Fatal(err)
	}
	text := fmt.Sprintf("rule_files: [%q]\nevaluation_interval: 4m\ntests:\n", rules)
	alarmtest.Each(t, func(t *testing.T, f alarm.Facts, a alarm.Alarm) {
		alarmtest.Serve(t, f)
		metrics := scrape(t, wire.New(""))
		if !strings.Contains(metrics, fmt.Sprintf(`code=%q`, a.Code)) || !strings.Contains(metrics, fmt.Sprintf("fangnetz_alarms{severity=%q} 1", a.Severity)) {
			t.Errorf("the metrics lack the alarm:\n%s", metrics)
		}
		text += fmt.Sprintf("- name: %s\n  interval: 4m\n  input_series:\n", a.Code)
		for _, m := range sampleLine.FindAllStringSubmatch(metrics, -1) {
			text += fmt.Sprintf("  - {series: '%s{instance=\"n1\",%s}', values: '%s+0x20'}\n", m[1], m[2], m[3])
		}
		want := ""
		if a.Severity != alarm.Notice {
			want = fmt.Sprintf(`{labels: '{alertname=%q}', value: 1}`, ruleOf(a))
		}
		text += fmt.Sprintf("  promql_expr_test: [{expr: 'count by (alertname) (ALERTS{alertstate=\"firing\"})', eval_time: 68m, exp_samples: [%s]}]\n", want)
	})
	path := filepath.Join(t.TempDir(), "test.yml")
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	promtool(t, "test", "rules", path)
}

func TestDashboardInventsNoValue(t *testing.T) {
	for title, expr := range expressions(t) {
		if strings.Contains(expr, "vector(") {
			t.Errorf("%s has a value without data: %s", title, expr)
		}
	}
}
