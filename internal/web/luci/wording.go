package luci

import (
	"cmp"
	"strings"
	"time"

	"fangnetz/internal/model/cluster"
)

// phrase words one kind of history entry. The sentence is `done` or "Could not " + `do`, followed by `rest`. Without
// `do`, it does not depend on the result. `rest` has these placeholders:
//
//	{service}     the service
//	{way}         "from node1 to node2", "on node1" or nothing
//	{from}, {to}  one node
//	{reason}      the reason, which is then not repeated below the sentence
type phrase struct{ done, do, rest string }

var phrases = map[cluster.EntryKind]phrase{
	cluster.Enable.Entry():     {"Started", "start", "{service} {way}"},
	cluster.Disable.Entry():    {"Disabled", "disable", "{service} {way}"},
	cluster.Stop.Entry():       {"Stopped", "stop", "{service} {way}"},
	cluster.Relocate.Entry():   {"Relocated", "relocate", "{service} {way}"},
	cluster.Migrate.Entry():    {"Migrated", "migrate", "{service} {way}"},
	cluster.Restart.Entry():    {"Restarted", "restart", "{service} {way}"},
	cluster.Freeze.Entry():     {"Stopped monitoring", "stop monitoring", "{service} {way}"},
	cluster.Unfreeze.Entry():   {"Resumed monitoring", "resume monitoring", "{service} {way}"},
	cluster.Convalesce.Entry(): {"Repaired", "repair", "{service} {way}"},
	cluster.Pause.Entry():      {"Paused", "pause", "{service} {way}"},
	cluster.Resume.Entry():     {"Resumed", "resume", "{service} {way}"},
	cluster.Reset.Entry():      {"Reset", "reset", "{service} {way}"},
	cluster.ForceOff.Entry():   {"Switched off", "switch off", "{service} {way}"},

	cluster.EntryStart:         {"Started", "start", "{service} {way}"},
	cluster.EntryManualStart:   {"Allowed", "allow", "a manual start of {service} {way}"},
	cluster.EntryRecover:       {"Recovered", "recover", "{service} {way}"},
	cluster.EntryFailback:      {"Moved", "move", "{service} back {way}"},
	cluster.EntryBalance:       {"Moved", "move", "{service} {way} to even out the load"},
	cluster.EntryLeave:         {"Stopped", "stop", "{service} {way}, because its node was leaving the cluster"},
	cluster.EntryRemove:        {"Removed", "remove", "{service} from the cluster"},
	cluster.EntryMoveDisk:      {"Moved", "move", "a disk of {service} {way}"},
	cluster.EntryRestore:       {"Restored", "restore", "an earlier record of {service}"},
	cluster.EntryAdopt:         {"Found", "", "{service} already running on {to}"},
	cluster.EntryDoubled:       {"Found", "", "{service} running on several nodes"},
	cluster.EntryDestroy:       {rest: "{service} ended without a shutdown {way}"},
	cluster.EntryHardStop:      {rest: "{service} ended without a shutdown on {from}"},
	cluster.EntryDegraded:      {rest: "{service} is degraded {way}"},
	cluster.EntryWait:          {rest: "{service} waits for other services before it starts {way}"},
	cluster.EntryReady:         {"Stopped waiting for", "", "{service} to become ready {way}"},
	cluster.EntryPostpone:      {"Postponed", "", "the move of {service} {way}"},
	cluster.EntryHold:          {rest: "A hold of {service} reached its time limit {way}"},
	cluster.EntryAnnounce:      {"Announced", "", "a reset of {from} because of {service}"},
	cluster.EntryEject:         {"Left out", "", "a drive or medium of {service} {way}"},
	cluster.EntryReplaceDisk:   {rest: "A disk of {service} has changed {way}"},
	cluster.EntryGrowDisk:      {rest: "A disk of {service} has grown {way}"},
	cluster.EntryLendDisk:      {"Lent", "", "a disk of {service} to another guest {way}"},
	cluster.EntryMoveDisplay:   {"Changed", "", "the display of {service} {way}"},
	cluster.EntryOwnDefinition: {"Ignored", "", "the local definition of {service} {way}"},
	cluster.EntryGuardOverride: {"Overrode", "", "the start guard for {service} {way}"},
	cluster.EntryRecord:        {rest: "The VM records differ between the nodes"},
	cluster.EntryConsoleOpen:   {"Opened", "", "the console of {service}"},
	cluster.EntryConsoleClose:  {"Closed", "", "the console of {service}"},

	cluster.Drain.Entry():        {"Drained", "drain", "{to}"},
	cluster.Undrain.Entry():      {"Returned", "return", "{to} to service"},
	cluster.EntryFence:           {"Fenced", "fence", "{to}"},
	cluster.EntryUnfence:         {"Unfenced", "unfence", "{to}"},
	cluster.EntryEvict:           {"Evicted", "evict", "{to} from the cluster"},
	cluster.EntryPowerOn:         {"Switched", "switch", "{to} on again"},
	cluster.EntryLeaveRequest:    {"Asked", "", "{to} to leave the cluster"},
	cluster.EntryRebootRequest:   {"Began", "begin", "a rolling reboot"},
	cluster.EntryCancelReboot:    {"Cancelled", "cancel", "the rolling reboot"},
	cluster.EntryReboot:          {"Rebooted", "reboot", "{to}"},
	cluster.EntryRebootSkipped:   {"Skipped", "", "the reboot of {to}"},
	cluster.EntryRebootCancelled: {"Cancelled", "", "the reboot of {to}"},

	cluster.Rebalance.Entry():      {"Rebalanced", "rebalance", "the cluster"},
	cluster.Lock.Entry():           {"Locked", "lock", "the cluster"},
	cluster.Unlock.Entry():         {"Unlocked", "unlock", "the cluster"},
	cluster.MaintenanceOn.Entry():  {"Began", "begin", "maintenance mode"},
	cluster.MaintenanceOff.Entry(): {"Ended", "end", "maintenance mode"},
	cluster.EntryShutdown:          {"Began", "", "to shut down the cluster"},
	cluster.EntryUpdate:            {"Updated", "update", "the configuration"},
	cluster.EntryExpected:          {rest: "The cluster now expects {reason}"},
	cluster.EntryQuorum:            {rest: "Quorum: {reason}"},
	cluster.EntryVote:              {rest: "{reason}"},
	cluster.EntryRing:              {rest: "{reason}"},
}

// movePhrases replace `phrases` in an entry about one service that a larger operation has moved.
var movePhrases = map[cluster.EntryKind]phrase{
	cluster.Drain.Entry():     {"Moved", "move", "{service} {way} to drain its node"},
	cluster.Undrain.Entry():   phrases[cluster.EntryFailback],
	cluster.Rebalance.Entry(): {"Moved", "move", "{service} {way} to rebalance the cluster"},
}

// phraseOf selects the phrase of an entry.
func phraseOf(e cluster.Entry) phrase {
	ph, known := phrases[e.What]
	move, moves := movePhrases[e.What]
	arrives := e.What == cluster.Enable.Entry() || e.What.Effect() == cluster.MovesLive || e.What == cluster.Relocate.Entry()
	switch {
	case !known: // a later release has written it
		return phrase{rest: string(e.What) + " {service} {way}"}
	case e.Found:
		return phrases[cluster.EntryAdopt]
	case e.What == cluster.EntryQuorum && e.Result == cluster.NoQuorum:
		return phrase{rest: "Lost quorum"}
	case e.What == cluster.EntryFence && !isFault(e) && e.Fencing().Kind == cluster.FencedByOverride:
		return phrase{"Confirmed", "", "that {to} is switched off"}
	case e.What == cluster.EntryReady && e.Result == cluster.Success:
		return phrase{rest: "{service} became ready {way}"}
	case e.What == cluster.EntryRecord && e.Service != "":
		return phrase{rest: "The records of {service} differ between the nodes"}
	case moves && e.Service != "":
		return move
	case arrives && !isFault(e) && changedNothing(e):
		return phrase{"Did not need to " + ph.do, "", "{service}"}
	}
	return ph
}

// worded is a history entry as the pages show it. The sentence is Before, Service and After.
type worded struct {
	Before, Service, After string
	By                     string // who has acted, and how long it took
	Why                    string
}

// Worded words a history entry.
func (p picture) Worded(e cluster.Entry) worded {
	ph, w := phraseOf(e), worded{Service: e.Service, By: p.actor(e)}
	failed := isFault(e) && e.Result != cluster.Warning
	if failed && ph.do != "" {
		ph.done = "Could not " + ph.do
	}
	starts := e.What == cluster.Enable.Entry() || e.What == cluster.EntryStart
	way := "on " + p.short(p.NodeName(cmp.Or(e.To, e.From)))
	switch {
	case e.From == 0 && e.To == 0:
		ph.rest = strings.Replace(ph.rest, " {way}", "", 1)
	case e.From != 0 && e.To != 0 && e.From != e.To && !starts:
		way = "from " + p.short(p.NodeName(e.From)) + " to " + p.short(p.NodeName(e.To))
	}
	fill := strings.NewReplacer("{way}", way, "{from}", p.short(p.NodeName(e.From)), "{to}", p.short(p.target(e)), "{reason}", e.Reason)
	before, after, _ := strings.Cut(strings.TrimSpace(ph.done+" "+ph.rest), "{service}")
	w.Before, w.After = fill.Replace(before), fill.Replace(after)
	if ph.rest == "{reason}" && w.Before != "" {
		w.Before = capitalized(w.Before)
	}
	if took := (time.Duration(e.Ended-e.Began) * time.Millisecond).Round(100 * time.Millisecond); took > 0 {
		w.By += ", took " + took.String()
	}
	vague := e.Result == cluster.Failure || e.Result == cluster.Warning // the text of these results adds nothing
	switch {
	case strings.Contains(ph.rest, "{reason}"), e.Found, e.What == cluster.EntryAdopt && !failed, e.What == cluster.EntryQuorum:
	case vague && e.What != cluster.EntryFence:
		w.Why = e.Reason
	default:
		w.Why = p.Reason(e)
	}
	return w
}

// actor says who has caused an entry, and on which node.
func (p picture) actor(e cluster.Entry) string {
	switch at := strings.LastIndex(e.By, "@"); {
	case at >= 0:
		return "by " + e.By[:at] + " on " + p.short(e.By[at+1:])
	case e.By != "":
		return "by " + e.By
	case e.What == cluster.EntryFence && e.From != 0:
		return "by " + p.short(p.NodeName(e.From))
	}
	return "automatic"
}
