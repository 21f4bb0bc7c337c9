package luci

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"fangnetz/internal/model/cluster"
)

// A history entry stores its reason as text, which clustat prints unchanged. The functions in this file
// shorten such reasons for luci's pages. A reason in an unknown format is shown unchanged.

// keepsPlacement reports whether a history entry, such as a freeze, left its service running where it was.
func keepsPlacement(e cluster.Entry) bool {
	return slices.Contains([]string{"freeze", "unfreeze", "degraded", "convalesce", "pause", "resume", "reset", "move-disk"}, e.What)
}

// changedNothing reports whether a history entry is a request that the cluster refused or had no need to act on,
// or a note about a console, a disk or the start order.
func changedNothing(e cluster.Entry) bool {
	if slices.Contains([]string{cluster.ConsoleOpened, cluster.ConsoleClosed, "announce", "wait", "ready", "hold", "eject", "replace-disk", "grow-disk", "lend-disk", "restore", "guard-override"}, e.What) {
		return true
	}
	immediate := e.By != "" && e.Began == e.Ended && e.Failure == nil
	// As in RHCS, enabling a VM that runs on another node is a success.
	needless := e.From != 0 && (e.What == string(cluster.Enable) || e.From == e.To)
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
		if !keepsPlacement(e) {
			break
		}
	}
	text := e.What + " by " + cmp.Or(e.By, "cmand")
	switch {
	case e.Result != cluster.Success:
		return text + " failed: " + cmp.Or(e.Reason, e.Result.String())
	case p.foundRunning(e):
		return p.Reason(e)
	case e.Reason != "":
		return text + "; " + e.Reason
	}
	return text
}

// foundRunning reports whether a start adopted a service that was already running. In that case, the node
// eligibility scores listed in the entry's reason played no part in the placement.
func (p picture) foundRunning(e cluster.Entry) bool {
	isStart := e.What == "start" || e.What == string(cluster.Enable)
	return isStart && e.Result == cluster.Success && strings.HasSuffix("; "+e.Reason, "; found on "+p.NodeName(e.To))
}

var fenceAttempt = regexp.MustCompile(`(?s)^method "[^"]*", device "([^"]*)"(?:, agent \S+?)?: (.*)`)

// Reason describes the result and the cause of a history entry.
func (p picture) Reason(e cluster.Entry) string {
	switch {
	case p.foundRunning(e):
		columns := p.columns()
		if i := slices.IndexFunc(columns, func(c column) bool { return c.ID == e.To }); i >= 0 {
			return "already running on " + columns[i].Short
		}
		return "already running on " + p.NodeName(e.To)
	case e.Result == cluster.Success:
		return e.Reason
	case e.What == "quorum" && e.Result == cluster.NoQuorum:
		return "quorum lost"
	case e.What == "fence" && e.Reason != "":
		if m := fenceAttempt.FindStringSubmatch(e.Reason); m != nil {
			return cluster.DeviceFailure(m[1], m[2])
		}
		return cluster.FenceCause(e.Reason)
	}
	return strings.TrimSuffix(e.Result.String()+": "+e.Reason, ": ")
}

// target names the node that a history entry is about, even if the node has been removed since.
func (p picture) target(e cluster.Entry) string { return cmp.Or(e.NodeName, p.NodeName(e.To)) }
