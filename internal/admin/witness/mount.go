package witness

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"fangnetz/internal/host/diskuse"
	"fangnetz/internal/host/qdisk"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/mounts"
)

// The types of file systems that matter for a witness.
var (
	// clustered block until a failed node has been fenced.
	clustered = []string{"gfs", "gfs2", "ocfs2", "gpfs", "vxfs", "acfs"}
	// replicated can show each side of a split its own copy.
	replicated = []string{"glusterfs", "fuse.glusterfs", "fuse.mfs", "fuse.moosefs", "fuse.lizardfs", "fuse.saunafs", "fuse.seaweedfs",
		"fuse.juicefs", "fuse.s3fs", "fuse.gcsfuse", "fuse.rclone"}
)

// systemDirs are never searched for a shared mount.
var systemDirs = []string{"/proc", "/sys", "/dev", "/run", "/tmp", "/boot", "/etc", "/usr", "/root", "/snap", "/var/log", "/var/cache", "/var/tmp"}

// Candidate is a mount that another host may have too.
type Candidate struct {
	Point string
	// Origin is the device and directory of a bind mount, which only hosts with a common kernel can share. It is
	// empty for a network or cluster file system.
	Origin    string
	HasImages bool // a VM that is defined on this host has a disk there
}

func within(path, dir string) bool {
	return path == dir || strings.HasPrefix(path, strings.TrimSuffix(dir, "/")+"/")
}

// survey lists the writable mounts that may be shared. It includes unfit types, so that ccs can say why they are unfit.
func (h Host) survey() (list []Candidate, err error) {
	table, err := mounts.Active(h.Root)
	images := h.images()
	for _, m := range table {
		system := m.Point == "/" || slices.ContainsFunc(systemDirs, func(dir string) bool { return within(m.Point, dir) })
		if system || m.Has("ro") || table.Of(m.Point).ID != m.ID {
			continue
		}
		c := Candidate{Point: m.Point}
		if !m.Served() && !slices.Contains(slices.Concat(clustered, replicated), m.Type) {
			if c.Origin = m.Number + m.Root; m.Root == "/" || m.Type == "btrfs" {
				continue
			}
		}
		for _, image := range images {
			c.HasImages = c.HasImages || within(image, m.Point)
		}
		list = append(list, c)
	}
	return list, err
}

// images returns the disks of the VMs that libvirt has defined.
func (h Host) images() (paths []string) {
	for _, vm := range diskuse.Defined(h.Root, nil) {
		for _, image := range vm.Images {
			paths = append(paths, image.Names...)
		}
	}
	return paths
}

// read returns the trimmed text of a system file, or "" if it cannot be read.
func (h Host) read(file string) string {
	text, _ := os.ReadFile(h.Root + file)
	return strings.TrimSpace(string(text))
}

// checkMount returns an error if a file on the mount cannot be a witness. It adds the lesser problems to the place.
func (h Host) checkMount(m mounts.Mount, uses conf.StorageUses, p *Place) error {
	server := serverOf(m)
	managed := slices.ContainsFunc(uses.Mounts, func(point string) bool { return within(m.Point, filepath.Clean(point)) })
	switch {
	case slices.Contains(clustered, m.Type):
		return fmt.Errorf("%s is on %s, which blocks until a failed node is fenced; use a small partition or LUN", m.Point, m.Type)
	case slices.Contains(replicated, m.Type):
		return fmt.Errorf("%s is on %s, where each side of a split can have its own copy", m.Point, m.Type)
	case qdisk.FitnessOf(m) == qdisk.Blocking:
		return fmt.Errorf("a witness in %s %s; use a LUN or NFSv4", m.Point, qdisk.BlockingProblem)
	case managed:
		return fmt.Errorf("the cluster mounts %s for a service, which needs quorum", m.Point)
	case uses.HasAddress(server):
		return fmt.Errorf("a service of the cluster exports %s from %s, which needs quorum", m.Point, server)
	case m.Has("ro"):
		return fmt.Errorf("%s is mounted read-only", m.Point)
	}
	p.Type = m.Type
	p.Serves = isOwnAddress(server)
	p.Remote = m.Served()
	if p.Untested = qdisk.FitnessOf(m) == qdisk.Untested; p.Untested {
		p.Warnings = append(p.Warnings, untested(m.Point, m.Type)+"; cut one host's power before production")
	}
	if p.Remote && !mounts.AtBoot(h.Root, m.Point) {
		p.Warnings = append(p.Warnings, fmt.Sprintf("%s is not mounted at boot, so the witness would be missing after a reboot; add it to /etc/fstab", m.Point))
	} else if p.Remote && !mounts.Retried(h.Root, m.Point) {
		p.Warnings = append(p.Warnings, m.Point+" stays unmounted if its server boots after this host; add it to /etc/fstab")
	}
	return nil
}

func untested(point, kind string) string {
	return fmt.Sprintf("%s is on %s, where a witness is untested with a dead peer", point, kind)
}

// serverOf returns the address of an NFS or SMB server, or "".
func serverOf(m mounts.Mount) string {
	for _, option := range m.Options {
		if address, found := strings.CutPrefix(option, "addr="); found {
			return address
		}
	}
	return ""
}

func isOwnAddress(address string) bool {
	ip := net.ParseIP(address)
	own, _ := net.InterfaceAddrs() // without them, only loopback addresses are recognized
	return ip.IsLoopback() || slices.ContainsFunc(own, func(a net.Addr) bool {
		network, ok := a.(*net.IPNet)
		return ok && network.IP.Equal(ip)
	})
}
