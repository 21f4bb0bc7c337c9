package metrics

import "fangnetz/internal/model/cluster"

var (
	nodeLoad    = gauge("fangnetz_node_cpu_usage_ratio", "Share of the node's CPUs in use during the last minute. Needs <rm balance>.", "node")
	nodeBusy    = gauge("fangnetz_node_busy", "Whether the node has stayed above balance_threshold.", "node")
	vmLoad      = gauge("fangnetz_vm_cpu_usage_cores", "CPUs that the VM used during the last minute. Needs <rm balance>.", "service")
	busyAbove   = gauge("fangnetz_balance_threshold_ratio", "balance_threshold as a share of a node's CPUs.", "mode")
	advisedMove = gauge("fangnetz_balance_advice", "Always 1; the labels give the migration that the mode advise recommends.", "service", "from", "to")
)

func load(b *cluster.Balance, emit emitFunc) {
	if b == nil {
		return
	}
	emit(busyAbove, float64(b.Threshold)/100, b.Mode)
	for _, n := range b.Nodes {
		emit(nodeLoad, float64(n.Percent)/100, n.Node)
		emit(nodeBusy, truth(n.Busy), n.Node)
	}
	for name, cpus := range b.VMs {
		emit(vmLoad, cpus, name)
	}
	if a := b.Advice; a != nil {
		emit(advisedMove, 1, a.Service, a.From, a.To)
	}
}
