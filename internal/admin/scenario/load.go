package scenario

import (
	"fmt"
	"strings"

	"fangnetz/internal/core/balance"
	"fangnetz/internal/core/rgmanager"
)

// A scenario gives all nodes the same CPUs, so that a VM's load is the same percentage on each.
const (
	scenarioCPUs = 10 * balance.CPU
	maxSamples   = 1440
)

var loadVerbs = []verb{
	{name: "usage", syntax: "SUBJECT NUMBER", help: "set the CPU use of a VM, or of a node without its VMs, in percent of a node", silent: true, run: (*World).setUsage},
	{name: "sample", syntax: "NUMBER [without NODE]", help: "let that many minutes pass, in which the nodes report their load", run: (*World).sample},
	{name: "balance", help: "show each node's load, and the advised migration", answer: (*World).balance},
}

func (w *World) setUsage(_ string, a *args) error {
	subject, percent := a.words["SUBJECT"], a.number["NUMBER"]
	if percent > 100 {
		return fmt.Errorf("%d is not a percentage from 0 to 100", percent)
	}
	if node := w.m.Conf().NodeByName(subject); node != nil {
		subject = node.ID.String()
	} else if name, err := w.service(subject); err == nil {
		subject = name
	} else {
		return fmt.Errorf("unknown node or service %q", subject)
	}
	w.loads[subject] = scenarioCPUs * balance.Use(percent) / 100
	return nil
}

func (w *World) sample(_ string, a *args) error {
	minutes := a.number["NUMBER"]
	if minutes > maxSamples {
		return fmt.Errorf("%d minutes exceed the limit of %d", minutes, maxSamples)
	}
	for range minutes {
		w.now, w.steps = w.now+balance.Interval.Milliseconds(), 0
		var reports []rgmanager.LoadSampled
		for _, id := range w.up.Without(a.node["without"]) {
			s := balance.Sample{Capacity: scenarioCPUs, Used: w.loads[id.String()], VMs: map[string]balance.Use{}}
			for name := range w.hosts.Host(id).Runs {
				s.VMs[name] = w.loads[name]
				s.Used = min(s.Used+w.loads[name], s.Capacity)
			}
			reports = append(reports, rgmanager.LoadSampled{Node: id, Sample: s})
		}
		for _, ev := range reports {
			ev.Trim()
			w.step(ev)
		}
	}
	return nil
}

func (w *World) balance(*args) string {
	st := w.m.Status(0).Balance
	if st == nil {
		return "Balancing is off.\n"
	}
	var b strings.Builder
	for _, n := range st.Nodes {
		fmt.Fprintf(&b, "%s: %d%%\n", n.Node, n.Percent)
	}
	if text := st.Notice(); text != "" {
		fmt.Fprintln(&b, text+".")
	}
	return b.String()
}
