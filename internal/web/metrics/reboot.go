package metrics

import "fangnetz/internal/model/cluster"

var (
	rebootState = gauge("fangnetz_rolling_reboot", "Whether a rolling reboot is in this state.", "state")
	rebootStep  = gauge("fangnetz_node_reboot_step", "Always 1; present for each node that a rolling reboot has yet to finish.", "node", "step")
)

func rollingReboot(p *cluster.RebootPlan, emit emitFunc) {
	for _, state := range []cluster.PlanState{cluster.PlanRunning, cluster.PlanCancelling, cluster.PlanStopped} {
		emit(rebootState, truth(p != nil && p.State == state), string(state))
	}
	emitted := map[cluster.NodeID]bool{} // a node that returns from a cancelled turn can be queued again
	for _, n := range p.Pending() {
		if !emitted[n.ID] {
			emitted[n.ID] = true
			emit(rebootStep, 1, n.Name, string(n.Step))
		}
	}
}
