package doctor

import (
	"context"
	"fmt"
	"slices"

	"fangnetz/internal/model/cluster"
)

var riskRemedies = map[cluster.RiskKind]string{
	cluster.RiskQuorum:  "cman_tool status",
	cluster.RiskFencing: "fence_check --all -v",
}

var defectRemedies = map[cluster.DefectKind]string{
	cluster.DefectWiring:       "ipmitool lan print # then correct the device with ccs --change, or the cables and run fence_check --prove",
	cluster.DefectFenceDevice:  "fence_check --all -e",
	cluster.DefectWatchdogTest: "wdctl # then use another driver, restart cmand, and run fence_check --prove",
	cluster.DefectWatchdog:     "modprobe softdog; systemctl restart cmand # unless the check watchdog names another cause",
}

// unproven returns the defects and assumptions of a report. The nodes' own checks cover the migration paths.
func unproven(report cluster.Protection) (found []cluster.Finding) {
	for _, d := range report.Defects {
		if d.Kind != cluster.DefectMigration {
			found = append(found, cluster.Finding{Severity: cluster.FoundError, Node: d.Node, Check: "protection", Text: d.Text, Command: defectRemedies[d.Kind]})
		}
	}
	for _, service := range report.Unproven {
		found = append(found, cluster.Finding{Severity: cluster.FoundAdvice, Check: "protection",
			Text: "the failover of " + service + " is unproven, because it has not run on every node", Command: "clusvcadm -r " + cluster.ShellWord(service) + " -m NODE # restarts the service"})
	}
	for _, node := range report.FenceUnproven {
		found = append(found, cluster.Finding{Severity: cluster.FoundAdvice, Node: node, Check: "protection",
			Text: "it is unproven that this node's fence devices switch this node and no other", Command: "fence_check --prove # fences each node; only while no guest runs"})
	}
	return found
}

// driverFact is the subject and the item under which a node reports the driver of its watchdog.
const driverFact = "watchdog driver"

// UnprovenWatchdogs returns advice for each watchdog that has not had its real test.
func UnprovenWatchdogs(report cluster.Protection, all []cluster.Examination) (found []cluster.Finding) {
	for _, e := range all {
		if driver := e.Facts[driverFact][driverFact]; driver != "" && slices.Contains(report.WatchdogUnproven, e.Node) {
			found = append(found, cluster.Finding{Severity: cluster.FoundAdvice, Node: e.Node, Check: "watchdog",
				Text: fmt.Sprintf("it is unproven that the watchdog driver %q resets this node", driver), Command: "fence_check --prove # resets each node; only while no guest runs"})
		}
	}
	return found
}

// Protection returns findings about services that would not survive a node failure, anti-affinity violations
// and lack of memory. `ask` fetches cmand's protection report, which lists such services.
func Protection(ctx context.Context, st cluster.Status, ask func(context.Context) (cluster.Protection, error)) (found []cluster.Finding) {
	if !st.Quorate {
		return nil // the "quorum" check reports the missing quorum
	}
	warn := func(check, node, command, text string) {
		found = append(found, cluster.Finding{Severity: cluster.FoundWarning, Node: node, Check: check, Text: text, Command: command})
	}
	report, err := ask(ctx)
	if err != nil {
		warn("protection", "", "", "cannot compute the protection report: "+err.Error())
	}
	for _, r := range report.Risks {
		warn("protection", r.Node, riskRemedies[r.Kind], r.String())
	}
	found = append(found, unproven(report)...)
	const rebalance = "clusvcadm --rebalance --dry-run"
	for _, v := range st.Violations {
		warn("anti-affinity", st.NodeName(v.Node, ""), rebalance, v.Describe("this node"))
	}
	var largest cluster.MiB
	for _, m := range st.Members {
		if c := m.Capacity; c != nil {
			if largest = max(largest, c.Usable); c.Free() < 0 {
				warn("capacity", m.Name, rebalance, fmt.Sprintf("memory is overcommitted: the VMs have %s and %s is usable", c.Allocated.Memory, c.Usable))
			}
		}
	}
	for _, s := range st.Services {
		if largest > 0 && s.Size.Memory > largest {
			warn("capacity", "", "", fmt.Sprintf("%s fits on no node: it needs %s and the largest online node has %s for VMs", s.Name, s.Size.Memory, largest))
		} else if s.AwaitsCapacity && s.Incident != nil {
			warn("capacity", "", "", s.Incident.Describe(s.Name))
		}
	}
	return found
}
