package alarm

import (
	"cmp"
	"slices"

	"fangnetz/internal/model/cluster"
)

var mirrorActions = map[cluster.MirrorState]string{
	cluster.MirrorSyncing:    "Keep both nodes running until it has finished. If it is paused, run drbdadm resume-sync on both.",
	cluster.MirrorDiskFailed: "Drain the node with the failed disk, and replace the disk. Then repeat ccs --addmirror.",
	cluster.MirrorStandAlone: "Run drbdadm connect on both nodes. If dmesg then reports a split brain, see cluster-storage(5).",
	cluster.MirrorDown:       "Run drbdadm up on that node. On a new disk or host, repeat ccs --addmirror instead.",
}

// mirrors reports the DRBD resources of VMs that lack a second good copy.
func (l *lister) mirrors() {
	away := slices.ContainsFunc(l.Members, func(m cluster.Member) bool { return m.Drained && !m.Online })
	for i := range l.Services {
		s := &l.Services[i]
		for _, m := range s.Mirrors {
			status := "drbdadm status " + cluster.ShellWord(m.Resource)
			if m.SuspendedOn != 0 {
				l.suspendedMirror(s, m, status)
			}
			switch {
			case m.State == cluster.MirrorDiskHung:
				a := l.addService(MirrorDegraded, s.Name, s.Name+" may be unable to write: "+m.Problem)
				a.Action, a.Command = "See dmesg on that node. DRBD continues with the other copy when the kernel reports an I/O error.", status
			case m.Problem != "":
				l.addService(MirrorDegraded, s.Name, s.Name+" is not protected: "+m.Problem).Action = "Correct the configuration of DRBD."
			case m.GoodCopies == 0 && m.SuspendedOn == 0:
				l.staleMirror(s, m, status)
			case m.GoodCopies == 1:
				a := l.addService(MirrorDegraded, s.Name, s.Name+" has only one good copy, on "+l.nodeName(m.Node)+": "+m.Describe())
				a.Action, a.Command = cmp.Or(mirrorActions[m.State], a.Action), status
				if p := s.PendingMove; p != nil && p.Cause == cluster.MoveForShutdown {
					a.Text += "; the shutdown of " + l.nodeName(s.Owner) + " waits for that, so do not switch it off"
				}
				a.plannedIf((away || rolling(l.Status)) && m.State != cluster.MirrorDiskFailed)
			}
		}
	}
}

func (l *lister) suspendedMirror(s *cluster.Service, m cluster.Mirror, status string) {
	fact := s.Name + " cannot use its disk: DRBD resource " + m.Resource + " has suspended I/O on " + l.nodeName(m.SuspendedOn)
	end := "continues when DRBD has reconnected, or when the other node has outdated its copy or is fenced"
	switch {
	case m.Node != m.SuspendedOn || m.Data != cluster.ReplicaCurrent:
		end = "continues only when DRBD has reconnected, because the other node may have newer data"
	case !l.Quorate:
		end = "continues when DRBD has reconnected, or after this node has regained quorum"
	case len(l.Fencing) > 0:
		end = "continues when " + l.nodeName(l.Fencing[0].Node) + " returns or is fenced, or sooner if a witness records that loss"
	}
	a := l.addService(MirrorSuspended, s.Name, fact+"; it "+end)
	a.Command, a.lines = status, []Line{{Text: fact + "."}, {Text: "It " + end + "."}}
}

func (l *lister) staleMirror(s *cluster.Service, m cluster.Mirror, status string) {
	node, action := l.nodeName(m.Node), ""
	text := s.Name + " waits for its newest data: the copy of DRBD resource " + m.Resource + " on " + node
	override := " is lost for good, run '" + cluster.ForcePromotion(m.Resource) + "' on " + node +
		"; that loses all writes which this copy lacks: everything that " + s.Name + " has written on the other node since the copies were last in sync"
	switch {
	case m.Data == cluster.ReplicaUnusable:
		text += " is incomplete, down or without a disk"
	case m.State == cluster.MirrorSyncing: // the other node has yet to report
		text += " is being updated"
	case m.State == cluster.MirrorDiskFailed:
		text += " may be old, and the other node has no disk; if that disk" + override
		action = "Run drbdadm attach " + cluster.ShellWord(m.Resource) + " on the other node when its disk works. The VM then starts by itself."
	case m.Data == cluster.ReplicaOutdated:
		text += " is outdated; if the other node" + override
	default:
		text += " may be old; if the other node" + override
	}
	a := l.addService(MirrorStale, s.Name, text)
	a.Action = cmp.Or(action, a.Action)
	if a.Command = status; s.State == cluster.Disabled {
		a.Severity = Warning
	}
}

// mirrorExplains reports whether each VM of a risk has an alarm about its mirror.
func (l *lister) mirrorExplains(r cluster.Risk) bool {
	unnamed := func(service string) bool {
		return !slices.ContainsFunc(l.all, func(a Alarm) bool { return a.Code == MirrorDegraded && a.Service == service })
	}
	return len(r.Services) > 0 && !slices.ContainsFunc(r.Services, unnamed)
}
