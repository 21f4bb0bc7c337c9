package doctor

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"

	"fangnetz/internal/host/dlm"
	"fangnetz/internal/host/storage"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// lockManager reports storage that is not ready, and lockspaces that are blocked.
func lockManager(ctx context.Context, h *host, out *notes) error {
	if h.Status != nil {
		// The error is ignored: if cmand does not answer, there is no storage state to report.
		st, _ := h.Status(ctx)
		for _, m := range st.Members {
			switch s := m.Storage; {
			case !m.Local || s == nil:
			case s.State == cluster.StorageUnavailable:
				out.warn("", "shared storage is configured but cannot start: %s", s.Reason)
			case s.Blocks():
				out.fault("journalctl -u cmand", "the node accepts no services because its shared storage is not ready: %s", s.Reason)
			}
		}
	}
	files := storage.Host{Root: h.Root}
	if len(files.Lockspaces()) == 0 {
		return nil
	}
	if err := files.CheckDLMConf(); err != nil {
		out.fault("editor /etc/dlm/dlm.conf", "%v", err)
	}
	list, err := h.Run(ctx, "dlm_tool", "ls")
	for _, space := range dlm.Parse(list) {
		if space.AwaitsFencing {
			out.fault("fence_tool ls -n # repair the fence device, or power the node off and run fence_ack_manual",
				"DLM lockspace %s is blocked until a failed node is fenced", space.Name)
		}
	}
	return err
}

// gfs2 checks the superblocks of the GFS2 file systems in fstab, the mount table and cluster.conf. It also
// reports GFS2 entries in fstab that lack noauto.
func gfs2(ctx context.Context, h *host, out *notes) error {
	files := storage.Host{Root: h.Root}
	for _, m := range files.ConfiguredMounts() {
		if !m.Has("noauto") {
			out.warn("editor /etc/fstab # add the option noauto", "systemd tries to mount the GFS2 file system %s before DLM runs, which delays the boot; with noauto, only cmand mounts it", m.Point)
		}
	}
	mounts := append(files.ConfiguredMounts(), files.ActiveMounts()...)
	if doc, err := conf.Parse(h.File, []byte(h.read(h.File))); err == nil {
		mounts = append(mounts, clusterFileSystems(doc.Root())...)
	}
	checked := map[string]bool{}
	for _, m := range mounts {
		// Skip a missing device, such as an inactive logical volume. The nodes that have it check it.
		if checked[m.Point] || !h.exists(m.Device) {
			continue
		}
		checked[m.Point] = true
		if err := h.superblock(ctx, out, m); errors.Is(err, exec.ErrNotFound) {
			out.warn("", "cannot check GFS2 file systems; install the package gfs2-utils")
		} else if err != nil {
			out.warn("", "cannot check the GFS2 file system on %s: %v", m.Device, err)
		}
	}
	return nil
}

func clusterFileSystems(parent conf.Element) (mounts []storage.Mount) {
	for _, e := range parent.Elements() {
		if device, ok := e.Attr("device"); ok && e.Name() == "clusterfs" {
			point, _ := e.Attr("mountpoint")
			options, _ := e.Attr("options")
			mounts = append(mounts, storage.Mount{Device: device, Point: point, Options: strings.Split(options, ",")})
		}
		mounts = append(mounts, clusterFileSystems(e)...)
	}
	return mounts
}

var (
	lockTable = regexp.MustCompile(`(?mi)^Lock table: *([^:\n]*):(\S+)`)
	journal   = regexp.MustCompile(`\bjournal\d+\b`)
)

func (h *host) superblock(ctx context.Context, out *notes, m storage.Mount) error {
	text, err := h.Run(ctx, "tunegfs2", "-l", m.Device)
	if err != nil {
		return err
	}
	overridden := slices.ContainsFunc(m.Options, func(o string) bool { return strings.HasPrefix(o, "locktable=") })
	if table := lockTable.FindStringSubmatch(text); table != nil && table[1] != h.Conf.Name && !overridden {
		out.fault(fmt.Sprintf("tunegfs2 -o locktable=%s:%s %s # only when no host has it mounted", h.Conf.Name, table[2], m.Device),
			"the GFS2 file system on %s belongs to the cluster %s, so %s cannot mount it", m.Device, table[1], h.Conf.Name)
	}
	if text, err = h.Run(ctx, "gfs2_edit", "-p", "jindex", m.Device); err != nil {
		return err
	}
	names := journal.FindAllString(text, -1)
	slices.Sort(names)
	if journals, nodes := len(slices.Compact(names)), len(h.Conf.Nodes); journals > 0 && journals < nodes {
		out.warn(fmt.Sprintf("gfs2_jadd -J 32 -j %d %s", nodes-journals, m.Point),
			"the GFS2 file system on %s has %s, so only %d of the %d nodes can mount it", m.Device, cluster.Plural(journals, "journal"), journals, nodes)
	}
	return nil
}
