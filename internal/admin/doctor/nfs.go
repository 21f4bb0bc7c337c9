package doctor

import (
	"strings"

	"fangnetz/internal/host/readiness"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/mounts"
)

// nfs checks the options of the NFS mounts that VMs write to (nfs(5)).
func nfs(h *host, out *notes, uses map[string][]readiness.Target) {
	written := map[string]bool{}
	for _, targets := range uses {
		for _, t := range targets {
			if t.Need.Kind == cluster.NeedMount && !t.Need.ReadOnly {
				written[t.Need.Name] = true
			}
		}
	}
	table, _ := mounts.Active(h.Root)
	for _, m := range table {
		if written[m.Point] && m.Served() && !mounts.Retried(h.Root, m.Point) {
			out.add("nfs", cluster.FoundAdvice, "editor /etc/fstab", m.Point+" is not in /etc/fstab, so cmand does not mount it if its server boots after the node")
		}
		if !written[m.Point] || !strings.HasPrefix(m.Type, "nfs") {
			continue
		}
		warn := func(options, text string) {
			out.add("nfs", cluster.FoundWarning, "editor /etc/fstab # use the options "+options+", then mount it again", m.Point+text)
		}
		if m.Has("soft") || m.Has("softerr") {
			warn("hard", " is a soft NFS mount, so a slow server causes I/O errors that can corrupt a guest's data")
		}
		switch {
		case m.Has("nolock") || m.Has("local_lock=all") || m.Has("local_lock=posix"):
			warn("vers=4,local_lock=none", " keeps its NFS locks on the node, so QEMU's image locks cannot stop a second copy of a VM")
		case m.Type == "nfs" && m.Has("vers=3"):
			warn("vers=4", " uses NFSv3, whose locks do not expire; a dead node's image locks can block a failover until that node returns")
		}
	}
}
