package doctor

import (
	"context"
	"regexp"
)

var quotedNumber = regexp.MustCompile(`version '([^']+)'`)

// releases records the versions of cmand and corosync, which should match on all nodes. The libvirt check
// records those of libvirt and QEMU.
func releases(ctx context.Context, h *host, out *notes) error {
	out.fact("release", "cmand", h.Release)
	if len(h.Conf.Nodes) < 2 {
		return nil
	}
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
