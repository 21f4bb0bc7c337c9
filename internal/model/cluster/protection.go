package cluster

import (
	"fmt"
	"slices"
	"strings"
)

// Protection predicts what the failure of each node would do to the started services.
type Protection struct {
	// Services is the number of services that were examined.
	Services int    `json:"services"`
	Risks    []Risk `json:"risks"`
	// Pinned are the services that cluster.conf allows on one node only. They are not examined.
	Pinned []string `json:"pinned,omitempty"`
	// Unproven are the <service>s with a standby node on which neither a check nor a start has shown that they run.
	Unproven []string `json:"unproven,omitempty"`
	// FenceUnchecked are the nodes whose fence devices have not been queried yet.
	FenceUnchecked []string `json:"fence_unchecked,omitempty"`
	// FenceUnproven are the nodes with a power method that is not proven to switch that very node.
	FenceUnproven []string `json:"fence_unproven,omitempty"`
	// WatchdogUnproven are the nodes whose watchdog device has not had its real test.
	WatchdogUnproven []string `json:"watchdog_unproven,omitempty"`
	// Defects count even if no started service is at risk.
	Defects []Defect `json:"defects,omitempty"`
	// FencedOnlyByBMC are the nodes that cannot be fenced after a power failure. Risks assumes that they can.
	FencedOnlyByBMC []string `json:"fenced_only_by_bmc,omitempty"`
	// RunningDisabled are the disabled services that were started outside the cluster. They are not examined.
	// A service stays listed until it is enabled or disabled again, because the cluster does not monitor it.
	RunningDisabled []string `json:"running_disabled,omitempty"`
}

// Risk names services that would not survive the failure of a node.
type Risk struct {
	Node     string   `json:"node"`
	Kind     RiskKind `json:"kind"`
	Services []string `json:"services"`
	Cause    string   `json:"cause"`
}

// RiskKind classifies a Risk.
type RiskKind string

// The kinds of risks.
const (
	RiskQuorum     RiskKind = "quorum"
	RiskFencing    RiskKind = "fencing"
	RiskSuspended  RiskKind = "suspended" // failover is suspended by a freeze, clusvcadm -l or maintenance mode
	RiskMemory     RiskKind = "memory"
	RiskOvercommit RiskKind = "overcommit" // the default placement policy restarts the VM on a node that lacks the memory
	RiskUnshared   RiskKind = "unshared"   // the VM has a local disk, so it restarts without its current data
	RiskNetwork    RiskKind = "network"    // the VM restarts on a node that has lost an uplink
	RiskMedium     RiskKind = "medium"     // the VM restarts with an empty CD drive
	RiskLeftOut    RiskKind = "left-out"   // the VM restarts without a hot-plugged disk
	RiskPlacement  RiskKind = "placement"  // no node is eligible and ready
)

// String returns the risk as a sentence.
func (r Risk) String() string {
	effect := "cannot restart"
	switch r.Kind {
	case RiskQuorum:
		effect = "will stop"
	case RiskUnshared:
		effect = "will restart without current data"
	case RiskNetwork:
		effect = "will restart without a network"
	case RiskMedium:
		effect = "will restart with an empty CD drive"
	case RiskLeftOut:
		effect = "will restart without a disk"
	case RiskOvercommit:
		effect = "will restart without enough memory"
	}
	return fmt.Sprintf("If %s fails, %s %s: %s.", r.Node, Abbreviate(r.Services), effect, strings.TrimSuffix(r.Cause, "."))
}

// Unprotected returns the services that are at risk, sorted.
func (p Protection) Unprotected() []string {
	var names []string
	for _, r := range p.Risks {
		names = append(names, r.Services...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Summary returns one sentence that states whether every service is protected.
func (p Protection) Summary() string {
	switch {
	case len(p.Risks) > 0:
		return fmt.Sprintf("At risk if a node fails: %d of %s.", len(p.Unprotected()), Plural(p.Services, "started service"))
	case len(p.Defects) > 0:
		return "Fencing, migration or storage has " + Plural(len(p.Defects), "known defect") + "."
	case len(p.Pinned) > 0:
		return "No started service is at risk except " + Abbreviate(p.Pinned) + ", which can run on one node only."
	case len(p.Unproven) > 0:
		return "No started service is known to be at risk. The failover of " + Abbreviate(p.Unproven) + " is unproven."
	case p.Services == 0:
		return "No services are started."
	}
	return "Every started service would survive the failure of any one node."
}

// Abbreviate lists the first few names and counts the rest.
func Abbreviate(names []string) string {
	const shown = 4
	if len(names) <= shown+1 {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
}

// Forecast is the cluster after some nodes have failed or joined.
type Forecast struct {
	Quorate bool    `json:"quorate"`
	Fates   []Fate  `json:"services,omitempty"`
	Steps   []Entry `json:"steps,omitempty"` // their times have no meaning
}

// Fate is one service in a Forecast.
type Fate struct {
	Service string `json:"name"`
	State   State  `json:"state"`
	Owner   NodeID `json:"owner"`
	Problem string `json:"problem,omitempty"` // why it would not run, or not correctly
}

// Impact is the forecast of what an update of cluster.conf does to one service.
type Impact struct {
	Service   string `json:"name"`
	From      string `json:"from,omitempty"`    // the node that runs it now
	To        string `json:"to,omitempty"`      // the node that runs it afterwards; a start may choose an equal one
	Stops     bool   `json:"stops,omitempty"`   // it is stopped, even if it is then started again
	Frozen    bool   `json:"frozen,omitempty"`  // it is frozen now
	Suspected string `json:"may_run,omitempty"` // the nodes that may be running it, if none is known to
	// Released is set if the VM leaves cluster.conf, and its guest is left alone. Advice is what that guest then needs.
	Released bool   `json:"released,omitempty"`
	Advice   string `json:"advice,omitempty"`
	// StopsLater is set if the update has it stopped when a pending fencing has succeeded.
	StopsLater bool `json:"stops_later,omitempty"`
	// Problem is why it does not run afterwards, or else the rule that it then breaks by running on To.
	Problem string `json:"problem,omitempty"`
	// Later is its first move after the update. MovesAnyway is set if that move also happens without the update.
	Later       LaterMove `json:"later,omitzero"`
	MovesAnyway bool      `json:"moves_anyway,omitempty"`
}

// LaterMove is a move that waits for the end of a failback_delay.
type LaterMove struct {
	Service string `json:"name"`
	From    string `json:"from"`
	To      string `json:"to,omitempty"`    // empty if the service does not start again
	Stops   bool   `json:"stops,omitempty"` // the move is no live migration
	At      int64  `json:"at"`              // seconds since the epoch
}

// When says when the move begins.
func (l LaterMove) When() string {
	return "at about " + Clock(l.At) + ", when failback_delay ends"
}

// String words the move like a step of a dry run.
func (l LaterMove) String() string {
	switch {
	case l.To == "":
		return fmt.Sprintf("%s: stop %s on %s", l.When(), l.Service, l.From)
	case l.Stops:
		return fmt.Sprintf("%s: stop %s on %s, and start it on %s", l.When(), l.Service, l.From, l.To)
	}
	return fmt.Sprintf("%s: migrate %s from %s to %s", l.When(), l.Service, l.From, l.To)
}
