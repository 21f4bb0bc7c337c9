// Package hardstop keeps the account of the guests that were switched off hard: which, when and why. cmand collects
// it, and luci and cmannotifyd show it.
//
// No node sees every case. The owner of a guest knows that it has destroyed it, that QEMU has died, or that its own
// host went down. The other members know that they have fenced the owner. Each member therefore keeps a [Ledger], and
// the members exchange their [Stop]s. Several reports about one run of a guest merge into one.
package hardstop

import (
	"cmp"
	"slices"
	"time"

	"fangnetz/internal/model/cluster"
)

// Recent is how long a Stop is displayed, and how long it can wait for its mail. It covers a weekend.
const Recent = 72 * time.Hour

// Kind is the way in which a run has ended.
type Kind string

// The kinds.
const (
	Died      Kind = "died"      // QEMU has ended, and cmand did not ask for that
	HostDown  Kind = "host_down" // the host went down while cmand ran
	Destroyed Kind = "destroyed" // cmand or its watchdog process has killed the guest
	Fenced    Kind = "fenced"
)

// precedence lists the kinds so that each can be a consequence of a later one.
var precedence = []Kind{Died, HostDown, Destroyed, Fenced}

// Stop is one run of a service that has ended without a shutdown. All times are in milliseconds since the epoch.
type Stop struct {
	Service  string         `json:"service,omitempty"` // empty in the one Stop that stands for a fencing itself
	Node     cluster.NodeID `json:"node"`
	NodeName string         `json:"node_name"`
	Cause
	// Noticed is when the first member has learned of the stop.
	Noticed int64 `json:"noticed"`
	// Since and Seen identify the run. They are two cluster times at which it was known to be running.
	Since int64 `json:"since"`
	Seen  int64 `json:"seen"`
	// RestartedOn is the node of the next run, or 0.
	RestartedOn cluster.NodeID `json:"restarted_on,omitempty"`
	RestartedAt int64          `json:"restarted_at,omitempty"`
	// DestroyedAt is when the node itself has killed the guest, or 0. A node that was cut off reports that on its return.
	DestroyedAt int64 `json:"destroyed_at,omitempty"`
	// Survived is set if the guest had migrated away. Such a stop is never shown. It cancels other reports of the run.
	Survived bool `json:"survived,omitempty"`
	// Told lists the notification scripts that have reported the stop, sorted.
	Told []string `json:"told,omitempty"`
}

// Cause says when and why a run has ended.
type Cause struct {
	Kind Kind `json:"kind"`
	// At is the time of the failure. For HostDown, it is the last time at which the host is known to have been up.
	At        int64  `json:"at"`
	Reason    string `json:"reason,omitempty"`
	Requested bool   `json:"requested,omitempty"` // an administrator or a program outside cmand has asked for it
	FencedAt  int64  `json:"fenced_at,omitempty"`
	Means     string `json:"means,omitempty"`   // of the fencing, such as "by its watchdog"
	CutOff    bool   `json:"cut_off,omitempty"` // the fenced node was still running after it had left the cluster
}

// OfHost reports whether the node has failed, and not only a guest.
func (c Cause) OfHost() bool { return c.Kind == Fenced || c.Kind == HostDown }

// NeedsMessage reports whether the administrator is told of the stop. Whoever forces a guest off knows which one has
// ended, but whoever requests a fencing may not.
func (s Stop) NeedsMessage() bool { return !s.Requested || s.Kind == Fenced && s.Service != "" }

// IsRecent reports whether the stop is younger than Recent.
func (s Stop) IsRecent(now time.Time) bool { return now.Sub(time.UnixMilli(s.Noticed)) < Recent }

// SameRun reports whether two stops describe one event.
func (s Stop) SameRun(o Stop) bool {
	return s.Service == o.Service && s.Node == o.Node && s.Since <= o.Seen && o.Since <= s.Seen
}

// merge combines two reports of one run. The result does not depend on their order, so the members converge.
func (s Stop) merge(o Stop) Stop {
	s.DestroyedAt, s.Survived = max(s.destroyedAt(), o.destroyedAt()), s.Survived || o.Survived
	if o.Cause.compare(s.Cause) < 0 {
		s.Cause = o.Cause
	}
	earlierRestart := cmp.Or(cmp.Compare(o.RestartedAt, s.RestartedAt), cmp.Compare(o.RestartedOn, s.RestartedOn)) < 0
	if s.RestartedOn == 0 || o.RestartedOn != 0 && earlierRestart {
		s.RestartedOn, s.RestartedAt = o.RestartedOn, o.RestartedAt
	}
	s.NodeName = max(s.NodeName, o.NodeName)
	s.Noticed, s.Since, s.Seen = min(s.Noticed, o.Noticed), min(s.Since, o.Since), max(s.Seen, o.Seen)
	s.Told = slices.Compact(slices.Sorted(slices.Values(slices.Concat(s.Told, o.Told))))
	return s
}

func (s Stop) destroyedAt() int64 {
	if s.Kind == Destroyed {
		return max(s.At, s.DestroyedAt)
	}
	return s.DestroyedAt
}

// compare orders causes totally, the better explanation first.
func (c Cause) compare(o Cause) int {
	first := func(preferred bool) int {
		if preferred {
			return 0
		}
		return 1
	}
	return cmp.Or(slices.Index(precedence, o.Kind)-slices.Index(precedence, c.Kind), cmp.Compare(c.Kind, o.Kind), first(c.Requested)-first(o.Requested),
		first(c.CutOff)-first(o.CutOff), cmp.Compare(c.At, o.At), cmp.Compare(c.FencedAt, o.FencedAt), cmp.Compare(c.Reason, o.Reason), cmp.Compare(c.Means, o.Means))
}
