package luci

import (
	"cmp"
	"slices"
	"strings"

	"fangnetz/internal/model/cluster"
)

// offer is an action as the pages name it.
type offer struct {
	cluster.VerbInfo
	before, after string // the text around the name of the service
}

// vmWording replaces the RHCS terms for a VM. An empty text keeps the verb's own.
var vmWording = map[cluster.Verb]struct{ before, after, help string }{
	cluster.Enable:   {"start", "", "Boots the guest and keeps it running."},
	cluster.Disable:  {"shut down", "", "Shuts the guest down. It stays off, in the state disabled, until you start it."},
	cluster.Stop:     {"stop", " temporarily", "Shuts the guest down. It boots again when a node joins or leaves, or cluster.conf changes."},
	cluster.Restart:  {"", "", "Shuts the guest down and boots it on the same node."},
	cluster.Relocate: {"restart", " elsewhere", "Shuts the guest down and boots it on another node."},
	cluster.Migrate:  {"", "", "Moves the running guest to another node."},
	cluster.Freeze:   {"stop monitoring", "", "The guest keeps running, but is not restarted or moved, even if its node fails. It is marked frozen."},
	cluster.Unfreeze: {"resume monitoring", "", "The cluster restarts and moves the VM again when necessary."},
}

// vmOffer names a verb for VMs in any state.
func vmOffer(v cluster.Verb) offer {
	o, w := plainOffer(v), vmWording[v]
	o.before, o.after, o.Help = cmp.Or(w.before, o.before), w.after, cmp.Or(w.help, o.Help)
	return o
}

func plainOffer(v cluster.Verb) offer {
	return offer{VerbInfo: v.Info(), before: strings.ReplaceAll(string(v), "-", " ")}
}

// offerFor names a verb for one service.
func offerFor(v cluster.Verb, s cluster.Service) offer {
	nothingToShutDown := v == cluster.Disable && s.Owner == 0
	if !strings.HasPrefix(s.Name, "vm:") || nothingToShutDown {
		return plainOffer(v)
	}
	return vmOffer(v)
}

// Name returns the action in lowercase, such as "restart elsewhere".
func (o offer) Name() string { return o.before + o.after }

// Label returns the text of a button.
func (o offer) Label() string { return capitalized(o.Name()) }

// Here returns the text of a button that stands beside a node.
func (o offer) Here() string { return capitalized(o.before) + " here" }

// describe applies the action to a subject and an optional target, as in "migrate vm:web to node2".
func (o offer) describe(subject, node string) string {
	text := o.before + " " + subject
	movesTo := o.Verb == cluster.Migrate || o.Verb == cluster.Relocate && o.after == ""
	switch {
	case node == "":
		return text + o.after
	case movesTo:
		return text + " to " + node
	}
	return text + " on " + node
}

func capitalized(text string) string { return strings.ToUpper(text[:1]) + text[1:] }

// Destructive reports whether the guest loses its unsaved data.
func (o offer) Destructive() bool { return o.Verb == cluster.Reset || o.Verb == cluster.ForceOff }

// offers holds the actions that apply to a service, in the groups of its page.
type offers struct{ Usual, Rare, Destructive []offer }

// All returns the actions of all groups.
func (o offers) All() []offer { return slices.Concat(o.Usual, o.Rare, o.Destructive) }

// offered returns the actions that apply to a service in its current state.
func offered(s cluster.Service) (all offers) {
	isVM := strings.HasPrefix(s.Name, "vm:")
	rare := []cluster.Verb{cluster.Pause, cluster.Relocate, cluster.Stop, cluster.Freeze}
	for _, v := range verbsFor(s) {
		needsVM := v == cluster.Migrate || v.ControlsGuest()
		switch o := offerFor(v, s); {
		case needsVM && !isVM:
		case o.Destructive():
			all.Destructive = append(all.Destructive, o)
		case isVM && slices.Contains(rare, v):
			all.Rare = append(all.Rare, o)
		default:
			all.Usual = append(all.Usual, o)
		}
	}
	return all
}

func verbsFor(s cluster.Service) []cluster.Verb {
	switch {
	case s.Flags&cluster.Frozen != 0:
		return []cluster.Verb{cluster.Unfreeze}
	case s.State == cluster.Failed:
		return []cluster.Verb{cluster.Disable, cluster.ForceOff}
	case s.AwaitsCapacity:
		return []cluster.Verb{cluster.Stop, cluster.Disable}
	case s.State == cluster.Stopping:
		return []cluster.Verb{cluster.Enable, cluster.Disable, cluster.ForceOff}
	case s.State != cluster.Started:
		return []cluster.Verb{cluster.Enable, cluster.Disable}
	}
	first := []cluster.Verb{cluster.Pause, cluster.Reset}
	if s.Suspended {
		first = []cluster.Verb{cluster.Resume}
	}
	if s.Flags&cluster.Partial != 0 {
		first = append(first, cluster.Convalesce)
	}
	return append(first, cluster.Migrate, cluster.Relocate, cluster.Restart, cluster.Stop, cluster.Disable, cluster.Freeze, cluster.ForceOff)
}
