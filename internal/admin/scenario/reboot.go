package scenario

import (
	"errors"
	"fmt"

	"fangnetz/internal/admin/simhost"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// rebootVerbs are the commands of a rolling reboot.
var rebootVerbs = []verb{
	{name: "reboot", syntax: "[NODE] [all] [if-needed] [stop-vms] [at NODE]", help: "clusvcadm --reboot", run: (*World).requestReboot},
	{name: "cancel-reboot", syntax: "[at NODE]", help: "clusvcadm --cancel-reboot", run: (*World).requestReboot},
	{name: "reboot-status", help: "show the progress of the rolling reboot", answer: (*World).rebootStatus},
}

func (w *World) requestReboot(v string, a *args) error {
	from, err := w.asked(a.node["at"])
	if err != nil {
		return err
	}
	r := rgmanager.RebootRequest{From: from, By: "root@" + w.name(from), Nodes: a.nodes, All: a.given["all"], Cancel: v == "cancel-reboot"}
	if named := len(r.Nodes) > 0; !r.Cancel && named == r.All {
		return errors.New("name a node, or all")
	}
	w.requests++
	w.now += 10
	r.ID, r.Options = fmt.Sprint(w.requests), cluster.RebootOptions{IfNeeded: a.given["if-needed"], StopVMs: a.given["stop-vms"]}
	w.step(r)
	return nil
}

func (w *World) rebootStatus(*args) (text string) {
	p := w.m.Status(0).Reboot
	if p == nil {
		return "no rolling reboot\n"
	}
	for _, n := range p.Nodes {
		text += fmt.Sprintf("%s %s\n", n.Name, n.Step)
		if n.Warning != "" {
			text += "warning: " + n.Warning + "\n"
		}
	}
	if p.Incident != nil {
		return text + fmt.Sprintf("%s: %s\n", p.State, p.Incident.Cause)
	}
	return text + string(p.State) + "\n"
}

// endRebootTask does a node's part of a rolling reboot.
func (w *World) endRebootTask(a rgmanager.RebootTask) {
	done := rgmanager.RebootTaskDone{Op: a.Op}
	switch a.Step {
	case cluster.RebootChecking:
		done = w.m.CheckReboot(a, cluster.RebootFacts{}, nil)
	case cluster.RebootUpgrading:
		done.Error = errorText(w.hosts.Host(a.On).How("hooks", a.On.String()).Do(nil))
	case cluster.RebootRebooting:
		w.rebooting = w.rebooting.With(a.On)
		w.step(rgmanager.Leaving{Node: a.On, At: w.now, HostShutdown: true})
		return
	}
	w.step(done)
}

// rebootHost ends a cmand that may leave. The host returns at once, unless its boot fails.
func (w *World) rebootHost(id cluster.NodeID) {
	w.memberLeft(id, cluster.LeftCleanly)
	w.powerOff(id)
	w.view()
	if w.hosts.Host(id).How("boot", id.String()) == simhost.Works {
		w.join(id)
	}
}
