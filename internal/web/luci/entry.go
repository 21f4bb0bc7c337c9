package luci

import (
	"cmp"
	"slices"
	"strings"

	"fangnetz/internal/model/cluster"
)

// changedNothing reports whether a history entry is a request that the cluster refused or had no need to act on,
// or a remark.
func changedNothing(e cluster.Entry) bool {
	if e.What.Effect() == cluster.Remarks {
		return true
	}
	immediate := e.By != "" && e.Began == e.Ended && e.Failure == nil
	// As in RHCS, enabling a VM that runs on another node is a success.
	needless := e.From != 0 && (e.What == cluster.Enable.Entry() || e.From == e.To)
	return e.Result == cluster.AlreadyRunning || immediate && (e.Result != cluster.Success || needless)
}

// entryGap is the kind of the entries that mark where the local node may have missed events.
const entryGap cluster.EntryKind = "gap"

func isGap(e cluster.Entry) bool { return e.What == entryGap }

// withGaps marks each loss of quorum in a history, and the time before the local node last joined.
func withGaps(past []cluster.Entry, votes cluster.VoteTable) (all []cluster.Entry) {
	var joined int64
	for _, v := range votes.Nodes {
		if v.ID == votes.Local {
			joined = v.Joined * 1000
		}
	}
	for i, e := range past {
		all = append(all, e)
		lostQuorum := e.What == cluster.EntryQuorum && e.Result == cluster.NoQuorum
		lastBeforeJoin := e.Ended < joined && (i == len(past)-1 || past[i+1].Ended >= joined)
		if lostQuorum || lastBeforeJoin {
			all = append(all, cluster.Entry{What: entryGap, Began: e.Ended, Ended: e.Ended})
		}
	}
	return all
}

// isFault reports whether a history entry has a result that clusvcadm would report as an error.
func isFault(e cluster.Entry) bool { return e.Result.ExitStatus() != 0 }

// why explains a service's placement from its history. It returns "" if the history has no entry.
func (p picture) why(past []cluster.Entry) string {
	var e cluster.Entry
	gap := false // follows e
	for _, earlier := range slices.Backward(past) {
		gap = gap || isGap(earlier)
		if changedNothing(earlier) {
			continue
		}
		e = earlier
		ofFormerHost := e.What.Effect() == cluster.Ends && p.Status.Service(e.Service).State == cluster.Started
		if e.What.Effect() != cluster.Stays && !ofFormerHost {
			break
		}
	}
	text := string(e.What) + " by " + cmp.Or(e.By, "cmand")
	s := p.Status.Service(e.Service)
	elsewhere := s.State == cluster.Started && e.Result == cluster.Success && e.What.Effect() != cluster.Stays && e.To != s.Owner
	changedLater := s.LastTransition > e.Ended/1000+1
	switch {
	case e.What == "" || p.Blind:
		return ""
	case gap && (elsewhere || changedLater):
		return "unknown, because this node was away; see the history on another node"
	case e.Result != cluster.Success:
		return text + " failed: " + cmp.Or(e.Reason, e.Result.String())
	case e.Found:
		return p.Reason(e)
	case e.Reason != "":
		return text + "; " + e.Reason
	}
	return text
}

// Reason describes the result and the cause of a history entry.
func (p picture) Reason(e cluster.Entry) string {
	switch {
	case e.Found:
		columns := p.columns()
		if i := slices.IndexFunc(columns, func(c column) bool { return c.ID == e.To }); i >= 0 {
			return "already running on " + columns[i].Short
		}
		return "already running on " + p.NodeName(e.To)
	case e.Result == cluster.Success:
		return e.Reason
	case e.What == cluster.EntryQuorum && e.Result == cluster.NoQuorum:
		return "quorum lost"
	case e.What == cluster.EntryFence && e.Reason != "":
		return e.Fencing().Failure()
	}
	return strings.TrimSuffix(e.Result.String()+": "+e.Reason, ": ")
}

// target names the node that a history entry is about, even if the node has been removed since.
func (p picture) target(e cluster.Entry) string { return cmp.Or(e.NodeName, p.NodeName(e.To)) }
