package rgmanager

import (
	"math"

	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
)

// comingFences tells which faults will make fault_fencing fence a node. It is valid until the state changes.
type comingFences struct {
	m         *Manager
	allowed   map[cluster.NodeID]bool // caches Manager.fencingObstacle, which reads all services
	announced cluster.NodeIDs
}

// of returns the fencing that follows if the fault of a service lasts, or nil.
func (c *comingFences) of(s *service) *cluster.FaultFencing {
	m := c.m
	w := m.Timers[s.FaultTimer.N]
	if w == nil || w.Due == 0 {
		return nil
	}
	if r, _ := m.possibleRemedy(s); r != fenceOwner {
		return nil
	}
	f := &cluster.FaultFencing{Node: s.MayRun[0], Command: s.sparingCommand()}
	if m.node(f.Node).PendingEviction != nil {
		return f
	}
	if _, known := c.allowed[f.Node]; !known {
		if c.allowed == nil {
			c.allowed = map[cluster.NodeID]bool{}
		}
		c.allowed[f.Node] = m.fencingObstacle(f.Node) == ""
	}
	if !c.allowed[f.Node] {
		return nil
	}
	f.At = m.Shown(w.Due) / 1000
	return f
}

// announce writes the log and the history when a fault timer begins that leads to fencing. It names each node once.
func (c *comingFences) announce(s *service) {
	m, f := c.m, c.of(s)
	if f == nil || f.At == 0 || c.announced.Has(f.Node) {
		return
	}
	c.announced = c.announced.With(f.Node)
	why := reason.New(whyResetAnnounce, m.nodeName(f.Node), int(math.Round(m.Timers[s.FaultTimer.N].For.Seconds())), s.name, f.Command)
	m.note(0, "warning", "%s", why)
	m.addHistory(cluster.Entry{Service: s.name, What: cluster.EntryAnnounce, From: f.Node, Result: cluster.Warning}, why)
}

// sparingCommand returns the command after which fault_fencing does not act for a service.
func (s *service) sparingCommand() string {
	if s.State == cluster.Failed {
		return "clusvcadm -d " + cluster.ShellWord(s.name)
	}
	return "clusvcadm -Z " + cluster.ShellWord(s.name)
}
