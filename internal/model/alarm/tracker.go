package alarm

import (
	"maps"
	"slices"
	"time"

	"fangnetz/internal/model/cluster"
)

// Change is the beginning or the end of an alarm.
type Change struct {
	Alarm
	Ended bool
	Since time.Time // when Ended or the delay last changed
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
}

// Observe takes new facts.
func (t Tracker) Observe(f Facts, now time.Time) {
	current, remains := map[string]Alarm{}, map[string]bool{}
	for _, a := range List(f) {
		if first, ok := current[a.Key()]; ok {
			first.Text += "; " + a.Text
			current[a.Key()] = first
		} else if a.Severity != Notice {
			current[a.Key()] = a
		}
	}
	for _, a := range f.conditions() {
		remains[a.Key()] = true
	}
	for key, a := range current {
		if t[key] == nil {
			t[key] = &tracked{Change: Change{Since: now}}
		}
		if t[key].Delay != a.Delay {
			t[key].Since = now
		}
		t[key].Alarm, t[key].Ended = a, false
	}
	for key, open := range t {
		switch _, listed := current[key]; {
		case listed:
		case !open.reported:
			delete(t, key)
		case remains[key] || !f.wouldShow(open.Alarm):
			open.Ended = false
		case !open.Ended:
			open.Ended, open.Since = true, now
		}
	}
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
		if due, open.reported = append(due, open.Change), true; open.Ended {
			delete(t, key)
		}
	}
	return due
}

// Reported returns the alarms whose beginning has been due, and whose end has not.
func (t Tracker) Reported() (all []Alarm) {
	for _, key := range slices.Sorted(maps.Keys(t)) {
		if t[key].reported {
			all = append(all, t[key].Alarm)
		}
	}
	return all
}

// Resume takes an alarm that an earlier Tracker has reported. Of its Kind, only the code and the severity are used.
func (t Tracker) Resume(a Alarm) {
	severity := a.Severity
	a.Kind = kindOf(a.Code)
	a.Severity = severity
	t[a.Key()] = &tracked{Change: Change{Alarm: a}, reported: true}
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
