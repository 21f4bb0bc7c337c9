package rgmanager

import (
	"fmt"

	"fangnetz/internal/model/cluster"
)

// HoldStep is something that has happened to a hold of clusvcadm --hold.
type HoldStep string

// The steps of a hold.
const (
	HoldBegun    HoldStep = "begun"
	HoldExpired  HoldStep = "expired"  // it has reached its time limit, and its command still runs
	HoldExited   HoldStep = "exited"   // the command of an expired hold has ended
	HoldOutlived HoldStep = "outlived" // its command has left a libvirt job, or frozen file systems
	holdLeft     HoldStep = "left"     // the VM has moved or stopped under the command of an expired hold
)

// HoldChanged reports a step of a hold on the VM's owner.
type HoldChanged struct {
	Node    cluster.NodeID
	Service string
	Step    HoldStep
}

func (HoldChanged) kind() string { return "hold" }

func (e HoldChanged) String() string {
	return fmt.Sprintf("hold of %s on %d: %s", e.Service, e.Node, e.Step)
}

func (m *Manager) holdChanged(ev HoldChanged) {
	s := m.Services[ev.Service]
	switch {
	case s == nil || !s.startedOn(ev.Node):
	case ev.Step == HoldBegun, ev.Step == HoldExited && s.Hold == HoldExpired:
		s.Hold = ""
	case ev.Step == HoldExpired, ev.Step == HoldOutlived && s.Busy != "":
		s.Hold = ev.Step
	}
}

// followHold notes that a VM has restarted or changed its owner.
func (s *service) followHold() {
	switch s.Hold {
	case HoldExpired:
		s.Hold = holdLeft
	case HoldOutlived:
		s.Hold = ""
	}
}

// holdProblem describes what an interrupted command has left behind, or returns "".
func (s *service) holdProblem() string {
	switch {
	case s.Hold == HoldOutlived && s.Busy != "":
		return "the command of its hold has ended, but " + s.Busy
	case s.Hold == holdLeft:
		return fmt.Sprintf("it was moved or stopped after its hold had expired, so a backup may be incomplete and an overlay may remain; "+
			"repeat the command, or check the disks and run 'clusvcadm --hold %s -- true'", s.name)
	}
	return ""
}
