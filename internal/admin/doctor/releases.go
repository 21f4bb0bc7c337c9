package doctor

import (
	"cmp"
	"context"
	"regexp"

	"fangnetz/internal/model/cluster"
)

var quotedNumber = regexp.MustCompile(`version '([^']+)'`)

// releases records the versions of cmand and corosync, which should match on all nodes. The libvirt check
// records those of libvirt and QEMU.
func releases(ctx context.Context, h *host, out *notes) error {
	out.fact("release", "cmand", h.Release)
	if len(h.Conf.Nodes) < 2 {
		return nil
	}
	watchdogRelease(ctx, h, out)
	text, err := h.Run(ctx, "corosync", "-v")
	if err != nil {
		out.fault("apt-get install corosync || dnf install corosync", "corosync cannot be started: %v", err)
		return nil
	}
	if why := h.Conf.UnsupportedBy(text); why != "" {
		out.fault("editor "+h.File, "corosync cannot be started: %s", why)
	}
	if m := quotedNumber.FindStringSubmatch(text); m != nil {
		out.fact("release", "corosync", m[1])
	}
	return nil
}

// watchdogRelease reports a watchdog process that has outlived an upgrade. cmand replaces it only while the node runs nothing.
func watchdogRelease(ctx context.Context, h *host, out *notes) {
	if h.Watchdog == nil {
		return
	}
	if armed, err := h.Watchdog(ctx); err == nil && armed.Release != h.Release { // the check "cmand" reports a stopped node
		node := cluster.ShellWord(h.Node.Name)
		out.advise("clusvcadm --drain "+node+" && systemctl restart cmand && clusvcadm --undrain "+node+" # or reboot the node",
			"the watchdog process is from release %s, and cmand from %s, so its corrections are not in effect yet", cmp.Or(armed.Release, "0.10 or earlier"), h.Release)
	}
}
