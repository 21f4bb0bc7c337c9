package wiring

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// Results holds the audits of the members.
type Results map[cluster.NodeID]cluster.Audit

// Ownership judges the BMC of a method.
func (r Results) Ownership(c *conf.Config, n conf.Node, m Method) Ownership {
	hosts := map[string]cluster.Identity{}
	var bmc cluster.Identity
	for _, id := range slices.Sorted(maps.Keys(r)) {
		hosts[c.NodeName(id)], bmc = r[id].Host, cmp.Or(bmc, r[id].BMCs[m.Wiring])
	}
	return Owner(n.Name, bmc, hosts)
}

// TestKey is the key in cluster.Audit.Tests for the real test of a method. A replaced host is untested again.
func (r Results) TestKey(n conf.Node, m Method) string { return m.Wiring + r[n.ID].Successor }

// FailureKey is that key for a real test whose agent has failed. Such a test says nothing about the wiring, and does
// not stand in the way of a change that may repair the login.
func (r Results) FailureKey(n conf.Node, m Method) string { return r.TestKey(n, m) + "/agent" }

func (r Results) latestTest(c *conf.Config, key string) (test cluster.FenceTest) {
	for _, tester := range c.Nodes {
		if t := r[tester.ID].Tests[key]; t.At > test.At {
			test = t
		}
	}
	return test
}

// agentFailure describes the latest real test of a method if its agent has failed, or returns "".
func (r Results) agentFailure(c *conf.Config, n conf.Node, m Method) string {
	if failed := r.latestTest(c, r.FailureKey(n, m)); failed.At > r.latestTest(c, r.TestKey(n, m)).At {
		return fmt.Sprintf("fence method %s of %s has failed its real test: %s; repeat fence_check --prove after the repair", m.Name, n.Name, failed.Problem)
	}
	return ""
}

// Miswired returns why a method is known not to end its node, or "". Its success would then be false, and it may
// switch another machine off.
func (r Results) Miswired(c *conf.Config, n conf.Node, m Method) string {
	if o := r.Ownership(c, n, m); o.Foreign && m.BMC != nil {
		return fmt.Sprintf("fence device %s of %s %s", m.BMC.Name, n.Name, o.Problem())
	}
	if test := r.latestTest(c, r.TestKey(n, m)); test.Problem != "" {
		return fmt.Sprintf("fence method %s of %s has failed its real test: %s", m.Name, n.Name, test.Problem)
	}
	return ""
}

// Switches reports whether a method is known to reach its own node, so that its success can be believed.
func (r Results) Switches(c *conf.Config, n conf.Node, m Method) bool {
	tested := r.latestTest(c, r.TestKey(n, m)).At != 0
	return r.Miswired(c, n, m) == "" && (tested || r.Ownership(c, n, m).Proven)
}

// Judge reports whether a method is proven to switch its node, or else why it is known not to.
func (r Results) Judge(c *conf.Config, n conf.Node, m Method) (proven bool, defect string) {
	switch defect = r.Miswired(c, n, m); {
	case defect != "":
		return false, defect
	case m.onlyQueries():
		return false, fmt.Sprintf("fence device %s of %s cannot switch the power with its privlvl; use operator or administrator", m.BMC.Name, n.Name)
	case r.latestTest(c, r.TestKey(n, m)).At != 0:
		return true, ""
	case r.Ownership(c, n, m).Proven:
		return !m.untoldPrivilege, ""
	}
	if other := sharedWith(c, n, m); other != "" {
		return false, fmt.Sprintf("fence device %s of %s is also the BMC of %s", m.BMC.Name, n.Name, other)
	}
	return false, ""
}

// Complete adds what is unproven or defective to a protection report.
func (r Results) Complete(c *conf.Config, report *cluster.Protection) {
	for _, n := range c.Nodes {
		own, member := r[n.ID]
		if !member || len(c.Nodes) == 1 {
			continue
		}
		for _, m := range TestedMethods(c, n) {
			kind, unproven := cluster.DefectWiring, &report.FenceUnproven
			if noDevice := m.Watchdog && report.HasDefect(n.Name, cluster.DefectWatchdog); noDevice {
				continue
			}
			if m.Watchdog {
				kind, unproven = cluster.DefectWatchdogTest, &report.WatchdogUnproven
			}
			proven, defect := r.Judge(c, n, m)
			if defect = cmp.Or(defect, r.agentFailure(c, n, m)); defect != "" {
				report.Defects = append(report.Defects, cluster.Defect{Node: n.Name, Kind: kind, Text: defect})
			} else if !proven && !slices.Contains(*unproven, n.Name) {
				*unproven = append(*unproven, n.Name)
			}
		}
		for _, to := range c.Nodes {
			if _, member := r[to.ID]; member && own.Paths[to.Name] != "" {
				report.Defects = append(report.Defects, cluster.Defect{Node: n.Name, Kind: cluster.DefectMigration, Text: own.Paths[to.Name]})
			}
		}
	}
}

// AllTested returns an audit in which every power method has passed its real test. It serves simulated hosts.
func AllTested(c *conf.Config) cluster.Audit {
	all := cluster.Audit{Tests: map[string]cluster.FenceTest{}}
	for _, n := range c.Nodes {
		for _, m := range PowerMethods(c, n) {
			all.Tests[m.Wiring] = cluster.FenceTest{At: 1}
		}
	}
	return all
}
