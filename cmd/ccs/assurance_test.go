package main

import (
	"strings"
	"testing"

	"fangnetz/internal/model/cluster"
)

// wantNo runs a command line that must succeed without printing a text.
func (r *rack) wantNo(line, text string) {
	r.t.Helper()
	if status, stdout, stderr := r.ccs(r.t.Context(), line); status != 0 || strings.Contains(stdout+stderr, text) {
		r.t.Errorf("ccs %s: exit status %d; want 0 and no %q:\n%s%s", line, status, text, stdout, stderr)
	}
}

func TestSetupNamesSharedHostUUIDs(t *testing.T) {
	r := newRack(t, nil)
	r.wantNo(setupPair+" --dry-run", "UUID") // libvirt answers nowhere
	r.uuids = map[string]string{"n1": "u1", "n2": "u2"}
	r.wantNo(setupPair+" --dry-run", "UUID")
	r.uuids = map[string]string{"n1": "u1", "n2": "u1", "n3": "u1"}
	r.want(0, setupPair, "no VM can migrate between n1, n2,", "host_uuid", "Cluster a is running")
	r.uuids["n1"] = "u2"
	r.want(0, "--joinnode n3=b3"+login, "no VM can migrate between n2, n3,", "n3 has joined")
}

func TestSetupAsksToProveRedfish(t *testing.T) {
	r := newRack(t, nil)
	r.guids = map[string]string{"n1": "1", "b1": "1", "n2": "2", "b2": "2"}
	r.wantNo(setupPair+" --dry-run", "fence_check --prove")
	r.want(0, setupPair+" --redfish", "may switch the power of n1, n2;", "fence_check --prove", "Cluster a is running")
}

func TestSetupAsksToProveALoneWatchdog(t *testing.T) {
	r := newRack(t, nil)
	r.report.WatchdogUnproven = []string{"n1", "n2", "n3"}
	r.want(0, setupThreeBare, "Only a watchdog can fence n1, n2, n3,", "fence_check --prove")
	r.report.WatchdogUnproven = nil
	r.wantNo(setupThreeBare, "fence_check --prove")
}

func TestJoinAsksToProveALoneWatchdog(t *testing.T) {
	r := newPair(t)
	r.report.WatchdogUnproven = []string{"n1", "n2", "n3"}
	r.want(0, "--joinnode n3 --no-bmc", "Only a watchdog can fence n3,", "fence_check --prove")
}

func TestActivationEndsWithTheAlarmsOfAddedServices(t *testing.T) {
	r := newPair(t)
	r.report.Risks = []cluster.Risk{
		{Node: "n1", Kind: cluster.RiskPlacement, Services: []string{"vm:a", "vm:b", "vm:db"}, Cause: "its disk is local"},
		{Node: "n2", Kind: cluster.RiskMemory, Services: []string{"vm:web"}, Cause: "an older problem"},
	}
	r.terminal, r.attended = true, true
	status, stdout, stderr := r.ccs(t.Context(), "-i --addvm db --sync --activate")
	_, last, _ := strings.Cut(stderr, "The configuration is active.")
	if status != 0 || stdout != "" || strings.Count(last, "its disk is local") != 1 || strings.Contains(stderr, "an older problem") {
		t.Errorf("exit status %d, output %q; want only the alarm of vm:db after the activation:\n%s", status, stdout, stderr)
	}
	r.services = append(r.services, cluster.Service{Name: "vm:db"})
	r.wantNo("-i --sync --activate", "Waiting")
	r.attended = false
	r.wantNo("-i --addvm a --activate", "Waiting")
}
