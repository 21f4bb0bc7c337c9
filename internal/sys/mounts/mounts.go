// Package mounts reads the kernel's mount tables and fstab. It never accesses a mounted file system.
package mounts

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/moby/sys/mountinfo"
)

// Mount is an entry of a mount table or of fstab.
type Mount struct {
	Device, Point, Type string
	Options             []string // options of both the mount and its file system

	// Only the kernel's tables have these fields.
	ID, Parent int
	Number     string   // device number, as major:minor
	Root       string   // the directory of the file system that appears at Point
	Groups     []string // mount propagation peer groups, such as shared:1 or master:2
}

// Has reports whether the mount has an option.
func (m Mount) Has(option string) bool { return slices.Contains(m.Options, option) }

// Served reports whether the mount has one copy of each file, on a server.
func (m Mount) Served() bool {
	return slices.Contains([]string{"nfs", "nfs4", "ceph", "fuse.ceph", "fuse.ceph-fuse", "cifs", "smb3", "virtiofs"}, m.Type)
}

// Servers returns the hosts in the source of a network mount, such as nas:/srv, //nas/srv or mon1:6789,mon2:6789:/. A
// host keeps its port and its brackets.
func (m Mount) Servers() []string {
	if unc, ok := strings.CutPrefix(m.Device, "//"); ok {
		host, _, _ := strings.Cut(unc, "/")
		return []string{host}
	}
	hosts, _, _ := strings.Cut(m.Device, "/")
	if end := strings.LastIndexByte(hosts, ':'); end > 0 {
		return strings.Split(hosts[:end], ",")
	}
	return nil
}

// RecoverLocks holds Y if the NFS client takes a lock again after its lease has expired.
const RecoverLocks = "/sys/module/nfs/parameters/recover_lost_locks"

// Table lists mounts in the order of the file that they were read from.
type Table []Mount

// Read reads a file in the format of proc_pid_mountinfo(5).
func Read(file string) (table Table, err error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	all, err := mountinfo.GetMountsFromReader(f, nil)
	for _, m := range all {
		table = append(table, Mount{m.Source, m.Mountpoint, m.FSType, strings.Split(m.Options+","+m.VFSOptions, ","),
			m.ID, m.Parent, fmt.Sprintf("%d:%d", m.Major, m.Minor), m.Root, strings.Fields(m.Optional)})
	}
	return table, err
}

// Active returns the mounts of this process. `root` is a path prefix that only tests set.
func Active(root string) (Table, error) { return Read(root + "/proc/self/mountinfo") }

var unescape = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`).Replace

// Fstab returns the entries of /etc/fstab, or none if the file is missing. `root` is a path prefix that only
// tests set.
func Fstab(root string) (table Table) {
	text, _ := os.ReadFile(root + "/etc/fstab")
	for line := range strings.Lines(string(text)) {
		if f := append(strings.Fields(line), "defaults"); len(f) >= 4 && !strings.HasPrefix(f[0], "#") {
			table = append(table, Mount{Device: unescape(f[0]), Point: filepath.Clean(unescape(f[1])), Type: f[2], Options: strings.Split(f[3], ",")})
		}
	}
	return table
}

// Of returns the mount that contains path, which must be clean and free of symbolic links. It descends
// from the root as the kernel does, because a mount hides all earlier ones at and below its mount point.
func (t Table) Of(path string) (holder Mount) {
	var above Table
	for _, m := range t {
		if rest, ok := strings.CutPrefix(path, m.Point); ok && (rest == "" || rest[0] == '/' || m.Point == "/") {
			above = append(above, m)
		}
	}
	slices.SortStableFunc(above, func(a, b Mount) int { return len(a.Point) - len(b.Point) })
	for next := 0; next >= 0 && len(above) > 0; {
		holder = above[next]
		above = slices.Delete(above, next, next+1)
		next = slices.IndexFunc(above, func(m Mount) bool { return m.Parent == holder.ID })
	}
	return holder
}

// AtBoot reports whether fstab, an enabled systemd unit or autofs provides a mount point.
func AtBoot(root, point string) bool {
	units, _ := filepath.Glob(root + "/etc/systemd/system/*.wants/*mount")
	return Retried(root, point) || slices.ContainsFunc(units, func(unit string) bool {
		text, _ := os.ReadFile(unit)
		return slices.Contains(strings.Split(string(text), "\n"), "Where="+point)
	})
}

// Retried reports whether a share is also mounted if its server boots late, by cmand or by autofs.
func Retried(root, point string) bool {
	table, _ := Active(root)
	inFstab := func(m Mount) bool { return m.Point == point && (!m.Has("noauto") || m.Has("x-systemd.automount")) }
	onDemand := func(m Mount) bool { return m.Type == "autofs" && strings.HasPrefix(point+"/", m.Point+"/") }
	return slices.ContainsFunc(Fstab(root), inFstab) || slices.ContainsFunc(table, onDemand)
}

// Missing returns the mount point in fstab that would contain a path but is not mounted, or "".
func Missing(root, path string) string {
	table, _ := Active(root)
	for _, m := range Fstab(root) {
		if strings.HasPrefix(path, m.Point+"/") && !slices.ContainsFunc(table, func(o Mount) bool { return o.Point == m.Point }) {
			return m.Point
		}
	}
	return ""
}

// Remote reports whether a server or a FUSE program provides the files.
func (m Mount) Remote() bool { return m.Served() || strings.HasPrefix(m.Type, "fuse.") }

// HasServerInodes reports whether the inode numbers come from the server. CIFS can make up its own.
func (m Mount) HasServerInodes() bool {
	return slices.Contains([]string{"nfs", "nfs4", "ceph", "fuse.glusterfs"}, m.Type)
}
