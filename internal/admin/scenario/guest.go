package scenario

import (
	"fmt"
	"slices"
	"strings"

	"fangnetz/internal/admin/simhost"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// guestVerbs describe what happens inside a VM.
var guestVerbs = []verb{
	{name: "guest-ready", syntax: "SERVICE", help: "let a booting guest become ready, after hold ready", run: (*World).inGuest},
	{name: "guest-hang", syntax: "SERVICE", help: "let the guest hang; only a heartbeat detects that", run: (*World).inGuest},
	{name: "guest-poweroff", syntax: "SERVICE", help: "let the guest shut itself down", run: (*World).inGuest},
}

func (w *World) inGuest(v string, a *args) error {
	name := a.services[0]
	r, _ := w.m.Ownership(name)
	if !w.up.Has(r.Owner) || !strings.HasPrefix(name, "vm:") || w.hosts.Host(r.Owner).Runs[name] == nil {
		return fmt.Errorf("%s is not a running VM", name)
	}
	switch v {
	case "guest-ready":
		ready, awaited := w.m.AwaitedReady(name)
		if !awaited {
			return fmt.Errorf("the cluster does not wait for the agent or the ready_program of %s", name)
		}
		w.step(ready)
	case "guest-hang":
		w.hosts.Host(r.Owner).Runs[name].Inside = simhost.Panicked
	default:
		w.hosts.Host(r.Owner).PowerOffGuest(name)
		w.step(rgmanager.Broken{Node: r.Owner, At: w.now, Service: name, Op: r.Op, Reason: "shut off, shutdown", ByGuest: true})
	}
	return nil
}

// reportGuests has the owners report the guests that are ready or hung.
func (w *World) reportGuests() {
	for again := true; again && w.broken == nil; {
		again = false
		for _, id := range w.up {
			for _, name := range w.m.ProbedGuests(id) {
				h := w.hosts.Host(id)
				if ready, awaited := w.m.AwaitedReady(name); awaited && !w.stuck["ready"] && h.How("ready", name) == simhost.Works {
					w.step(ready)
					again = true
				}
				hung := h.Runs[name] != nil && h.Runs[name].Inside == simhost.Panicked
				if watched := w.m.WatchesHeartbeat(name, id) && !w.m.ExcusesSilence(name); hung && watched && w.m.Fault(name) == "" {
					r, _ := w.m.Ownership(name)
					w.step(rgmanager.Impaired{Node: id, Service: name, Op: r.Op, Fault: cluster.FaultHung, Detail: "the guest is hung"})
				}
			}
		}
	}
}

// nextTimer returns the index of the oldest timer. A ready_timeout comes last, because it limits the other waits.
func (w *World) nextTimer() int {
	return max(0, slices.IndexFunc(w.timers, func(a rgmanager.Wait) bool { return !a.ReadyTimeout }))
}
