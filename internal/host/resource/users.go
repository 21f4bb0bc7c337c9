package resource

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"fangnetz/internal/host/qemuproc"
	"fangnetz/internal/sys/mounts"
)

// mount is an entry in the kernel's mount table.
type mount struct {
	id    uint64
	point string
}

// below returns the mount at the given mount point, followed by its submounts.
func (t *task) below(point string) ([]mount, error) {
	out, err := t.run("findmnt", "--kernel", "--submounts", "--list", "--noheadings", "--output", "ID,TARGET", "--mountpoint", point)
	if err != nil {
		return nil, fmt.Errorf("%s is not a mount point: %w", point, err)
	}
	var all []mount
	for line := range strings.SplitSeq(out, "\n") {
		id, target, _ := strings.Cut(strings.TrimSpace(line), " ")
		n, err := strconv.ParseUint(id, 10, 64)
		if err != nil {
			return nil, unparsable("findmnt", line)
		}
		all = append(all, mount{n, strings.TrimSpace(target)})
	}
	return all, nil
}

// users returns the processes that keep the mounts busy: those whose working directory, root directory,
// executable, a socket, or an open or mapped file is on one of the mounts. Mount IDs are compared instead of devices,
// because a bind mount shares its device with the rest of the file system. A comparison by device, as in
// fuser -m, would list the users of the whole file system.
func users(mounts []mount) []int {
	sockets := boundSockets(mounts)
	mounts = append(copies(mounts), mounts...) // Appending in this order leaves the caller's slice unchanged.
	return usersOf(func(file unix.Statx_t) bool {
		bound := file.Mode&unix.S_IFMT == unix.S_IFSOCK && sockets[strconv.FormatUint(file.Ino, 10)]
		return bound || slices.ContainsFunc(mounts, func(m mount) bool { return m.id == file.Mnt_id })
	})
}

// boundSockets returns the inode numbers of the UNIX sockets whose files are on the mounts.
func boundSockets(mounts []mount) map[string]bool {
	inodes := map[string]bool{}
	table, _ := os.ReadFile("/proc/net/unix")
	for line := range strings.Lines(string(table)) {
		f := strings.Fields(line) // the last two are the inode and the path
		if len(f) == 8 && slices.ContainsFunc(mounts, func(m mount) bool { return strings.HasPrefix(f[7], m.point+"/") }) {
			inodes[f[6]] = true
		}
	}
	return inodes
}

// processes returns the IDs of all processes, in ascending order.
func processes() (pids []int) {
	dirs, _ := filepath.Glob("/proc/[0-9]*") // the pattern is valid
	for _, dir := range dirs {
		if pid, err := strconv.Atoi(filepath.Base(dir)); err == nil {
			pids = append(pids, pid)
		}
	}
	slices.Sort(pids)
	return pids
}

// namespaces returns the processes of each mount namespace.
func namespaces() map[string][]int {
	all := map[string][]int{}
	for _, pid := range processes() {
		if name, err := os.Readlink(fmt.Sprintf("/proc/%d/ns/mnt", pid)); err == nil {
			all[name] = append(all[name], pid)
		}
	}
	return all
}

func commandOf(pid int) string {
	name, _ := os.ReadFile(fmt.Sprintf("/proc/%d/comm", pid))
	return strings.TrimSpace(string(name))
}

// isGuest reports whether a process is a QEMU. It does not read the command line, which can hang with the storage.
func isGuest(pid int) bool {
	_, isQEMU := qemuproc.Scan("/").Identify(pid, nil)
	return isQEMU
}

// argumentsOf returns the command line of a process. An empty string follows the last argument.
func argumentsOf(pid int) []string {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
	return strings.Split(string(text), "\x00")
}

func describeProcess(pid int) string { return fmt.Sprintf("%s (process %d)", commandOf(pid), pid) }

// usersOf returns the processes that use one of the selected files, except for cmand and process 1.
func usersOf(selected func(unix.Statx_t) bool) (found []int) {
	for _, pid := range processes() {
		if pid == 1 || pid == os.Getpid() {
			continue
		}
		dir := fmt.Sprint("/proc/", pid)
		files := []string{dir + "/cwd", dir + "/root", dir + "/exe"}
		for _, directory := range []string{"/fd/", "/map_files/"} {
			names, err := os.ReadDir(dir + directory)
			if err != nil {
				continue // the process has exited
			}
			for _, n := range names {
				files = append(files, dir+directory+n.Name())
			}
		}
		if slices.ContainsFunc(files, func(f string) bool {
			at, err := mountOf(f)
			return err == nil && selected(at)
		}) {
			found = append(found, pid)
		}
	}
	return found
}

// copies returns the mounts in other namespaces that are unmounted together with the given ones, and can keep
// the given mounts busy. For example, systemd gives a service with PrivateTmp= its own namespace. A copy is
// in the peer group of a given mount, or is a slave of that group (mount_namespaces(7)). The same is true of
// the file system from which a directory was bind-mounted, so the device, root and mount point must match
// too.
func copies(mounts []mount) []mount {
	ours := map[string]bool{}
	for id, groups := range peers("/proc/self/mountinfo") {
		for _, g := range groups {
			ours[g] = ours[g] || strings.HasPrefix(g, "shared:") && slices.ContainsFunc(mounts, func(m mount) bool { return m.id == id })
		}
	}
	var found []mount
	for _, pids := range namespaces() {
		for id, groups := range peers(fmt.Sprintf("/proc/%d/mountinfo", pids[0])) {
			if slices.ContainsFunc(groups, func(g string) bool { return ours[strings.Replace(g, "master:", "shared:", 1)] }) {
				found = append(found, mount{id: id})
			}
		}
	}
	return found
}

// peers reads a mountinfo file and returns the peer groups of each mount, by mount ID. An entry has the form
// "GROUP DEVICE ROOT MOUNTPOINT", such as "shared:5 8:1 / /srv".
func peers(file string) map[uint64][]string {
	all := map[uint64][]string{}
	table, _ := mounts.Read(file) // the process may have exited
	for _, m := range table {
		for _, group := range m.Groups {
			all[uint64(m.ID)] = append(all[uint64(m.ID)], strings.Join([]string{group, m.Number, m.Root, m.Point}, " "))
		}
	}
	return all
}

// usedBy describes what keeps a mount busy, for the error message of a failed stop. The cause is often not a
// process, so the description also lists submounts, NFS exports and loop devices. The result is "" if nothing
// is found.
func (t *task) usedBy(point string) string {
	mounts, err := t.below(point)
	if err != nil {
		return ""
	}
	var by []string
	for _, m := range mounts[1:] {
		by = append(by, "the file system mounted on "+m.point)
	}
	for _, pid := range users(mounts[:1]) {
		by = append(by, describeProcess(pid))
	}
	on := func(file string) bool { return file == point || strings.HasPrefix(file, point+"/") }
	exports, _ := os.ReadFile("/proc/fs/nfsd/exports")
	for line := range strings.Lines(string(exports)) { // example: /srv/web 10.0.0.0/24(rw,...)
		if path, _, _ := strings.Cut(line, "\t"); on(path) {
			by = append(by, "the NFS server, which exports "+path)
		}
	}
	images, _ := filepath.Glob("/sys/block/loop*/loop/backing_file")
	for _, file := range images {
		image, _ := os.ReadFile(file)
		if image := strings.TrimSpace(string(image)); on(image) {
			by = append(by, "a loop device backed by "+image)
		}
	}
	if more := len(by) - 5; more > 0 {
		by = append(by[:5], fmt.Sprintf("%d more", more))
	}
	return strings.Join(by, ", ")
}

// mountOf returns the statx result with a file's mount ID. It does not contact a file server.
func mountOf(file string) (unix.Statx_t, error) {
	var st unix.Statx_t
	err := unix.Statx(unix.AT_FDCWD, file, unix.AT_STATX_DONT_SYNC|unix.AT_NO_AUTOMOUNT, unix.STATX_MNT_ID|unix.STATX_TYPE|unix.STATX_INO, &st)
	if err == nil && st.Mask&unix.STATX_MNT_ID == 0 {
		err = fmt.Errorf("the kernel does not report the mount ID of %s", file)
	}
	return st, err
}
