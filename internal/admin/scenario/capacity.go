package scenario

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"fangnetz/internal/admin/simhost"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

var capacityVerbs = []verb{
	{name: "memory", syntax: "SUBJECT SIZE", help: "set the memory of a node or a VM, such as 64G or 512M", run: (*World).setMemory},
	{name: "capacity", help: "show each node's memory, waiting services and anti-affinity violations", answer: (*World).capacity},
	{name: "protection", help: "show the services that would not survive the failure of a node", answer: (*World).protection},
}

// sizes holds the simulated sizes of the hosts and VMs, which the nodes report as measurements.
type sizes struct {
	hosts map[cluster.NodeID]*rgmanager.HostSize
	vms   map[string]cluster.Size
}

func newSizes() sizes {
	return sizes{map[cluster.NodeID]*rgmanager.HostSize{}, map[string]cluster.Size{}}
}

func (s sizes) measure(id cluster.NodeID) rgmanager.Measurement {
	return rgmanager.Measurement{Host: s.hosts[id], Sizes: s.vms}
}

var memorySize = regexp.MustCompile(`^([1-9][0-9]{0,5})([MGT])(?:iB)?$`)

func (w *World) setMemory(_ string, a *args) error {
	match := memorySize.FindStringSubmatch(a.words["SIZE"])
	if match == nil {
		return fmt.Errorf("%q is not a size: expected a whole number followed by M, G or T", a.words["SIZE"])
	}
	n, _ := strconv.Atoi(match[1]) // cannot fail: memorySize matches at most six digits
	size := cluster.Size{Memory: cluster.MiB(n) << (10 * strings.Index("MGT", match[2]))}
	subject := a.words["SUBJECT"]
	if node := w.m.Conf().NodeByName(subject); node != nil {
		w.sizes.hosts[node.ID] = &rgmanager.HostSize{Size: size}
	} else if name, err := w.service(subject); err == nil {
		w.sizes.vms[name] = size
	} else {
		return fmt.Errorf("unknown node or service %q", subject)
	}
	w.reportSizes()
	return nil
}

// UseSizes takes the sizes of the nodes and VMs from the status of a real cluster.
func (w *World) UseSizes(st cluster.Status) {
	for _, m := range st.Members {
		if node := w.m.Conf().NodeByName(m.Name); node != nil && m.Capacity != nil {
			w.sizes.hosts[node.ID] = &rgmanager.HostSize{Size: m.Capacity.Host, Unmanaged: m.Capacity.Unmanaged}
		}
	}
	for _, s := range st.Services {
		w.sizes.vms[s.Name] = s.Size
	}
	w.reportSizes()
}

func (w *World) reportSizes() {
	for _, id := range w.up {
		w.step(rgmanager.Measured{Node: id, Measurement: w.sizes.measure(id)})
	}
}

func (w *World) capacity(*args) string {
	var b strings.Builder
	st := w.m.Status(0)
	for _, m := range st.Members {
		if c := m.Capacity; c != nil {
			fmt.Fprintf(&b, "%s: %s of %s allocated\n", m.Name, c.Allocated.Memory, c.Usable)
		}
	}
	for _, s := range st.Services {
		if s.Incident != nil {
			fmt.Fprintln(&b, s.Incident.Describe(s.Name))
		}
	}
	for _, v := range st.Violations {
		fmt.Fprintln(&b, v.Describe(w.name(v.Node)))
	}
	return b.String()
}

// protection returns the report of the services that would not survive a node failure. Injected start and
// fence failures stand in for the readiness and fence checks of a real cluster.
func (w *World) protection(*args) string {
	m := w.twin()
	if m == nil {
		return w.broken.Error() + "\n"
	}
	for _, id := range w.up {
		h := w.hosts.Host(id)
		if h.How("fence", id.String()) == simhost.Cleanly {
			m.Step(rgmanager.FenceChecked{Problems: map[cluster.NodeID]string{id: "fencing fails"}})
		}
		health := h.Health()
		for _, name := range m.Names() {
			if h.How("start", name) == simhost.Cleanly {
				health.Problems = append(health.Problems, cluster.Problem{Severity: cluster.StartBlocker, Text: "the start fails", Services: []string{name}})
			}
		}
		m.Step(rgmanager.HealthChanged{Node: id, Health: health})
	}
	report, err := m.Protection("")
	if err != nil {
		return err.Error() + "\n"
	}
	var b strings.Builder
	for _, r := range report.Risks {
		fmt.Fprintln(&b, r)
	}
	return b.String() + report.Summary() + "\n"
}
