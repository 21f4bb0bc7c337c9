package doctor

import (
	"fmt"
	"slices"

	"fangnetz/internal/model/cluster"
)

// unproven returns the assumptions of a report.
func unproven(report cluster.Protection) (found []cluster.Finding) {
	for _, service := range report.Unproven {
		found = append(found, cluster.Finding{Severity: cluster.FoundAdvice, Check: "protection",
			Text: "the failover of " + service + " is unproven, because it has not run on every node", Command: "clusvcadm -r " + cluster.ShellWord(service) + " -m NODE # restarts the service"})
	}
	for _, node := range report.FenceUnproven {
		found = append(found, cluster.Finding{Severity: cluster.FoundAdvice, Node: node, Check: "protection",
			Text: "the node's fence devices are unproven; no test has shown that they switch the right machine", Command: "fence_check --prove # fences each node; only while all services are disabled"})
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
				Text: fmt.Sprintf("it is unproven that the watchdog driver %q resets the node", driver), Command: "fence_check --prove # resets each node; only while all services are disabled"})
		}
	}
	return found
}
