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
	switch {
	case l.Manager.Maintenance == cluster.InMaintenance:
		a.Action = "It will be fenced if it is still missing when maintenance mode ends."
	case isSpared(f) && !f.NoDevice:
		a.Action = "Its services may still be running. " + cluster.FenceAdvice(name) + "."
	case isSpared(f):
		a.Action = "Its services may still be running. To take them over, shut the node down."
	default:
		a.Action = "Its services may still be running. They restart by themselves once it is fenced."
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
		text += ", so " + cluster.Abbreviate(blocked) + " cannot fail over"
	}
	a := l.addNode(FencingFailed, name, text+": "+f.Cause())
	if a.Affects = blocked; f.Waiting != "" {
		a.Text += "; " + f.Waiting
	}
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

// outcomes says what becomes of the services that wait for the fencing of a node, or else of the node.
func outcomes(node string, f cluster.Fencing, blocked []cluster.Service) (texts []string) {
	var timed, untimed, stranded []string
	var at int64
	for _, s := range blocked {
		switch {
		case s.Stranded:
			stranded = append(stranded, s.Name)
		case s.RestartsAt != 0:
			timed, at = append(timed, s.Name), max(at, s.RestartsAt)
		default:
			untimed = append(untimed, s.Name)
		}
	}
	wait := cmp.Or(f.Wait, &cluster.FencingWait{})
	switch {
	case !wait.Alive || len(blocked) == 0:
	case wait.Ended:
		texts = append(texts, "its services were stopped hard")
	case wait.KeptUntil != 0:
		texts = append(texts, "without a repair, its services are stopped hard at about "+cluster.Clock(wait.KeptUntil))
	default:
		texts = append(texts, "its services can be stopped hard at any time")
	}
	if len(timed) > 0 {
		texts = append(texts, predicate(timed, "restarts", "restart")+" at about "+cluster.Clock(at))
	}
	switch {
	case len(untimed) > 0 && isSpared(f):
		texts = append(texts, predicate(untimed, "waits", "wait")+" for it")
	case len(untimed) > 0 && wait.FencedAt == 0 && wait.Until != 0:
		texts = append(texts, predicate(untimed, "restarts", "restart")+" if its fencing succeeds, which is tried by about "+cluster.Clock(wait.Until))
	case len(untimed) > 0:
		texts = append(texts, predicate(untimed, "restarts", "restart")+" once "+node+" is fenced")
	case len(blocked) == 0 && wait.FencedAt != 0:
		texts = append(texts, "it is fenced at about "+cluster.Clock(wait.FencedAt))
	}
	if len(stranded) > 0 {
		texts = append(texts, cluster.Abbreviate(stranded)+" cannot restart on another node")
	}
	return texts
}

// predicate lists services with the form of a verb that suits their number.
func predicate(services []string, singular, plural string) string {
	if len(services) == 1 {
		return services[0] + " " + singular
	}
	return cluster.Abbreviate(services) + " " + plural
}

func names(services []cluster.Service) (all []string) {
	for _, s := range services {
		all = append(all, s.Name)
	}
	return all
}
