package rgmanager

import (
	"fmt"
	"strings"

	"fangnetz/internal/model/cluster"
)

// rebootRisks returns what remains unsafe or uncertain in the reboot of a node, one line each.
func (m *Manager) rebootRisks(id cluster.NodeID) (lines []string) {
	var suspended []string
	for _, s := range m.order {
		if s.Owner == id && s.suspended() && s.migratory() {
			suspended = append(suspended, s.name)
		}
	}
	if len(suspended) > 0 {
		lines = append(lines, "these VMs are suspended, and cannot return to "+m.nodeName(id)+" unless they are resumed: "+strings.Join(suspended, ", "))
	}
	if risk := m.absenceRisk(id); risk != "" {
		lines = append(lines, risk)
	}
	return lines
}

func (s *service) suspended() bool { return s.Impairment.Fault == cluster.FaultSuspended }

// absenceRisk describes the single failure that the cluster would not survive while a node reboots. It returns "" if
// there is none, or if the node may not go at all.
func (m *Manager) absenceRisk(id cluster.NodeID) string {
	rest := m.nodesWhere((*node).mayStay).Without(id)
	if !m.quorateAlone(rest) {
		return ""
	}
	name := m.nodeName(id)
	needsDevice := !m.conf.Tally(rest, rest, m.ExpectedOverride).EnoughWithoutDevice() && m.conf.Device().Votes > 0
	vital := filter(rest, func(other cluster.NodeID) bool { return !m.quorateAlone(rest.Without(other)) })
	var risk string
	switch {
	case len(rest) == 1:
		risk = fmt.Sprintf("if %s fails while %s runs its hooks or is down, all services stay down at least until %[2]s is back", m.names(rest), name)
		if m.conf.WaitsIfStale() {
			risk += fmt.Sprintf(", and until %s is back if it has stored a change meanwhile", m.names(rest))
		}
	case len(vital) == len(rest):
		risk = fmt.Sprintf("if another node fails while %s is down, the cluster loses quorum and powers off all VMs", name)
	case len(vital) > 0:
		risk = fmt.Sprintf("if one of %s fails while %s is down, the cluster loses quorum and powers off all VMs", m.names(vital), name)
	case needsDevice:
		return fmt.Sprintf("quorum depends on the quorum %s while %s is down", m.conf.Device().Kind, name)
	}
	if needsDevice {
		risk += fmt.Sprintf("; quorum also depends on the quorum %s", m.conf.Device().Kind)
	}
	return risk
}
