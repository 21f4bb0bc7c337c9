package alarm

import (
	"cmp"
	"slices"
	"strings"

	"fangnetz/internal/model/cluster"
)

// fencing adds the alarms of a node that has yet to be fenced. Their text up to the first ": " is the subject of a mail,
// so it has the outcome and its time.
func (l *lister) fencing(f cluster.Fencing) {
	name := l.nodeName(f.Node)
	blocked := slices.DeleteFunc(slices.Clone(l.Services), func(s cluster.Service) bool { return l.awaitedBy(s) != f.Node })
	why := cmp.Or(f.Waiting, f.Cause())
	if f.Wait != nil {
		why = f.Wait.Why + "; " + f.Wait.Remedy
	}
	a := l.addNode(NodeOffline, name, strings.Join(append([]string{l.whereabouts(f)}, outcomes(name, f, blocked)...), "; ")).because(why)
	a.Affects, a.Explained = names(blocked), f.Attempts > 0
	a.lines = l.lostNode(f, blocked)
	a.advised = f.Wait != nil && l.Manager.Maintenance != cluster.InMaintenance || f.Running
	switch {
	case l.Manager.Maintenance == cluster.InMaintenance:
		a.Action = "It will be fenced if it is still missing when maintenance mode ends."
	case isSpared(f) && !f.NoDevice:
		a.Action = "Its services may still be running. " + cluster.FenceAdvice(name) + "."
	case isSpared(f):
		a.Action = "Its services may still be running. To take them over, shut the node down."
	default:
		a.Action = "Its services may still be running. No other node starts them until it is fenced."
	}
	if len(blocked) > 0 || f.Waiting != "" && slices.ContainsFunc(l.Services, outOfService) {
		a.Severity = Critical
	}
	if f.Attempts > 0 {
		l.fencingFails(f, names(blocked))
	}
}

func (l *lister) fencingFails(f cluster.Fencing, blocked []string) {
	name := l.nodeName(f.Node)
	text := name + " cannot be fenced"
	if len(blocked) > 0 {
		text += ", so " + enumerate(blocked) + " cannot fail over"
	}
	a := l.addNode(FencingFailed, name, text+": "+f.Cause())
	if a.Affects = blocked; f.Waiting != "" {
		a.Text += "; " + f.Waiting
	}
	a.advised = f.Running // the node must stay on, and fence_ack_manual is refused
	if f.Wait != nil {    // Action has the remedy
		a.lines = append(Sentences(text+": "+f.Cause()), Sentences(f.Wait.Why)...)
		if at := cmp.Or(f.Wait.FencedAt, f.Wait.Until); at != 0 {
			a.lines = append(a.lines, sentence("The cluster tries again by "+cluster.Clock(at)))
		}
		if f.Wait.KeptUntil != 0 {
			a.lines = append(a.lines, sentence(repairBy(name, f.Wait)))
		}
	}
}

func repairBy(node string, wait *cluster.FencingWait) string {
	return "If " + node + " is only cut off, repair the cluster network by " + cluster.Clock(wait.KeptUntil)
}

// isSpared reports whether the members have decided against a fencing, as for a node that runs outside the cluster.
func isSpared(f cluster.Fencing) bool {
	return f.Waiting == "" && f.By == 0 && f.LastError != "" && len(f.Tried) == 0
}

func (l *lister) whereabouts(f cluster.Fencing) string {
	switch name := l.nodeName(f.Node); {
	case isSpared(f):
		return name + " is not fenced"
	case l.Member(f.Node).Online:
		return name + " awaits fencing"
	case f.Wait != nil && f.Wait.Alive:
		return name + " is cut off"
	default:
		return name + " is unreachable"
	}
}

// fates sorts the services that wait for a fencing by the forecast.
type fates struct {
	timed, untimed, stranded []string
	at                       int64 // when the timed ones restart
}

func fatesOf(blocked []cluster.Service) (f fates) {
	for _, s := range blocked {
		switch {
		case s.Stranded:
			f.stranded = append(f.stranded, s.Name)
		case s.RestartsAt != 0:
			f.timed, f.at = append(f.timed, s.Name), max(f.at, s.RestartsAt)
		default:
			f.untimed = append(f.untimed, s.Name)
		}
	}
	return f
}

// restarts says when the services restart, or else when the node is fenced. It promises nothing for the untimed ones,
// whose forecast may be missing.
func (s fates) restarts(node string, f cluster.Fencing) (texts []string) {
	wait := cmp.Or(f.Wait, &cluster.FencingWait{})
	if len(s.timed) > 0 {
		texts = append(texts, predicate(s.timed, "restarts", "restart")+when(wait, s.at))
	}
	if len(s.untimed) > 0 && isSpared(f) {
		texts = append(texts, predicate(s.untimed, "waits", "wait")+" for it")
	} else if len(s.untimed) > 0 {
		texts = append(texts, predicate(s.untimed, "waits", "wait")+" for its fencing")
	}
	switch {
	case len(s.timed) > 0:
	case wait.FencedAt != 0:
		texts = append(texts, node+" is fenced"+when(wait, wait.FencedAt))
	case wait.Until != 0:
		texts = append(texts, "the cluster tries to fence "+node+" by "+cluster.Clock(wait.Until))
	}
	return texts
}

func when(wait *cluster.FencingWait, at int64) string {
	if wait.AtLatest {
		return " by " + cluster.Clock(at)
	}
	return " at about " + cluster.Clock(at)
}

// outcomes says in one line what becomes of the services that wait for the fencing of a node, or else of the node.
func outcomes(node string, f cluster.Fencing, blocked []cluster.Service) (texts []string) {
	switch wait := cmp.Or(f.Wait, &cluster.FencingWait{}); {
	case !wait.Alive || len(blocked) == 0:
	case wait.Ended:
		texts = append(texts, "its services were stopped hard")
	case wait.KeptUntil != 0:
		texts = append(texts, "without a repair, its services are stopped hard at about "+cluster.Clock(wait.KeptUntil))
	default:
		texts = append(texts, "its services can be stopped hard at any time")
	}
	fates := fatesOf(blocked)
	texts = append(texts, fates.restarts(node, f)...)
	if len(fates.stranded) > 0 {
		texts = append(texts, enumerate(fates.stranded)+" cannot restart on another node")
	}
	return texts
}

// predicate lists services with the form of a verb that suits their number.
func predicate(services []string, singular, plural string) string {
	if len(services) == 1 {
		return services[0] + " " + singular
	}
	return enumerate(services) + " " + plural
}

func names(services []cluster.Service) (all []string) {
	for _, s := range services {
		all = append(all, s.Name)
	}
	return all
}
