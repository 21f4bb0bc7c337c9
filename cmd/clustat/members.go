package main

import (
	"cmp"
	"slices"
	"strings"

	"fangnetz/internal/model/cluster"
)

// view is the part of a status that clustat's options select for display.
type view struct {
	entries  []entry
	listed   bool // a member list is available
	services []cluster.Service
	complete bool // service states were received
}

// entry is a member with its display attributes. `estranged` is true if the member is not in cluster.conf.
type entry struct {
	cluster.Member
	estranged  bool
	quorumDisk bool
	hidden     bool // the entry is not printed, and serves only to look up the node's name
}

// newView selects and sorts the members and services to show. The nodes in cluster.conf come first, by node
// ID, followed by any other nodes that corosync knows. With -f, for users other than root, or if the
// configuration is unreadable, corosync's node list is used instead. Services are sorted by name. Members'
// resource manager flags are shown only if at least one service is known
// (docs/dev/rhcs/clustat.md, "Text output: members").
func newView(st cluster.Status, opts options) view {
	var v view
	if opts.member == nil && st.Manager.Running && st.Manager.ServiceRefusal == cluster.Success {
		v.services = sorted(st.Services)
		v.complete = len(v.services) > 0
	}
	if opts.fast && opts.compat.fastList || opts.user || !st.ConfigReadable {
		for _, m := range st.Members {
			if m.Known {
				v.entries = append(v.entries, entry{Member: m})
			}
		}
		v.listed = len(v.entries) > 0
	} else {
		v.entries = configuredFirst(st.Members)
		v.listed = st.Members != nil
	}
	local := false
	for i := range v.entries {
		e := &v.entries[i]
		e.Local = e.Local && !local
		local = local || e.Local
		if !v.complete || st.Manager.MemberRefusal != cluster.Success || e.ID == 0 || e.ManagerStopped {
			e.Manager = false
		}
		e.Master = e.Master && e.Manager
	}
	return v
}

// withDevice returns the members and, as in RHCS, the quorum device with node ID 0.
func withDevice(st cluster.Status) []cluster.Member {
	d := st.Device
	if d == nil {
		return st.Members
	}
	return append(slices.Clip(st.Members), cluster.Member{Name: d.Name, Known: true, Online: d.Voting, QuorumDevice: true})
}

// sorted returns the services, sorted by full name.
func sorted(services []cluster.Service) []cluster.Service {
	return slices.SortedStableFunc(slices.Values(services), func(a, b cluster.Service) int { return cmp.Compare(a.Name, b.Name) })
}

func configuredFirst(members []cluster.Member) []entry {
	var in, out []entry
	for _, m := range members {
		switch {
		case m.Configured:
			// corosync may know the node under a name that differs only in letter case. Both entries are then
			// shown, and the configured one counts as online if corosync's is.
			m.Online = m.Online || slices.ContainsFunc(members, func(o cluster.Member) bool {
				return o.Known && o.Online && strings.EqualFold(o.Name, m.Name)
			})
			in = append(in, entry{Member: m})
		case m.Known && m.ID == 0:
			out = append(out, entry{Member: m, quorumDisk: true})
		case m.Known:
			out = append(out, entry{Member: m, estranged: true, hidden: !m.Online})
		}
	}
	slices.SortStableFunc(in, func(a, b entry) int { return cmp.Compare(a.ID, b.ID) })
	return append(in, out...)
}

// central reports whether central processing is active, in which one member (the event master) makes all
// placement decisions. The resource managers are then shown as RG-Master and RG-Worker.
func (v view) central() bool {
	return slices.ContainsFunc(v.entries, func(e entry) bool { return e.Master })
}

// member returns the entry of exactly that name, or nil.
func (v view) member(name string) *entry {
	for i := range v.entries {
		if v.entries[i].Name == name {
			return &v.entries[i]
		}
	}
	return nil
}

// asked returns the services to show and the exit status. With -s, the exit status reflects the state of the
// last matching service, or is notFound.
func (v view) asked(opts options) ([]cluster.Service, int) {
	if opts.service == nil {
		return v.services, 0
	}
	var found []cluster.Service
	for _, s := range v.services {
		if s.Name == *opts.service {
			found = append(found, s)
		}
	}
	if len(found) == 0 {
		return nil, notFound
	}
	return found, serviceStatus(&found[len(found)-1])
}

// nodeName returns a node's name for the owner columns: "none" for ID 0, and "unknown" for an unlisted
// node.
func (v view) nodeName(id cluster.NodeID) string {
	if id == 0 {
		return "none"
	}
	for _, e := range v.entries {
		if e.ID == id {
			return e.Name
		}
	}
	return "unknown"
}
