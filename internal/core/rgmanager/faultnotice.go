package rgmanager

import (
	"cmp"
	"math"

	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
)

// comingRemedies tells which faults will make the cluster end a guest or fence a node (I38). It is valid until the state
// changes.
type comingRemedies struct {
	m         *Manager
	allowed   map[cluster.NodeID]bool // caches Manager.fencingObstacle, which reads all services
	announced cluster.NodeIDs
}

// of returns the remedy that follows if the fault of a service lasts, or nil if that remedy ends no guest.
func (c *comingRemedies) of(s *service) (_ *cluster.FaultRemedy, fences bool) {
	m := c.m
	w := m.Timers[s.FaultTimer.N]
	timed := w != nil && w.Due != 0
	if !timed && !s.Impairment.Overdue {
		return nil, false
	}
	r, _ := m.possibleRemedy(s)
	if r == noRemedy || !s.endsGuest(r) {
		return nil, false
	}
	f := &cluster.FaultRemedy{Node: s.MayRun[0], Command: s.sparingCommand()}
	switch fences = r == fenceOwner; {
	case fences && m.node(f.Node).PendingEviction != nil:
	case fences && !c.mayFence(f.Node):
		return nil, false
	case timed:
		f.At = m.Shown(w.Due) / 1000
	default:
		f.Overdue = true
	}
	return f, fences
}

func (c *comingRemedies) mayFence(id cluster.NodeID) bool {
	if _, known := c.allowed[id]; !known {
		if c.allowed == nil {
			c.allowed = map[cluster.NodeID]bool{}
		}
		c.allowed[id] = c.m.fencingObstacle(id) == ""
	}
	return c.allowed[id]
}

// show adds the coming remedies to the status of the services. The first fault that expires on a node resets it.
func (c *comingRemedies) show(services []cluster.Service) {
	resetAt := map[cluster.NodeID]int64{}
	for i := range services {
		f, fences := c.of(c.m.Services[services[i].Name])
		if !fences {
			services[i].FaultRestart = f
			continue
		}
		services[i].FaultFencing = f
		if f.At != 0 {
			resetAt[f.Node] = min(f.At, cmp.Or(resetAt[f.Node], f.At))
		}
	}
	for _, s := range services {
		if f := s.FaultFencing; f != nil && f.At != 0 {
			f.At = resetAt[f.Node]
		}
	}
}

// announce writes the log and the history when a fault timer begins that leads to fencing. It names each node once.
func (c *comingRemedies) announce(s *service) {
	m := c.m
	f, fences := c.of(s)
	if !fences || f.At == 0 || c.announced.Has(f.Node) {
		return
	}
	c.announced = c.announced.With(f.Node)
	why := reason.New(whyResetAnnounce, m.nodeName(f.Node), int(math.Round(m.Timers[s.FaultTimer.N].For.Seconds())), s.name, f.Command)
	m.note(0, "warning", "%s", why)
	m.addHistory(cluster.Entry{Service: s.name, What: cluster.EntryAnnounce, From: f.Node, Result: cluster.Warning}, why)
}

// sparingCommand returns the command after which neither fault_timeout nor fault_fencing acts for a service.
func (s *service) sparingCommand() string {
	if s.State == cluster.Failed {
		return "clusvcadm --shutdown " + cluster.ShellWord(s.name)
	}
	return "clusvcadm --freeze " + cluster.ShellWord(s.name)
}
