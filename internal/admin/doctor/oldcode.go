package doctor

import (
	"context"
	"strings"

	"fangnetz/internal/host/outdated"
	"fangnetz/internal/model/cluster"
)

// OldCode is the name of the check for old code and needed reboots.
const OldCode = "old code"

// oldCode reports whether the node needs a reboot, and names each process that an upgrade has left running.
func oldCode(ctx context.Context, h *host, out *notes) error {
	report := outdated.Inspect(ctx, h.Root)
	if report.Unknown != nil {
		out.warn("dnf needs-restarting -r # from dnf-plugins-core", "--if-needed may skip a reboot that the node needs: %s", oneLine(report.Unknown.Error()))
	}
	reboot := "clusvcadm --reboot " + cluster.ShellWord(h.Node.Name)
	if reasons := report.Reasons(); len(reasons) > 0 {
		out.warn(reboot, "the node needs a reboot: %s", strings.Join(reasons, "; "))
	}
	for _, p := range report.Processes {
		remedy := reboot
		if p.VM != "" {
			remedy += " # or migrate the VM, which gives it a new QEMU"
		}
		out.warn(remedy, "%s", p)
	}
	return nil
}
