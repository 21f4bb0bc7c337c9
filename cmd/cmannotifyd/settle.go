package main

import (
	"slices"
	"time"

	"fangnetz/internal/model/alarm"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/hardstop"
)

// The message about hard stops waits, so that one message has all guests of a failure, and what became of them.
const (
	quietTime   = 10 * time.Second // without further stops, in a settled cluster
	restartTime = time.Minute      // replaces quietTime while a service has not been restarted
	settleTime  = 5 * time.Minute  // the longest wait, which hosts may need to boot after a power failure

	// After loopStops reported stops of a guest within loopWindow, its further stops are collected for loopTime.
	loopStops  = 3
	loopWindow = time.Hour
	loopTime   = 30 * time.Minute
)

// batch times the hard stops that one script has yet to report.
type batch struct {
	size       int
	began      time.Time
	quietSince time.Time
	retry
}

// due takes the stops of the batch and those that the script has reported, and says whether to send the message now.
func (b *batch) due(untold, told []hardstop.Stop, f alarm.Facts, now time.Time) bool {
	if len(untold) == 0 {
		*b = batch{}
		return false
	}
	if b.began.IsZero() {
		b.began = now
	}
	ofHost := slices.ContainsFunc(untold, hardstop.Stop.OfHost)
	if len(untold) > b.size || !f.Status.Quorate || ofHost && expectsNodes(f.Status) {
		b.quietSince = now
	}
	b.size = len(untold)
	waited, quiet := now.Sub(b.began), now.Sub(b.quietSince)
	switch {
	case now.Before(b.NotBefore):
		return false
	case !ofHost && loops(untold, told):
		return waited >= loopTime
	case waited >= settleTime:
		return true
	case slices.ContainsFunc(untold, notRestarted):
		return quiet >= restartTime
	}
	return quiet >= quietTime
}

func notRestarted(s hardstop.Stop) bool { return s.Service != "" && s.RestartedOn == 0 }

// expectsNodes reports whether a node is about to join or to be fenced. Either can add stops.
func expectsNodes(st cluster.Status) bool {
	joins := func(m cluster.Member) bool { return m.Online && !m.QuorumDevice && !m.Manager }
	return len(st.Fencing) > 0 || slices.ContainsFunc(st.Members, joins)
}

// loops reports whether all stops of a batch are of guests that keep stopping in the same way.
func loops(untold, told []hardstop.Stop) bool {
	type way struct {
		service string
		kind    hardstop.Kind
	}
	first, earlier := untold[0].At, map[way]int{}
	for _, s := range untold {
		first = min(first, s.At)
	}
	for _, s := range told {
		if first-s.At < loopWindow.Milliseconds() {
			earlier[way{s.Service, s.Kind}]++
		}
	}
	return !slices.ContainsFunc(untold, func(s hardstop.Stop) bool { return earlier[way{s.Service, s.Kind}] < loopStops })
}
