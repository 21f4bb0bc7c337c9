package alarm

import (
	"slices"
	"time"

	"fangnetz/internal/model/cluster"
)

// Ages holds when each transient condition began. cmand keeps it, because clustat --check has no memory.
type Ages map[string]time.Time

// Update takes a new status, and returns the value for Status.Lasting.
func (ages *Ages) Update(st cluster.Status, now time.Time) []string {
	next, keys := Ages{}, []string{}
	for _, a := range (Facts{Status: st}).conditions() {
		if !a.Transient {
			continue
		}
		since, known := (*ages)[a.Key()]
		if !known || a.Explained { // the delay begins when the cause has ended
			since = now
		}
		if next[a.Key()] = since; now.Sub(since) >= a.Delay {
			keys = append(keys, a.Key())
		}
	}
	*ages = next
	slices.Sort(keys)
	return slices.Compact(keys)
}
