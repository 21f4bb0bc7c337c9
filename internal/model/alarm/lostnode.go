package alarm

import (
	"cmp"
	"slices"

	"fangnetz/internal/model/cluster"
)

// lostNode words the lines of a node that has yet to be fenced: what happens when, why, and what to do.
type lostNode struct {
	cluster.Fencing
	name    string
	wait    *cluster.FencingWait // never nil
	blocked []cluster.Service
	frozen  []cluster.Service
	fates
	lines []Line
	// announced counts the lines up to the one that announces the hard stop and restart of all guests, or is 0.
	announced int
}

func (n *lostNode) say(text string) { n.lines = append(n.lines, Sentences(text)...) }

func (n *lostNode) offer(purpose, program string) {
	n.lines = append(n.lines, Line{purpose + ", run:", program + " " + cluster.ShellWord(n.name)})
}

func (l *lister) lostNode(f cluster.Fencing, blocked []cluster.Service) []Line {
	n := &lostNode{Fencing: f, name: l.nodeName(f.Node), wait: cmp.Or(f.Wait, &cluster.FencingWait{}), blocked: blocked, fates: fatesOf(blocked)}
	n.frozen = slices.DeleteFunc(slices.Clone(l.Services), func(s cluster.Service) bool {
		return s.Flags&cluster.Frozen == 0 || s.State != cluster.Recoverable || s.LastOwner != f.Node
	})
	if n.wait.Alive {
		n.cutOff()
	} else {
		n.say(l.whereabouts(f))
		n.restarts()
	}
	if len(n.stranded) > 0 {
		n.say(enumerate(n.stranded) + " cannot restart on another node")
		if why := l.Service(n.stranded[0]).StrandedBy; why != "" {
			n.lines = append(n.lines, sentence("Cause for "+n.stranded[0]+": "+why))
		}
	}
	if len(n.frozen) > 0 {
		n.say(predicate(names(n.frozen), "is", "are") + " frozen, and will not restart")
	}
	if !n.wait.Alive {
		n.say(cmp.Or(n.wait.Why, f.Waiting))
	}
	if cause := f.Cause(); cause != "" && len(f.Tried) > 0 {
		n.lines = append(n.lines, sentence("Fencing has failed with "+cause))
	} else {
		n.say(cause)
	}
	if f.Wait != nil {
		n.remedy()
	}
	return n.lines
}

// cutOff describes a node that is known to be running.
func (n *lostNode) cutOff() {
	fromElsewhere := func(s cluster.Service) bool { return s.LastOwner != n.Node }
	running := slices.Concat(n.blocked, n.frozen)
	named := len(running) > 0 && !n.wait.Ended && !slices.ContainsFunc(n.blocked, fromElsewhere)
	if named {
		n.say(n.name + " is cut off, but still runs " + enumerate(names(running)))
	} else {
		n.say(n.name + " is cut off, but still writes to the witness")
	}
	guests, restart := "these guests are", "restart"
	if len(n.blocked) == 1 {
		guests, restart = "this guest is", "restarts"
	}
	switch {
	case len(running) == 0:
		n.say("Repair the cluster network")
	case n.wait.Ended:
		n.say("Its guests were switched off hard. Repair the cluster network")
	case n.wait.KeptUntil == 0:
		n.say("Repair the cluster network now. Its guests can be switched off hard at any time")
	case named && len(n.timed) == len(running):
		n.say("Repair the cluster network by " + cluster.Clock(n.wait.KeptUntil))
		n.say("Otherwise " + guests + " switched off hard, and " + restart + when(n.wait, n.at))
		n.announced = len(n.lines)
		return
	default:
		n.say("Repair the cluster network by " + cluster.Clock(n.wait.KeptUntil))
		n.say("Otherwise its guests are switched off hard")
	}
	n.restarts()
}

func (n *lostNode) restarts() {
	for _, text := range n.fates.restarts(n.name, n.Fencing) {
		n.say(text)
	}
}

func (n *lostNode) remedy() {
	switch {
	case !n.wait.Alive:
		if n.wait.KeptUntil != 0 {
			n.say(repairBy(n.name, n.wait))
		}
		n.offer("If you have verified that "+n.name+" is off", "fence_ack_manual")
		n.say("If it is still on, that command runs its guests twice")
	case n.NoDevice:
		n.offer("To end the wait, switch "+n.name+" off with its guests. When it is off", "fence_ack_manual")
	case len(n.lines) == n.announced:
		n.offer("To do that now", "fence_node")
	default:
		n.offer("To switch "+n.name+" off hard now", "fence_node")
	}
}

// enumerate is cluster.Abbreviate with "and" before the last name.
func enumerate(names []string) string {
	const whole = 5
	if last := len(names) - 1; last > 0 && last < whole {
		return cluster.Abbreviate(names[:last]) + " and " + names[last]
	}
	return cluster.Abbreviate(names)
}
