package audit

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

// Judge reports whether a method is proven to switch its node, or else why it is known not to.
func (r Results) Judge(c *conf.Config, n conf.Node, m Method) (proven bool, defect string) {
	var test cluster.FenceTest
	for _, tester := range c.Nodes {
		if t := r[tester.ID].Tests[m.Wiring]; t.At > test.At {
			test = t
		}
	}
	switch o := r.Ownership(c, n, m); {
	case o.Foreign && m.BMC != nil:
		return false, fmt.Sprintf("fence device %s of %s %s", m.BMC.Name, n.Name, o.Problem())
	case test.Problem != "":
		return false, fmt.Sprintf("fence method %s of %s has failed its real test: %s", m.Name, n.Name, test.Problem)
	case o.Proven || test.At != 0:
		return true, ""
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
		for _, m := range PowerMethods(c, n) {
			if proven, defect := r.Judge(c, n, m); defect != "" {
				report.Defects = append(report.Defects, cluster.Defect{Node: n.Name, Kind: cluster.DefectWiring, Text: defect})
			} else if !proven && !slices.Contains(report.FenceUnproven, n.Name) {
				report.FenceUnproven = append(report.FenceUnproven, n.Name)
			}
		}
		for _, to := range c.Nodes {
			if _, member := r[to.ID]; member && own.Paths[to.Name] != "" {
				report.Defects = append(report.Defects, cluster.Defect{Node: n.Name, Kind: cluster.DefectMigration, Text: own.Paths[to.Name]})
			}
		}
	}
}
