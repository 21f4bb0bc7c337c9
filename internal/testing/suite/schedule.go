package main

import (
	"cmp"
	"slices"
	"sync"
	"time"
)

// shortestFirst orders entries by their recorded durations, so that most failures show early. An
// entry that has never passed comes first. Those that run alone come last, so that the machine
// need not drain for each of them.
func shortestFirst(entries []entry, table results) {
	slices.SortStableFunc(entries, func(a, b entry) int {
		switch {
		case a.alone && !b.alone:
			return 1
		case b.alone && !a.alone:
			return -1
		}
		return cmp.Compare(table[a.name].seconds, table[b.name].seconds)
	})
}

// longestWaitingFirst orders entries so that a run resumes where the last one ended.
func longestWaitingFirst(entries []entry, table results) {
	slices.SortStableFunc(entries, func(a, b entry) int { return table[a.name].began.Compare(table[b.name].began) })
}

// withinBudget returns the first entries, as many as can start within the budget by their recorded durations. The
// others then need no setup.
func withinBudget(entries []entry, table results, o longOptions) []entry {
	const unknown = 20 // seconds; most entries take longer
	var planned time.Duration
	for i, e := range entries {
		if planned >= o.budget {
			return entries[:i]
		}
		planned += time.Duration(cmp.Or(table[e.name].seconds, unknown)*e.share(o.jobs)) * time.Second / time.Duration(o.jobs)
	}
	return entries
}

// share returns how many of the jobs the entry occupies.
func (e entry) share(jobs int) int {
	switch {
	case e.alone:
		return jobs
	case e.heavy:
		return min(2, jobs)
	}
	return 1
}

// dispatch runs entries in order, at most jobs at a time. It calls begin when an entry could
// start, and runs the entry if that returns true.
func dispatch(entries []entry, jobs int, begin func(entry) bool, run func(entry)) {
	var running sync.WaitGroup
	slots := make(chan struct{}, jobs)
	for _, e := range entries {
		needed := e.share(jobs)
		for range needed {
			slots <- struct{}{}
		}
		admitted := begin(e)
		running.Go(func() {
			if admitted {
				run(e)
			}
			for range needed {
				<-slots
			}
		})
	}
	running.Wait()
}
