package cluster

import (
	"fmt"
	"strings"
)

// FenceDomain is the group of nodes that fence each other, as fence_tool
// shows it: the members whose cmand is up.
type FenceDomain struct {
	Members NodeIDs
	Victims NodeIDs // to be fenced
	Now     NodeID  // the victim that is being fenced; 0: none
	Master  NodeID  // the lowest member; 0: there is none
	Wait    string  // none, quorum or fencing
}

// FenceDomain is the fence domain of a status.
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

// List is what fence_tool ls prints, without the empty line at its end (cman,
// "fence_tool").
func (d FenceDomain) List() string {
	return fmt.Sprintf("fence domain\nmember count  %d\nvictim count  %d\nvictim now    %d\nmaster nodeid %d\nwait state    %s\nmembers       %s\n",
		len(d.Members), len(d.Victims), d.Now, d.Master, d.Wait, d.Members.each())
}

// each puts a blank behind each id.
func (s NodeIDs) each() string {
	var b strings.Builder
	for _, id := range s {
		b.WriteString(id.String() + " ")
	}
	return b.String()
}
