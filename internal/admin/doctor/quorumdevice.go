package doctor

import (
	"strings"

	"fangnetz/internal/host/qdisk"
	"fangnetz/internal/model/cluster"
)

// quorumDevice reports problems that would keep the quorum device from breaking the tie in the next failure.
func quorumDevice(st cluster.Status, out *notes) {
	d := st.Device
	if d == nil {
		return
	}
	command := "corosync-qdevice-tool -sv"
	if d.Kind == cluster.DeviceDisk {
		command = "tail /var/log/cluster/qdiskd.log"
	}
	switch {
	case d.Disk != nil && d.Disk.Unused:
		out.warn("mkqdisk -L", "the quorum disk %s has never worked on this node, so two_node applies and fencing decides a split; remove <quorumd> or provide the disk: %s", d.Name, d.Problem)
		return
	case !d.Voting:
		out.fault(command, "the %s %s does not vote on this node: %s", d.Title(), d.Name, d.Problem)
	case d.Problem != "" && !strings.Contains(d.Problem, qdisk.BlockingProblem): // witnessStorage reports that
		out.warn(command, "the %s %s is about to stop voting on this node: %s", d.Title(), d.Name, d.Problem)
	}
	if d.Disk == nil {
		return
	}
	for i, h := range d.Disk.Heuristics {
		if h.Misses > 0 {
			out.warn(command, "heuristic %d of the quorum disk fails; the score is %d, and %d is required", i+1, d.Disk.Score, d.Disk.MinScore)
		}
	}
	for _, name := range st.InactiveOnDisk() {
		out.warn("mkqdisk -d -L", "%s is a member but is not active on the quorum disk; check its heuristics, and that it uses the same LUN", name)
	}
}
