package metrics

import (
	"context"
	"strings"
	"testing"

	"fangnetz/internal/model/cluster"
)

func (f *fake) Disks(context.Context, string) ([]cluster.VMDisk, error) { return nil, nil }
func (f *fake) Outline(context.Context) (string, error)                 { return "", nil }
func (f *fake) Protection(context.Context) (cluster.Protection, error) {
	return cluster.Protection{Risks: []cluster.Risk{
		{Node: "n", Kind: cluster.RiskMemory, Services: []string{"vm:a"}},
		{Node: "n", Kind: cluster.RiskMemory, Services: []string{"vm:b"}},
		{Node: "n", Kind: cluster.RiskFencing, Services: []string{"vm:a"}}}}, nil
}

func TestCapacityMetrics(t *testing.T) {
	l := start(t)
	l.mu.Lock()
	l.status.Members[0].Name, l.status.Members[0].Capacity = "n", &cluster.Capacity{Usable: 1}
	l.status.Violations = []cluster.Violation{{Group: "dns", Node: 1, Services: []string{"vm:a", "vm:b"}}}
	l.mu.Unlock()
	text := scrape(t, l.client)
	for _, line := range []string{
		`fangnetz_services_unprotected 2`,
		`fangnetz_node_failure_risk{kind="memory",node="n"} 2`,
		`fangnetz_node_memory_bytes{node="n",type="usable"} 1.048576e+06`,
		`fangnetz_anti_affinity_violation{group="dns",node="n"} 2`,
	} {
		if !strings.Contains(text, "\n"+line+"\n") {
			t.Errorf("missing: %s", line)
		}
	}
}

func TestLoadMetrics(t *testing.T) {
	text := fullScrape(t)
	for _, line := range []string{
		`fangnetz_node_cpu_usage_ratio{node="a"} 0.97`,
		`fangnetz_node_busy{node="a"} 1`,
		`fangnetz_vm_cpu_usage_cores{service="vm:web"} 1.5`,
		`fangnetz_balance_advice{from="a",service="vm:web",to="b"} 1`,
	} {
		if !strings.Contains(text, "\n"+line+"\n") {
			t.Errorf("missing: %s", line)
		}
	}
}

func (f *fake) WhatIf(context.Context, []string) (cluster.Forecast, error) {
	return cluster.Forecast{}, nil
}

func TestMirrorMetrics(t *testing.T) {
	l := start(t)
	l.mu.Lock()
	l.status.Services = []cluster.Service{{Name: "vm:a", Mirrors: []cluster.Mirror{
		{Resource: "root", State: cluster.MirrorInSync, GoodCopies: 2},
		{Resource: "data", State: cluster.MirrorSyncing, GoodCopies: 1, Percent: 40}}}}
	l.mu.Unlock()
	text := scrape(t, l.client)
	for line, want := range map[string]bool{
		`good_copies{resource="root",service="vm:a"} 2`:  true,
		`good_copies{resource="data",service="vm:a"} 1`:  true,
		`sync_ratio{resource="data",service="vm:a"} 0.4`: true,
		`sync_ratio{resource="root"`:                     false,
	} {
		if strings.Contains(text, "\nfangnetz_vm_mirror_"+line) != want {
			t.Errorf("%s: want present = %t", line, want)
		}
	}
}
