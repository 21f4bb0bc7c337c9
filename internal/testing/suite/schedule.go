package main

import (
	"cmp"
	"slices"
	"sync"
)

// shortestFirst orders entries by their recorded durations, so that most failures show early. An
// entry that has never passed comes first. Those that run alone come last, so that the machine
// need not drain for each of them.
func shortestFirst(entries []entry, results map[string]result) {
	slices.SortStableFunc(entries, func(a, b entry) int {
		switch {
		case a.alone && !b.alone:
			return 1
		case b.alone && !a.alone:
			return -1
		}
		return cmp.Compare(results[a.name].Seconds, results[b.name].Seconds)
	})
}

// longestWaitingFirst orders the searches, so that a run resumes where the last one ended.
func longestWaitingFirst(entries []entry, results map[string]result) {
	slices.SortStableFunc(entries, func(a, b entry) int { return results[a.name].Began.Compare(results[b.name].Began) })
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
