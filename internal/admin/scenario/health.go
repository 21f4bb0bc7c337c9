package scenario

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"fangnetz/internal/admin/simhost"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

var healthVerbs = []verb{
	{name: "break", syntax: "NEED NODE [SERVICE]", run: (*World).setNeed,
		help: "break a need of one service or of all services on the node: " + strings.Join(simhost.NeedNames(), ", ")},
	{name: "repair", syntax: "NEED NODE [SERVICE]", help: "repair that need", run: (*World).setNeed},
	{name: "cpu", syntax: "MODEL NODE [SERVICE]", help: "set the node's CPU model, with features as in xeon+avx+rtm; one VM, or all, use host-passthrough there", run: (*World).setCPU},
	{name: "guest", syntax: "SERVICE LOAD", run: (*World).setLoad,
		help: "set the disk load of a running VM: " + strings.Join(simhost.Loads, ", ")},
	{name: "backoff", silent: true, help: "simulate retries, crash loop delays and resumes, whose timers are otherwise left out",
		run: func(w *World, _ string, _ *args) error { w.backoff = true; return nil }},
	{name: "incidents", help: "show the incidents, and the VMs without a failover target", answer: (*World).incidents},
}

// pauseCauses maps each cause of a pause to the message that a real node reports.
var pauseCauses = map[cluster.Fault]string{
	cluster.FaultDead: "the QEMU process has ended, but libvirtd has not confirmed that",
	cluster.FaultIO:   "paused, I/O error", cluster.FaultFull: "paused, I/O error: the storage is full", cluster.FaultWatchdog: "paused, watchdog",
}

func (w *World) setNeed(v string, a *args) error {
	need := a.words["NEED"]
	if !slices.Contains(simhost.NeedNames(), need) {
		return fmt.Errorf("unknown need %q; expected one of %s", need, strings.Join(simhost.NeedNames(), ", "))
	}
	services := a.services
	if len(services) == 0 {
		services = slices.Sorted(maps.Keys(w.known))
	}
	w.hosts.Host(a.nodes[0]).SetNeed(need, v == "break", services...)
	w.reportHealth(a.nodes[0])
	return nil
}

func (w *World) setCPU(_ string, a *args) error {
	h := w.hosts.Host(a.nodes[0])
	if h.CPU, h.Passthrough = a.words["MODEL"], a.services; len(a.services) == 0 {
		h.Passthrough = slices.Sorted(maps.Keys(w.known))
	}
	w.reportHealth(a.nodes[0])
	return nil
}

// reportHealth sends a node's problems to the manager if they have changed.
func (w *World) reportHealth(id cluster.NodeID) {
	if h := w.hosts.Host(id).Health(); w.up.Has(id) && !w.m.Health(id).Equal(h) {
		w.step(rgmanager.HealthChanged{Node: id, Health: h})
	}
}

func (w *World) setLoad(_ string, a *args) error {
	name, load := a.services[0], a.words["LOAD"]
	r, _ := w.m.Ownership(name)
	switch {
	case !slices.Contains(simhost.Loads, load):
		return fmt.Errorf("unknown load %q; expected one of %s", load, strings.Join(simhost.Loads, ", "))
	case r.Owner == 0 || !strings.HasPrefix(name, "vm:"):
		return fmt.Errorf("%s is not a running VM", name)
	}
	w.hosts.Host(r.Owner).SetLoad(name, load)
	return nil
}

// reportRequests has the owners report what their storage does to the disk requests of guests that are not paused.
func (w *World) reportRequests() {
	w.reportGuests()
	for _, name := range w.m.Names() {
		r, _ := w.m.Ownership(name)
		if !r.Started || !w.up.Has(r.Owner) || w.m.Services[name].Frozen {
			continue
		}
		report := rgmanager.Impaired{Node: r.Owner, Service: name, Op: r.Op}
		if q, asked := w.m.DiskQuery(name); asked {
			report.Fault, report.Detail = w.hosts.Host(r.Owner).RequestFault(name, q)
			report.Active = w.hosts.Host(r.Owner).CompletesRequests(name)
		}
		if known := w.m.Fault(name); w.m.IsNews(report) && (known == "" || known.OfRequests()) {
			w.step(report)
		}
	}
}

func (w *World) pause(v string, a *args) error {
	if a.words["CAUSE"] == "" {
		return w.request(v, a)
	}
	name, fault := a.services[0], cluster.Fault(a.words["CAUSE"])
	r, _ := w.m.Ownership(name)
	switch {
	case pauseCauses[fault] == "":
		return fmt.Errorf("unknown cause %q; expected io, full, watchdog or dead", fault)
	case r.Owner == 0 || !strings.HasPrefix(name, "vm:"):
		return fmt.Errorf("%s is not a running VM", name)
	}
	w.step(rgmanager.Impaired{Node: r.Owner, Service: name, Op: r.Op, Fault: fault, Detail: pauseCauses[fault]})
	return nil
}

// resume resumes a paused VM, unless a failure was injected for resume.
func (w *World) resume(a rgmanager.Resume) {
	if r, _ := w.m.Ownership(a.Service); w.hosts.Host(a.On).How("resume", a.Service) == simhost.Works {
		w.step(rgmanager.Impaired{Node: a.On, Service: a.Service, Op: r.Op})
	}
}

// wait stores a timer for World.elapse to expire. Backoff timers are stored only if the scenario has used the
// backoff command. Otherwise a retry timer is dropped, so nothing is retried, and the timer after which a VM
// counts as stable expires at once, so each crash counts as the first.
func (w *World) wait(a rgmanager.Wait) {
	switch {
	case w.backoff || a.Backoff == rgmanager.NoBackoff:
		w.timers = append(slices.DeleteFunc(w.timers, func(o rgmanager.Wait) bool { return o.ID == a.ID }), a)
	case a.Backoff == rgmanager.UntilStable:
		w.step(rgmanager.Elapsed{Wait: a.ID, At: w.now})
	}
}

func (w *World) incidents(*args) string {
	var b strings.Builder
	for _, s := range w.m.Status(0).Services {
		if s.Incident != nil {
			fmt.Fprintln(&b, s.Incident.Describe(s.Name))
		}
		if s.NoFailoverTarget {
			fmt.Fprintln(&b, s.Name, "has no failover target")
		}
		for _, n := range s.NotReady {
			fmt.Fprintf(&b, "%s is not ready on %s: %s\n", s.Name, w.name(n.Node), n.Reason)
		}
	}
	return orNone(slices.DeleteFunc([]string{strings.TrimSpace(b.String())}, func(text string) bool { return text == "" }))
}
