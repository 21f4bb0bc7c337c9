package alarm

import (
	"maps"
	"slices"
	"time"

	"fangnetz/internal/model/cluster"
)

// Change is the beginning, the growth or the end of an alarm.
type Change struct {
	Alarm
	Ended bool
	Since time.Time // when Ended or the delay last changed; for a growth, when the last of Further was affected
	// Further has the guests by which a reported alarm has grown, sorted.
	Further []string
}

// Wait returns how long a notification waits after Since.
func (c Change) Wait() time.Duration {
	if c.Ended {
		return IncidentDelay
	}
	return c.Alarm.Wait()
}

// Tracker turns a series of Facts into one beginning and one end of each alarm. Its key is Alarm.Key.
type Tracker map[string]*tracked

type tracked struct {
	Change
	reported bool // the beginning has been reported
	// guests follows Alarm.Affects. It is nil from a Resume without guests until the alarm is next observed.
	guests map[string]*guest
}

// guest is one name in Alarm.Affects.
type guest struct {
	since    time.Time // when it was affected, or the alarm's delay last changed
	reported bool
	repaired time.Time // since when a reported guest has not been affected, or zero
}

// Observe takes new facts.
func (t Tracker) Observe(f Facts, now time.Time) {
	current := map[string]Alarm{}
	remains := map[string][]string{} // the guests of each condition, also of one that is not listed
	for _, a := range List(f) {
		if first, ok := current[a.Key()]; ok {
			first.lines = slices.Concat(first.Lines(), a.Lines())
			first.Text += "; " + a.Text
			first.Affects = slices.Concat(first.Affects, a.Affects)
			current[a.Key()] = first
		} else if a.Severity != Notice {
			current[a.Key()] = a
		}
	}
	for _, a := range f.conditions() {
		remains[a.Key()] = append(remains[a.Key()], a.Affects...)
	}
	for key, a := range current {
		if t[key] == nil {
			t[key] = &tracked{Change: Change{Since: now}, guests: map[string]*guest{}}
		}
		if t[key].Delay != a.Delay {
			t[key].restartDelay(now)
		}
		t[key].Alarm, t[key].Ended = a, false
		t[key].addGuests(now)
	}
	for key, open := range t {
		a, listed := current[key]
		hidden, persists := remains[key]
		unknown := !f.wouldShow(open.Alarm)
		moves := func(name string) bool { return inTransit(f.Status.Service(name)) }
		open.dropGuests(a.Affects, now, func(name string) bool { return unknown || slices.Contains(hidden, name) || moves(name) })
		switch {
		case listed:
		case !open.reported:
			delete(t, key)
		case persists || unknown || slices.ContainsFunc(open.guestsWith(true), moves):
			open.Ended = false
		case !open.Ended:
			open.Ended, open.Since = true, now
		}
	}
}

func (open *tracked) restartDelay(now time.Time) {
	open.Since = now
	for _, g := range open.guests {
		g.since = now
	}
}

// addGuests takes the guests of a listed alarm.
func (open *tracked) addGuests(now time.Time) {
	resumed := open.guests == nil
	if resumed {
		open.guests = map[string]*guest{}
	}
	for _, name := range open.Affects {
		if open.guests[name] == nil {
			open.guests[name] = &guest{since: now, reported: resumed}
		}
	}
}

// dropGuests forgets the guests that are no longer listed. Like an alarm, a reported guest stays while it may be
// affected, and for IncidentDelay after that.
func (open *tracked) dropGuests(listed []string, now time.Time, mayBeAffected func(name string) bool) {
	for name, g := range open.guests {
		switch {
		case slices.Contains(listed, name), g.reported && mayBeAffected(name):
			g.repaired = time.Time{}
		case g.reported && g.repaired.IsZero():
			g.repaired = now
		case !g.reported, now.Sub(g.repaired) >= IncidentDelay:
			delete(open.guests, name)
		}
	}
}

// inTransit reports whether a service is on its way to a node. The protection report omits it meanwhile.
func inTransit(s cluster.Service) bool {
	return slices.Contains([]cluster.State{cluster.Migrating, cluster.Stopping, cluster.Starting}, s.State)
}

// Due returns the changes that have lasted long enough. A change for which `early` holds does not wait.
func (t Tracker) Due(now time.Time, early func(Change) bool) []Change {
	return t.DueAfter(now, func(c Change) time.Duration {
		if early(c) {
			return 0
		}
		return c.Wait()
	})
}

// DueAfter is Due with the caller's delays.
func (t Tracker) DueAfter(now time.Time, wait func(Change) time.Duration) (due []Change) {
	for _, key := range slices.Sorted(maps.Keys(t)) {
		open := t[key]
		if news := open.Ended == open.reported; !news || now.Sub(open.Since) < wait(open.Change) {
			continue
		}
		open.reportGuests()
		if due, open.reported = append(due, open.Change), true; open.Ended {
			delete(t, key)
		}
	}
	return due
}

// Grown returns the reported alarms that have affected a further guest for the caller's delay, and for at least
// IncidentDelay. Each change also has the further guests whose delay has not passed, so that several cost one message.
func (t Tracker) Grown(now time.Time, wait func(Change) time.Duration) (due []Change) {
	for _, key := range slices.Sorted(maps.Keys(t)) {
		open := t[key]
		growth, isDue := Change{Alarm: open.Alarm}, false
		for _, name := range open.guestsWith(false) {
			since := open.guests[name].since
			growth.Further = append(growth.Further, name)
			if since.After(growth.Since) {
				growth.Since = since
			}
			isDue = isDue || now.Sub(since) >= max(wait(open.Change), IncidentDelay)
		}
		if open.reported && isDue {
			open.reportGuests()
			due = append(due, growth)
		}
	}
	return due
}

func (open *tracked) reportGuests() {
	for _, g := range open.guests {
		g.reported = true
	}
}

// guestsWith returns the sorted guests that have, or have not, been reported. It is nil only if open.guests is.
func (open *tracked) guestsWith(reported bool) []string {
	if open.guests == nil {
		return nil
	}
	names := []string{}
	for name, g := range open.guests {
		if g.reported == reported {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// Reported returns the alarms whose beginning has been due, and whose end has not. Affects has the reported guests.
func (t Tracker) Reported() (all []Alarm) {
	for _, key := range slices.Sorted(maps.Keys(t)) {
		if t[key].reported {
			a := t[key].Alarm
			a.Affects = t[key].guestsWith(true)
			all = append(all, a)
		}
	}
	return all
}

// Resume takes an alarm that an earlier Tracker has reported. Of its Kind, only the code and the severity are used.
// If Affects is nil, the guests that the alarm has when it is next observed count as reported.
func (t Tracker) Resume(a Alarm) {
	severity := a.Severity
	a.Kind = kindOf(a.Code)
	a.Severity = severity
	open := &tracked{Change: Change{Alarm: a}, reported: true}
	if a.Affects != nil {
		open.addGuests(time.Time{})
	}
	t[a.Key()] = open
}

// wouldShow reports whether the facts would show an alarm if it still applied. Missing data ends no alarm.
func (f Facts) wouldShow(a Alarm) bool {
	st := &f.Status
	switch {
	case f.NoStatus != "":
		return false
	case a.scope == ofNode:
		return a.Code != DeviceFault || st.Device == nil || st.Device.Voting
	case !st.Quorate:
		return false
	case a.scope == ofService:
		s := st.Service(a.Service)
		settled := slices.Contains([]cluster.State{0, cluster.Started, cluster.Stopped, cluster.Disabled}, s.State) // 0 if it was removed
		return monitored(st, s) && settled && !s.Booting && !outOfService(s)
	}
	absent := slices.ContainsFunc(st.Members, func(m cluster.Member) bool { return m.Name == a.Subject && !m.Manager })
	if a.scope == ofReport {
		return f.Report != nil && !absent && !rolling(*st) && !slices.Contains(f.Report.FenceUnchecked, a.Subject)
	}
	return !absent || a.Code == NodeOffline || a.Code == FencingFailed
}
