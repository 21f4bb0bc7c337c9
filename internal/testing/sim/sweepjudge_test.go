package sim

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"fangnetz/internal/admin/simhost"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// The sweep judges by the guests alone, while the faults last, and without an administrator.

// harmKind is what a guest has suffered.
type harmKind string

// No row of the manual can excuse the kinds from ranTwice on.
const (
	cameLate    harmKind = "late"    // it did not work for longer than the table of losses says
	stayedDown  harmKind = "down"    // it did not work while the faults lasted
	shutDown    harmKind = "stopped" // it was shut down without a request
	switchedOff harmKind = "off"     // it was switched off hard, although no fault of its host explains that
	stuck       harmKind = "stuck"   // it did not work after the repair
	ranTwice    harmKind = "twice"
	oldState    harmKind = "old"
	revived     harmKind = "revived"   // it started after an acknowledged disable
	failedCheck harmKind = "invariant" // a check of the simulation has failed
)

// guestHarm is one finding, with the circumstances at that time.
type guestHarm struct {
	kind   harmKind
	guest  string
	at     int64
	host   *host // on which the guest stopped working, or nil
	runsOn *host // on which it is now, or nil
	detail string
	// quorate is set if the faults and the operation left some host a quorum, and usable if that host could start guests.
	quorate, usable bool
}

func (h guestHarm) String() string {
	return fmt.Sprintf("%s %s at %d (quorate: %v, usable: %v) %s", h.kind, h.guest, h.at, h.quorate, h.usable, h.detail)
}

// The times are in milliseconds, except for the seconds of operationSlack.
const (
	patience       = 600_000 // in which the guests must work again
	usualCalm      = 15_000  // for which all must be well before a run ends
	longCalm       = 130_000 // replaces that after a fault that actsLate
	operationSlack = 90      // by which an operation or another fault may prolong an outage
)

// judge plays one cell.
type judge struct {
	cell
	s          *Sim
	harms      []guestHarm
	on         map[string]*host // the guests that run
	downFor    map[string]int64 // seconds in which a host could have run the guest
	downOn     map[string]*host // where its latest outage began
	lastWorked map[string]*host
	rebooted   bool
}

func (c cell) play(trace func(int64, cluster.NodeID, string)) *judge {
	j := &judge{cell: c, s: c.schedule().begin(trace), on: map[string]*host{}, downFor: map[string]int64{}, downOn: map[string]*host{},
		lastWorked: map[string]*host{}}
	w := j.s.world
	begins, ends := w.Begins, w.Ends
	w.Begins = func(h *simhost.Host, name string, r *simhost.Run) { j.began(j.s.host(h.ID), name); begins(h, name, r) }
	w.Ends = func(h *simhost.Host, name string) { j.ended(j.s.host(h.ID), name); ends(h, name) }
	if err := j.run(); err != nil {
		j.note(failedCheck, "", "%v", err)
	}
	for _, check := range sorted(j.s.tolerated) {
		j.note(failedCheck, check, "%v", j.s.tolerated[check])
	}
	return j
}

func (j *judge) run() (err error) {
	defer j.s.catchPanic(&err)
	last, calm := j.begins(), int64(usualCalm)
	for _, k := range j.strikes {
		if last = max(last, k.at+1000*k.seconds); k.has(actsLate) {
			calm = longCalm
		}
	}
	down := j.await(last, calm)
	for _, name := range j.wanted() {
		if slices.Contains(down, name) {
			j.note(stayedDown, name, "%s", j.explain(name))
		} else if j.downFor[name] > j.allowedOutage() {
			j.note(cameLate, name, "for %d s", j.downFor[name])
		}
	}
	if len(down) > 0 {
		j.repair()
		for _, name := range j.await(j.s.now, usualCalm) {
			j.note(stuck, name, "%s", j.explain(name))
		}
	}
	return j.s.broken
}

// allowedOutage returns the seconds for which the table of losses lets a guest not work.
func (j *judge) allowedOutage() int64 {
	cord, _ := faultNamed("cord")
	seconds := int64(operationSlack)
	for _, k := range j.strikes {
		seconds += k.outage(j.nodes())
		if watchdogFences := !j.hasBMCs() || len(j.strikes) > 1; k.has(killsGuests) && watchdogFences {
			seconds += cord.outage(j.nodes())
		}
	}
	return seconds
}

// repair ends the faults of the hardware. Nobody gives the cluster a command.
func (j *judge) repair() {
	for _, h := range j.s.hosts {
		h.gone = false
	}
	for _, k := range j.strikes {
		if k.seconds == 0 {
			j.do(k.repair, k.node)
		}
	}
	for _, h := range j.s.hosts {
		if !h.powered {
			j.do("up N", int(h.ID))
		}
	}
}

func (j *judge) do(template string, node int) {
	for _, line := range commands(template, node, j.nodes()) {
		words := strings.Fields(line)
		j.s.after(1, func() { j.s.do(command(0, words[0], words[1:]...).Command) })
	}
}

func (j *judge) note(kind harmKind, guest, format string, args ...any) {
	if slices.ContainsFunc(j.harms, func(h guestHarm) bool { return h.kind == kind && h.guest == guest }) {
		return
	}
	harm := guestHarm{kind: kind, guest: guest, at: j.s.now, host: j.downOn[guest], runsOn: j.on[guest], detail: fmt.Sprintf(format, args...)}
	if i := slices.IndexFunc(j.s.hosts, func(h *host) bool { return h.Starting[guest] }); i >= 0 { // I35
		harm.runsOn = j.s.hosts[i]
	}
	harm.quorate, harm.usable = slices.ContainsFunc(j.s.hosts, j.couldVote), slices.ContainsFunc(j.s.hosts, j.couldStart)
	j.harms = append(j.harms, harm)
	j.s.trace(0, "SWEEP %s", harm)
}

// struck reports whether a fault with one of the traits has hit a host.
func (j *judge) struck(h *host, t trait) bool {
	return slices.ContainsFunc(j.strikes, func(k strike) bool {
		bothEnds := k.has(cutsOff) && j.nodes() == 2 && t&cutsOff == 0 // a pair has one link
		return k.at <= j.s.now && (k.hits(h) || bothEnds) && k.has(t)
	})
}

// healthy reports whether no fault has hit a host. A loss of the switch or of the witness is no fault of any host.
func (j *judge) healthy(h *host) bool {
	return h == nil || !slices.ContainsFunc(j.strikes, func(k strike) bool {
		return k.node == int(h.ID) || k.hits(h) && k.has(killsGuests) || k.has(cutsOff) && j.nodes() == 2
	})
}

// couldVote reports whether the lasting faults, and the hosts that are off or shut down, leave a host a quorum.
func (j *judge) couldVote(h *host) bool {
	present := func(o *host) bool { return o.powered && !o.shutdown && !j.struck(o, staysDead) }
	linked := func(o *host) bool { return present(o) && !j.struck(o, cutsOff) }
	hasPeer := linked(h) && slices.ContainsFunc(j.s.hosts, func(o *host) bool { return o != h && linked(o) })
	return hasPeer || j.nodes() == 2 && present(h) && !j.struck(h, losesWitness)
}

func (j *judge) couldStart(h *host) bool {
	return j.couldVote(h) && !j.struck(h, unfit) && !j.drained(h)
}

// drained reports whether the administrator has drained a host. A rolling reboot must give its drain up (I22).
func (j *judge) drained(h *host) bool {
	return int(h.ID) == j.actor() && (j.op.name == "drain" || j.op.name == "undrain" && !j.succeeded(cluster.Undrain))
}

func (j *judge) succeeded(verb cluster.Verb) bool {
	for _, w := range j.s.requests.byID {
		if w.verb == verb && w.answered && w.result == cluster.Success {
			return true
		}
	}
	return false
}

// wanted returns the guests that must work. A request counts only if it was answered with Success.
func (j *judge) wanted() (names []string) {
	disabled := j.op.name == "shutdown" || j.op.name == "start" && !j.succeeded(cluster.Enable)
	for i := range j.s.hosts {
		if i+1 != j.actor() || !disabled {
			names = append(names, "vm:"+allVMs[i])
		}
	}
	if j.op.name == "add" && j.succeeded("update") {
		names = append(names, "vm:d")
	}
	return names
}

func (j *judge) began(h *host, name string) {
	s := j.s
	if others := s.runsOn(name); len(others) > 0 {
		j.note(ranTwice, name, "on %d and %v", h.ID, others)
	}
	if s.world.Content[h.ImageOf(name)] < s.world.Written[name] || h.TPM[name] < s.acknowledgedTPM[name] {
		j.note(oldState, name, "on %d", h.ID)
	}
	if j.op.name == "shutdown" && j.succeeded(cluster.Disable) && !slices.Contains(j.wanted(), name) {
		j.note(revived, name, "on %d", h.ID)
	}
	j.on[name] = h
}

// ended judges the end of a guest.
func (j *judge) ended(h *host, name string) {
	delete(j.on, name)
	j.downOn[name] = h
	crashes := slices.ContainsFunc(j.strikes, func(k strike) bool { return k.has(crashesVM) && k.at == j.s.now })
	if !slices.Contains(j.wanted(), name) || j.s.now < j.begins() || crashes || j.struck(h, killsGuests) {
		return
	}
	graceful := func(o *op) bool { a, ok := o.task.Action.(rgmanager.Stop); return ok && a.Service == name && !a.Hard }
	switch {
	case h.proc == nil || !h.proc.shutsDownAtExit && !slices.ContainsFunc(h.proc.tasks, graceful):
		j.note(switchedOff, name, "on %d", h.ID)
	case !h.shutdown: // else the administrator has asked for it
		j.note(shutDown, name, "on %d", h.ID)
	}
}

// passSecond returns the guests that do not work after one more second.
func (j *judge) passSecond() (down []string) {
	s := j.s
	s.run(s.now + 1000)
	for _, name := range slices.Sorted(maps.Keys(j.on)) {
		if h := j.on[name]; h.Runs[name] == nil { // its host has lost power
			j.ended(h, name)
		}
	}
	j.endReboot()
	for _, name := range j.wanted() {
		h := j.on[name]
		works := h != nil && h.Runs[name].Health.Fault == "" && !h.Broken(name, "io", "storage", "uplink")
		if works {
			j.lastWorked[name] = h
		} else if s.now > j.begins() {
			down, j.downOn[name] = append(down, name), j.lastWorked[name]
			if slices.ContainsFunc(s.hosts, j.couldStart) {
				j.downFor[name]++
			}
		}
	}
	return down
}

// endReboot boots the host that the operation has shut down, unless that host has no power.
func (j *judge) endReboot() {
	h := j.s.hosts[j.actor()-1]
	if due := j.op.name == "reboot" && h.Boots == 1 && !h.powered && j.s.now > h.offAt+30_000; !due || j.rebooted {
		return
	}
	j.rebooted = true
	blackout := slices.ContainsFunc(j.strikes, func(k strike) bool { return k.name == "power" && k.at < j.s.now })
	if !blackout && !j.struck(h, staysDead) {
		j.do("up N", j.actor())
	}
}

// atRest reports whether nothing is under way that could still harm a guest.
func (j *judge) atRest() bool {
	for _, h := range j.s.hosts {
		p := h.proc
		mayHaveLost := j.nodes() == 2 && j.struck(j.s.hosts[1], cutsOff)
		if len(h.Runs) == 0 && (j.struck(h, staysDead|cutsOff) || mayHaveLost) {
			continue
		}
		if p == nil || !p.hasQuorum() || !p.core.InStep() || len(p.evictionPendingSince) > 0 || p.core.Leaving() || p.awaitsReply() {
			return false
		}
		m := p.core.Manager()
		if slices.ContainsFunc(m.Names(), func(name string) bool { return m.Activity(name) != "" }) || len(h.DiskMoves()) > 0 {
			return false
		}
		if m.Rolling != nil && j.s.now%5000 == 0 { // the status is expensive
			if plan := m.Status(h.ID).Reboot; plan.Open() && plan.State != cluster.PlanStopped {
				return false
			}
		}
	}
	return true
}

// await runs from a time on until all has been well for `calm`, or the patience ends. It returns the guests that are down.
func (j *judge) await(from, calm int64) (down []string) {
	for well := from; j.s.now < min(well+calm, from+patience) && j.s.broken == nil; {
		if down = j.passSecond(); j.s.now > from && (len(down) > 0 || !j.atRest()) {
			well = j.s.now
		}
	}
	return down
}

// explain returns what the nodes show about a guest.
func (j *judge) explain(name string) string {
	text := fmt.Sprintf("runs on %v", j.s.runsOn(name))
	for _, h := range j.s.hosts {
		if h.proc == nil || h.proc.core.Manager() == nil {
			continue
		}
		m := h.proc.core.Manager()
		if !h.proc.hasQuorum() {
			text += fmt.Sprintf("; %d has no quorum, stale %v", h.ID, m.Stale.Waits())
			continue
		}
		for _, svc := range m.Status(h.ID).Services {
			if svc.Name == name {
				text += fmt.Sprintf("; %d shows %s %s %v", h.ID, svc.State, m.Activity(name), svc.Incident)
			}
		}
		break
	}
	return text
}
