package cluster

import (
	"fmt"
	"strings"
)

// FenceDomain is the group of nodes that fence each other, as fence_tool shows it. It consists of the
// nodes whose cmand is running.
type FenceDomain struct {
	Members NodeIDs
	Victims NodeIDs // nodes that must be fenced
	Now     NodeID  // the victim that is being fenced; 0 if none
	Master  NodeID  // the member with the lowest ID; 0 if there are no members
	Wait    string  // what the domain waits for: "none", "quorum" or "fencing"
}

// FenceDomain derives the fence domain from the status.
func (s Status) FenceDomain() FenceDomain {
	d := FenceDomain{Wait: "none"}
	for _, m := range s.Members {
		if m.Manager {
			d.Members = d.Members.With(m.ID)
		}
	}
	if len(d.Members) > 0 {
		d.Master = d.Members[0]
	}
	for _, f := range s.Fencing {
		d.Victims = d.Victims.With(f.Node)
		if f.By != 0 && d.Now == 0 {
			d.Now = f.Node
		}
	}
	switch {
	case !s.Quorate:
		d.Wait = "quorum"
	case len(d.Victims) > 0:
		d.Wait = "fencing"
	}
	return d
}

// List returns the output of fence_tool ls, without the final empty line
// (docs/dev/rhcs/cman.md, "fence_tool").
func (d FenceDomain) List() string {
	return fmt.Sprintf("fence domain\nmember count  %d\nvictim count  %d\nvictim now    %d\nmaster nodeid %d\nwait state    %s\nmembers       %s\n",
		len(d.Members), len(d.Victims), d.Now, d.Master, d.Wait, d.Members.each())
}

// each formats the IDs with a space after each one.
func (s NodeIDs) each() string {
	var b strings.Builder
	for _, id := range s {
		b.WriteString(id.String() + " ")
	}
	return b.String()
}
