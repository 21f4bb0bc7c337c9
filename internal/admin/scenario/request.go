package scenario

import (
	"errors"
	"fmt"

	"fangnetz/internal/admin/simhost"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// serviceVerbs are the commands that simulate service events.
var serviceVerbs = []verb{
	{name: "fail", syntax: "SERVICE", help: "fail the service's status check", run: (*World).fail},
	{name: "crash", syntax: "SERVICE", help: "crash the service", run: (*World).fail},
	{name: "partial", syntax: "SERVICE", help: "fail a non-critical resource of the service", run: (*World).partial},
	{name: "stray", syntax: "SERVICE [NODE]", help: "stop the service without cmand noticing", silent: true, run: func(w *World, _ string, a *args) error {
		ids := a.nodes
		if len(ids) == 0 {
			ids = w.hosts.On(a.services[0])
		}
		for _, id := range ids {
			delete(w.hosts.Host(id).Runs, a.services[0])
		}
		return nil
	}},
	{name: "running", syntax: "SERVICE NODE", help: "start the service without cmand noticing", silent: true, run: func(w *World, _ string, a *args) error {
		w.hosts.Host(a.nodes[0]).Begin(a.services[0], simhost.Run{Manual: true})
		return nil
	}},
	{name: "sight", syntax: "SERVICE NODE", help: "check whether the service is running on the node", run: (*World).sight},
	{name: "defined", syntax: "SERVICE NODE", help: "define the VM only on the nodes named with this command", silent: true, run: func(w *World, _ string, a *args) error {
		w.defined, w.hosts.Host(a.nodes[0]).Defined[a.services[0]] = true, true
		return nil
	}},
	{name: "service", syntax: "SERVICE STATE [on NODE] [last NODE] [frozen] [restarts NUMBER] [changed SECONDS]",
		help: "set the service's initial state", silent: true, run: (*World).assumeService},
}

// operationVerbs are the commands that set the outcome of later operations.
var operationVerbs = []verb{
	{name: "fails", syntax: "OPERATION SUBJECT [NODE]", help: "make the operation fail on one node or all nodes", silent: true, run: (*World).setOutcome},
	{name: "lies", syntax: "OPERATION SUBJECT", help: "make a fence agent report success without fencing", silent: true, run: (*World).setOutcome},
	{name: "works", syntax: "OPERATION SUBJECT [NODE]", help: "remove an injected failure", silent: true, run: (*World).setOutcome},
	{name: "hold", syntax: "OPERATION", help: "make operations of this type hang", silent: true, run: func(w *World, _ string, a *args) error {
		w.stuck[a.words["OPERATION"]] = true
		return nil
	}},
	{name: "release", help: "complete all held operations", run: func(w *World, _ string, _ *args) error {
		w.stuck = map[string]bool{}
		held := w.stuckActions
		w.stuckActions = nil
		for _, a := range held {
			if w.up.Has(a.Node()) {
				w.end(a)
			}
		}
		return nil
	}},
}

// requestVerbs are the commands that simulate an administrator's requests.
var requestVerbs = []verb{
	{name: "enable", syntax: "SERVICE [NODE] [on NODE] [-m NODE] [at NODE] [by domain]", help: "clusvcadm -e; by domain corresponds to -F", run: (*World).request},
	{name: "disable", syntax: "SERVICE [at NODE]", help: "clusvcadm -d", run: (*World).request},
	{name: "stop", syntax: "SERVICE [at NODE]", help: "clusvcadm -s", run: (*World).request},
	{name: "restart", syntax: "SERVICE [at NODE]", help: "clusvcadm -R", run: (*World).request},
	{name: "relocate", syntax: "SERVICE [NODE] [on NODE] [to NODE] [-m NODE] [at NODE] [handled by NODE]", help: "clusvcadm -r", run: (*World).request},
	{name: "migrate", syntax: "SERVICE [NODE] [on NODE] [to NODE] [-m NODE] [at NODE] [handled by NODE]", help: "clusvcadm -M", run: (*World).request},
	{name: "freeze", syntax: "SERVICE [at NODE]", help: "clusvcadm -Z", run: (*World).request},
	{name: "unfreeze", syntax: "SERVICE [at NODE]", help: "clusvcadm -U", run: (*World).request},
	{name: "convalesce", syntax: "SERVICE [at NODE]", help: "clusvcadm -c", run: (*World).request},
	{name: "pause", syntax: "SERVICE [at NODE] [CAUSE]", help: "clusvcadm --pause; with the cause io, full, watchdog or dead, a fault pauses the VM", run: (*World).pause},
	{name: "resume", syntax: "SERVICE [at NODE]", help: "clusvcadm --resume", run: (*World).request},
	{name: "reset", syntax: "SERVICE [at NODE]", help: "clusvcadm --reset", run: (*World).request},
	{name: "force-off", syntax: "SERVICE [at NODE]", help: "clusvcadm --force-off", run: (*World).request},
	{name: "lock", syntax: "[at NODE]", help: "clusvcadm -l", run: (*World).request},
	{name: "unlock", syntax: "[at NODE]", help: "clusvcadm -u", run: (*World).request},
	{name: "maintenance-on", syntax: "[at NODE]", help: "clusvcadm --maintenance on", run: (*World).request},
	{name: "maintenance-off", syntax: "[at NODE]", help: "clusvcadm --maintenance off", run: (*World).request},
	{name: "drain", syntax: "NODE [at NODE]", help: "clusvcadm --drain", run: (*World).request},
	{name: "undrain", syntax: "NODE [at NODE]", help: "clusvcadm --undrain", run: (*World).request},
	{name: "rebalance", syntax: "[at NODE]", help: "clusvcadm --rebalance", run: (*World).request},
	{name: "update", syntax: "[FILE]", text: "cluster.conf", help: "ccs_tool update, with a file or an inline configuration", run: (*World).update},
}

func (w *World) request(v string, a *args) error {
	handler := a.node["handled"]
	from, err := w.asked(max(handler, a.node["at"]))
	if err != nil {
		return err
	}
	r := rgmanager.Request{From: from, By: "root@" + w.name(from), Verb: cluster.Verb(v), ByDomain: a.given["by domain"]}
	r.Target = max(a.node["on"], a.node["to"], a.node["-m"])
	if len(a.nodes) > 0 {
		r.Target = a.nodes[0]
	}
	if len(a.services) > 0 {
		r.Service = a.services[0]
	}
	w.requests++
	w.now += 10
	r.ID, r.At = fmt.Sprint(w.requests), w.now
	if s, ok := w.m.Ownership(r.Service); ok && handler != 0 && handler != s.Owner && w.up.Has(s.Owner) {
		return w.handBack(r)
	}
	w.step(r)
	return nil
}

// handBack simulates a request that is handled by a node other than the service's owner. An RHCS node
// forwarded such a request to the owner, using the internal result Forward. cmand never needs to forward a
// request, so handBack itself produces the Forward reply.
func (w *World) handBack(r rgmanager.Request) error {
	twin := w.twin()
	if w.broken != nil {
		return w.broken
	}
	for _, a := range twin.Step(r) {
		// If the manager refuses the request, send that refusal instead of the Forward reply.
		if _, refused := a.(rgmanager.Reply); refused {
			w.step(r)
			return nil
		}
	}
	s, _ := w.m.Ownership(r.Service)
	w.actions = append(w.actions, rgmanager.Reply{On: r.From, ID: r.ID, Result: cluster.Forward, Owner: s.Owner})
	return nil
}

func (w *World) update(_ string, a *args) error {
	from, err := w.asked(0)
	if err != nil {
		return err
	}
	if file := a.words["FILE"]; file != "" {
		if w.Read == nil {
			return errors.New("file access is disabled; give the configuration inline")
		}
		text, err := w.Read(file)
		if err != nil {
			return err
		}
		a.text = string(text)
	}
	w.requests++
	w.step(rgmanager.Proposed{ID: fmt.Sprint(w.requests), From: from, At: w.now, By: "root@" + w.name(from), Text: a.text})
	return nil
}

// fail makes a service's owner report that the service has failed or crashed.
func (w *World) fail(v string, a *args) error {
	name, why := a.services[0], "crashed"
	if v == "fail" {
		why = "failed"
	}
	r, ok := w.m.Ownership(name)
	if !ok || r.Owner == 0 {
		return fmt.Errorf("%s is not running", name)
	}
	h := w.hosts.Host(r.Owner)
	programFailed := v == "fail" && (h.Broken(name, "io", "storage", "uplink") || w.m.Fault(name) != "" || w.m.Now < w.m.Services[name].ProgramExcusedUntil)
	if !programFailed {
		delete(h.Runs, name)
	}
	w.step(rgmanager.Broken{Node: r.Owner, At: w.now, Service: name, Op: r.Op, Reason: why, ProgramFailed: programFailed})
	return nil
}

// partial makes a service's owner report the failure of a non-critical resource.
func (w *World) partial(_ string, a *args) error {
	name := a.services[0]
	r, ok := w.m.Ownership(name)
	if !ok || r.Owner == 0 {
		return fmt.Errorf("%s is not running", name)
	}
	w.step(rgmanager.Partial{Node: r.Owner, At: w.now, Service: name, Op: r.Op, Partial: true})
	return nil
}

// sight makes a node check whether it runs a service. The node reports the result only if it differs from what
// the manager expects.
func (w *World) sight(_ string, a *args) error {
	name, id := a.services[0], a.nodes[0]
	runs := w.hosts.Host(id).Runs[name] != nil
	if w.m.Expects(id, name, runs) {
		return nil
	}
	w.step(rgmanager.UnexpectedState{Node: id, At: w.now, Service: name, Running: runs})
	return nil
}

// setOutcome sets the outcome of an operation. The subject is normally a service. It is a node for fence,
// unfence, hooks and boot, and the word "configuration" for stage and activate. For probe, it may also be "libvirtd".
func (w *World) setOutcome(v string, a *args) error {
	op, subject, how := a.words["OPERATION"], a.words["SUBJECT"], simhost.Works
	var err error
	switch op {
	case "stage", "activate":
		if subject != "configuration" {
			err = fmt.Errorf("%q is not a valid subject; use the word configuration", subject)
		}
		subject = ""
	case "probe":
		if subject != "libvirtd" {
			subject, err = w.service(subject)
		}
	case "fence", "unfence", "hooks", "boot":
		if n := w.m.Conf().NodeByName(subject); n == nil {
			err = fmt.Errorf("unknown node %q", subject)
		} else {
			subject = n.ID.String()
		}
	default:
		subject, err = w.service(subject)
	}
	if v == "lies" && op != "fence" && err == nil {
		err = fmt.Errorf("false success can be injected only for fence, not for %s", op)
	}
	if err != nil {
		return err
	}
	switch v {
	case "fails":
		how = simhost.Cleanly
	case "lies":
		how = simhost.Lies
	}
	w.hosts.Inject(op, subject, max(0, append(a.nodes, 0)[0]), how)
	return nil
}
