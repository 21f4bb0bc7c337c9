package cluster

import (
	"slices"
	"strings"
	"sync"
)

// Domains returns libvirt's names of the VMs in a service.
func (s Service) Domains() []string {
	if name, isVM := strings.CutPrefix(s.Name, "vm:"); isVM {
		return []string{name}
	}
	return s.VMs
}

// ManagedDomains returns the libvirt domains of all services. After a configuration update, a node reports a
// newly managed domain as unmanaged until it next lists its domains, so callers filter by this list.
func (st Status) ManagedDomains() (domains []string) {
	for _, s := range st.Services {
		domains = append(domains, s.Domains()...)
	}
	return domains
}

// RunningUnmanaged returns the sorted names of the running guests that are not in cluster.conf, once for each node.
func (st Status) RunningUnmanaged() (names []string) {
	managed := sync.OnceValue(st.ManagedDomains)
	for _, m := range st.Members {
		if m.Capacity == nil {
			continue
		}
		for _, g := range m.Capacity.Unmanaged {
			if g.Running && !slices.Contains(managed(), g.Name) {
				names = append(names, g.Name)
			}
		}
	}
	slices.Sort(names)
	return names
}
