package metrics

import (
	"context"
	"errors"

	"fangnetz/internal/model/cluster"
)

var (
	nodeMemory  = gauge("fangnetz_node_memory_bytes", "Memory of a node: total, usable for VMs, and allocated to VMs.", "node", "type")
	nodeCPUs    = gauge("fangnetz_node_cpus", "CPUs of a node: total, and allocated to VMs.", "node", "type")
	vmMemory    = gauge("fangnetz_vm_memory_bytes", "Memory that a VM needs.", "service")
	violations  = gauge("fangnetz_anti_affinity_violation", "Number of services of an anti-affinity group on a node, if there are several.", "group", "node")
	unprotected = gauge("fangnetz_services_unprotected", "Number of started services that would not survive the failure of some node.")
	atRisk      = gauge("fangnetz_node_failure_risk", "Number of services that would not survive the failure of the node, by cause.", "node", "kind")
)

func capacity(st cluster.Status, emit emitFunc) {
	for _, m := range st.Members {
		if c := m.Capacity; c != nil {
			emit(nodeMemory, c.Host.Memory.Bytes(), m.Name, "total")
			emit(nodeMemory, c.Usable.Bytes(), m.Name, "usable")
			emit(nodeMemory, c.Allocated.Memory.Bytes(), m.Name, "allocated")
			emit(nodeCPUs, float64(c.Host.CPUs), m.Name, "total")
			emit(nodeCPUs, float64(c.Allocated.CPUs), m.Name, "allocated")
		}
	}
	for _, s := range st.Services {
		if s.Size.Memory > 0 {
			emit(vmMemory, s.Size.Memory.Bytes(), s.Name)
		}
	}
	for _, v := range st.Violations {
		emit(violations, float64(len(v.Services)), v.Group, st.NodeName(v.Node, v.Node.String()))
	}
}

// protection exports the alarms and, with quorum, the services that would not survive a node failure.
func (e *exporter) protection(ctx context.Context, emit emitFunc) error {
	facts, err := e.cmand.Facts(ctx)
	alarms(facts, emit)
	report := facts.Report
	switch {
	case err != nil || !facts.Status.Quorate:
		return err
	case report == nil:
		return errors.New(facts.NoReport)
	}
	emit(unprotected, float64(len(report.Unprotected())))
	counts := map[[2]string]int{}
	for _, r := range report.Risks {
		counts[[2]string{r.Node, string(r.Kind)}] += len(r.Services)
	}
	for labels, n := range counts {
		emit(atRisk, float64(n), labels[:]...)
	}
	return nil
}
