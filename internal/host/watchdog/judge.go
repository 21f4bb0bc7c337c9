package watchdog

import "time"

// judge decides what is to be done, without clock and processes. Its times are
// those of CLOCK_MONOTONIC.
type judge struct {
	timeout   time.Duration // T
	fed       time.Duration // when cmand was last well
	last      time.Duration // when look was last called
	grace     time.Duration // until then nothing is done: this process had been asleep
	suspended bool          // Config.Suspended
	graced    bool          // there has been a grace since fed
	hungry    time.Duration // since then there is no food; 0: there is
	runs      time.Duration // since then something runs, or may, though there is no food; 0: nothing does
}

// sighting is what a look at the processes has found.
type sighting struct {
	at   time.Duration // when it began
	runs bool          // a managed VM runs, or it is unknown whether one does
}

// verdict is what is to be done now.
type verdict struct {
	pet    bool // the watchdog device
	kill   bool // every machine
	reboot bool
}

// lateTime is how long this process may be kept from running before that
// counts as sleep: it may have food waiting that it has not seen.
const lateTime = 2 * time.Second

// killTime is how often what runs without food is killed again.
func (j *judge) killTime() time.Duration { return min(time.Second, j.timeout/10) }

// feed takes food of the time at. Food may be old: after a sleep there is much
// of it, the latest last, so that it does not end a grace.
func (j *judge) feed(at time.Duration) {
	if at > j.fed {
		j.fed, j.graced = at, false
	}
}

// look is to be called every killTime at least; seen is the latest sighting.
//
// After a sleep cmand has FeedTime to say that it is well, once: a host that
// is slow all the time must not put off the end.
//
// What appears after T is killed at once, and has T/4 to be gone.
func (j *judge) look(now time.Duration, seen sighting) verdict {
	if j.last != 0 && now-j.last > lateTime && !j.graced {
		j.grace, j.graced = now+FeedTime, true
	}
	j.last = now
	if j.suspended {
		j.feed(now)
	}
	if now < j.grace || now-j.fed < j.timeout/2 {
		j.hungry, j.runs = 0, 0
		return verdict{pet: true}
	}
	if j.hungry == 0 {
		j.hungry = now
	}
	known := seen.at >= j.hungry && now-seen.at < 5*j.killTime()
	if known && !seen.runs {
		j.runs = 0
		return verdict{pet: true, kill: true}
	}
	if j.runs == 0 {
		j.runs = now
	}
	if now >= max(j.fed+j.timeout, j.runs+j.timeout/4) {
		return verdict{reboot: true}
	}
	return verdict{pet: true, kill: true}
}
