package readiness

import (
	"context"
	"errors"
	"net"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"fangnetz/internal/host/storage"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/mounts"
)

// Target is an object that is probed continuously, such as a mount, a bridge or libvirtd. Its Need field
// identifies the object, so targets with the same Need are interchangeable.
type Target = storage.Target

// systemDirectories are the directories to which corosync and libvirt write.
var systemDirectories = []string{"/var/lib/corosync", "/var/log/cluster", "/etc/libvirt", "/var/lib/libvirt", "/var/log/libvirt"}

// HostTargets returns the targets that concern all VMs of a node: libvirtd and the system disk.
// dirs are cmand's own configuration, state and run directories.
func HostTargets(dirs ...string) []Target {
	return []Target{libvirtTarget(&conf.VM{}), SystemDisk(dirs...)}
}

// SystemDisk returns the target for the file systems that hold dirs and the systemDirectories.
func SystemDisk(dirs ...string) Target {
	return Target{Need: cluster.Need{Kind: cluster.NeedSystemDisk}, Path: strings.Join(slices.Concat(dirs, systemDirectories), "\n")}
}

// libvirtTarget returns the target for the VM's libvirtd. Need.Name is the connection URI, or empty for the
// default URI.
func libvirtTarget(vm *conf.VM) Target {
	uri, _ := vm.ConnectURI("")
	if uri == conf.DefaultURI {
		uri = ""
	}
	return Target{Need: cluster.Need{Kind: cluster.NeedLibvirt, Name: uri}}
}

// Probe examines one target cheaply, and returns nil if it works. Probe blocks if the target hangs.
func Probe(ctx context.Context, n Node, t Target) *Problem {
	switch t.Need.Kind {
	case cluster.NeedLibvirt:
		l, err := n.Libvirt(conf.Service{Type: "vm", VM: &conf.VM{HypervisorURI: t.Need.Name}})
		if err == nil {
			err = l.Ping(ctx)
		}
		return libvirtProblem(n.Root, t, err)
	case cluster.NeedSystemDisk:
		return probeSystemDisk(n.Root, t)
	case cluster.NeedUplink:
		links, err := n.readLinks()
		if err != nil {
			return unchecked(t, "uplinks", err)
		}
		return probeLink(links, t)
	}
	return storageProblem(t, storage.Probe(ctx, n.Root, t))
}

func unchecked(t Target, check string, err error) *Problem {
	return causeNotChecked.problem(t.Need, cluster.Unknown, check, "", t, err)
}

func libvirtProblem(root string, t Target, err error) *Problem {
	if unmet, ok := errors.AsType[Unmet](err); ok {
		return causeUnmet.problem(t.Need, cluster.Blocker, "libvirt", RestartLibvirt(root), "libvirtd", unmet)
	} else if err != nil {
		return unchecked(t, "libvirt", err)
	}
	return nil
}

// storageProblem converts the error of a storage probe to a Problem, or returns nil. For an *Outage it
// uses the outage's target instead of t.
func storageProblem(t Target, err error) *Problem {
	if outage, ok := errors.AsType[*storage.Outage](err); ok {
		command := "dmesg | tail"
		if client, ok := storage.CephClientOf(outage.Target); ok {
			command = "timeout 10"
			for _, word := range client.ProbeCommand() {
				command += " " + quote(word)
			}
		} else if outage.Target.Need.Kind == cluster.NeedReplica {
			command = "drbdadm status"
		} else if outage.Target.Need.Kind == cluster.NeedServer {
			first, _, _ := strings.Cut(outage.Target.Path, " ")
			host, _, _ := net.SplitHostPort(first)
			command = "ping " + quote(host)
		}
		return causeOutage.problem(outage.Target.Need, outage.Severity, "disks", command, outage)
	} else if err != nil {
		return unchecked(t, "disks", err)
	}
	return nil
}

// minFree is the free space, in bytes, below which a file system counts as full. Some file systems never
// report zero free space.
const minFree = 256 << 10

// probeSystemDisk checks that the target's directories are writable and not full. It writes nothing.
func probeSystemDisk(root string, t Target) *Problem {
	// The error is ignored, because access(2) finds most faults without the mount table.
	table, _ := mounts.Active(root)
	for dir := range strings.SplitSeq(t.Path, "\n") {
		var space unix.Statfs_t
		err := errors.Join(unix.Access(root+dir, unix.W_OK), unix.Statfs(root+dir, &space))
		reason := ""
		switch {
		case errors.Is(err, unix.EIO):
			reason = "fails: " + unix.EIO.Error()
		case errors.Is(err, unix.ENOENT):
		case errors.Is(err, unix.EROFS), storage.IsReadOnly(table.Of(resolved(root, dir))):
			reason = "is read-only"
		case space.Blocks > 0 && space.Bfree*uint64(space.Bsize) < minFree, space.Files > 0 && space.Ffree == 0:
			reason = "is full"
		}
		if reason != "" {
			return causeUnwritable.problem(t.Need, cluster.Failing, "disk space", "df "+quote(dir)+"; dmesg | tail", dir, reason)
		}
	}
	return nil
}

// resolved follows the symbolic links in a path below the directory root.
func resolved(root, path string) string {
	real, _ := filepath.EvalSymlinks(root + path)
	return strings.TrimPrefix(real, root)
}
