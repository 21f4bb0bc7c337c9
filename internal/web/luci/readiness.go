package luci

import (
	"fmt"

	"fangnetz/internal/model/cluster"
)

// maxFailoverBanners limits the banners about VMs without a failover target, so that a problem that all VMs
// share does not fill the page.
const maxFailoverBanners = 3

// failoverBanners warns of VMs that no other node could start. A VM whose other nodes
// are all offline or drained is left out, because those nodes have banners of their own.
func failoverBanners(st cluster.Status) []banner {
	available := map[cluster.NodeID]bool{}
	for _, m := range st.Members {
		available[m.ID] = m.Online && m.Manager && !m.Drained && m.Problem == ""
	}
	var all []banner
	for _, s := range st.Services {
		for _, n := range s.NotReady {
			if s.NoFailoverTarget && n.Node != s.Owner && available[n.Node] {
				text := fmt.Sprintf("%s has no working failover target. On %s, %s.", s.Name, st.NodeName(n.Node, "another node"), n.Reason)
				all = append(all, banner{Bad: true, Text: text, Link: link("/service", "name", s.Name), More: "Details"})
				break
			}
		}
	}
	if more := len(all) - maxFailoverBanners; more > 1 {
		all = append(all[:maxFailoverBanners], banner{Bad: true, Text: fmt.Sprintf("%d more VMs have no working failover target. Run cmand doctor for the full list.", more)})
	}
	return all
}
