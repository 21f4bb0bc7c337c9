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

// isFault reports whether a history entry has a result that clusvcadm would report as an error.
func isFault(e cluster.Entry) bool { return e.Result.ExitStatus() != 0 }

// why explains a service's placement from its history. It returns "" if the history has no entry.
func (p picture) why(past []cluster.Entry) string {
	past = slices.DeleteFunc(slices.Clone(past), changedNothing)
	if len(past) == 0 {
		return ""
	}
	var e cluster.Entry
	for _, e = range slices.Backward(past) {
		ofFormerHost := e.What.Effect() == cluster.Ends && p.Status.Service(e.Service).State == cluster.Started
		if e.What.Effect() != cluster.Stays && !ofFormerHost {
			break
		}
	}
	text := string(e.What) + " by " + cmp.Or(e.By, "cmand")
	switch {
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
