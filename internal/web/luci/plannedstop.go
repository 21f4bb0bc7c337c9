package luci

import (
	"fmt"

	"fangnetz/internal/model/cluster"
)

// followStop updates feed.stopping from a new status. Manager.Stopping ends with the quorum, so the feed remembers
// it until the cluster is quorate again or another cmand answers. The caller must hold f.mu.
func (f *feed) followStop(st cluster.Status) {
	if !f.stopping {
		f.stopBegan = f.received
	}
	if st.Quorate || f.exited {
		f.stopping = st.Manager.Stopping
	}
	f.exited = false
}

// Planned reports whether the cluster is stopping or has stopped on request, or this node's cmand has left on request.
func (p picture) Planned() bool { return p.Left || p.stopping }

// stopped reports whether a planned stop has ended this node's cmand.
func (p picture) stopped() bool { return p.Left || p.stopping && p.exited && len(p.stillActive()) == 0 }

// stillActive returns the services that a planned stop of the cluster has yet to stop.
func (p picture) stillActive() (names []string) {
	for _, s := range p.Status.Services {
		if s.Owner != 0 && s.Flags&cluster.Frozen == 0 {
			names = append(names, s.Name)
		}
	}
	return names
}

// plannedStopBanner describes the progress or the result of a planned stop.
func (p picture) plannedStopBanner() banner {
	local, active := p.NodeName(p.Status.Local), p.stillActive()
	b := banner{Text: "Planned stop: ", general: true}
	switch {
	case p.Left && !p.stopping:
		b.Text += fmt.Sprintf("cmand has stopped on %s, so this luci cannot show the cluster. To rejoin, run systemctl start cmand.", local)
		return b
	case p.stopped():
		b.Text += fmt.Sprintf("cmand has stopped on %s. To start the cluster again, run ccs --startall.", local)
	case !p.Status.Quorate:
		b.Text += "too few nodes remain for quorum, so no service can start. Start cmand on the other nodes."
	default:
		b.Text += cluster.StoppingNotice + "."
	}
	for _, e := range p.PowerOffs {
		if e.Ended >= p.stopBegan.UnixMilli() {
			b.Lines = append(b.Lines, e.Service+" was destroyed by a "+e.Reason+".")
		}
	}
	if len(active) > 0 {
		b.Text += " Still active: " + cluster.Abbreviate(active) + "."
	}
	kept := p.Status.RunningUnmanaged()
	for _, s := range p.Status.Services {
		if s.Owner != 0 && s.Flags&cluster.Frozen != 0 {
			kept = append(kept, s.Name)
		}
	}
	if len(kept) > 0 {
		b.Text += " Frozen or unmanaged, and left running: " + cluster.Abbreviate(kept) + "."
	}
	return b
}
