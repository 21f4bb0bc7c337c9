package scenario

import (
	"fmt"
	"strings"

	"fangnetz/internal/model/cluster"
)

// Clustat formats a status as clustat prints it in 80 columns, without the date
// (docs/dev/rhcs/clustat.md, "Text output").
func Clustat(st cluster.Status) string {
	var b strings.Builder
	quorum := "Inquorate"
	if st.Quorate {
		quorum = "Quorate"
	}
	fmt.Fprintf(&b, "Cluster Status for %s\nMember Status: %s\n\n", st.Cluster.Name, quorum)
	fmt.Fprintf(&b, " %-40s %-4s %s\n %-40s %-4s %s\n", "Member Name", "ID", "Status", "------ ----", "----", "------")
	for _, m := range st.Members {
		text := "Offline"
		if m.Online {
			text = "Online"
		}
		if !m.Configured {
			text += ", Estranged"
		}
		if m.Manager && len(st.Services) > 0 {
			text += ", rgmanager"
		}
		fmt.Fprintf(&b, " %-40.40s %4d %s\n", m.Name, m.ID, text)
	}
	if d := st.Device; d != nil {
		state := "Offline"
		if d.Voting {
			state = "Online"
		}
		fmt.Fprintf(&b, " %-40.40s %4d %s, Quorum Disk\n", d.Title(), 0, state)
	}
	if len(st.Services) == 0 || !st.Quorate {
		return b.String()
	}
	b.WriteString("\n")
	line := func(name, owner, state string) { fmt.Fprintf(&b, " %-30.30s %-30.30s %-14.14s\n", name, owner, state) }
	line("Service Name", "Owner (Last)", "State")
	line("------- ----", "----- ------", "-----")
	for _, s := range st.Services {
		state := s.State.String()
		if s.Flags&cluster.Frozen != 0 {
			state = fmt.Sprintf("%-9.9s[Z]", state)
		}
		line(s.Name, ownerField(st, s), state)
	}
	return b.String()
}

// ownerField returns the Owner (Last) column. For a service that is not running, it shows the last owner in
// parentheses.
func ownerField(st cluster.Status, s cluster.Service) string {
	switch s.State {
	case cluster.Stopped, cluster.Disabled, cluster.Recoverable, cluster.Failed:
		return fmt.Sprintf("(%.28s)", st.NodeName(s.LastOwner, "none"))
	}
	return st.NodeName(s.Owner, "none")
}
