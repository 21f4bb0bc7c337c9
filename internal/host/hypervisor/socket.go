package hypervisor

import (
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"syscall"

	"fangnetz/internal/sys/ssh"
)

const (
	// DefaultSocketDir holds the sockets of running migrations. It lies in
	// libvirt's own folder for QEMU, whose SELinux type it inherits, and is
	// gone at reboot.
	DefaultSocketDir = "/run/libvirt/qemu/cmand"

	// qemuDir belongs to the user and the group that libvirt runs QEMU as.
	qemuDir = "/var/lib/libvirt/qemu"

	// forIncoming stands between anything and the machine's name in the name
	// of the one socket that libvirt's AppArmor profiles let every machine's
	// QEMU make: /run/libvirt/**/*.tunnelmigrate.dest.NAME (virt-aa-helper).
	forIncoming = ".tunnelmigrate.dest."

	maxSocketPath = 107 // unix(7), without the closing zero byte
)

// socketFolder is a shell script that makes dir on a target. Root and QEMU's
// group make sockets in it; they cannot list it, nor remove each other's.
// Several migrations can run the script at once.
func socketFolder(dir string) string {
	return fmt.Sprintf("{ test -d %[1]s || mkdir -m 0700 %[1]s || test -d %[1]s; } && chgrp --reference=%[2]s %[1]s && chmod 1730 %[1]s", ssh.Quote(dir), qemuDir)
}

// admitQEMU lets the source's QEMU connect to a socket. libvirtd connects a single stream
// on QEMU's behalf, but QEMU opens parallel streams itself. The directory gets the
// permissions of socketFolder.
func admitQEMU(socket string) error {
	var qemu syscall.Stat_t
	if err := syscall.Stat(qemuDir, &qemu); err != nil {
		return fmt.Errorf("cannot determine QEMU's user from %s: %w", qemuDir, err)
	}
	dir := filepath.Dir(socket)
	return errors.Join(os.Chown(dir, -1, int(qemu.Gid)), os.Chmod(dir, os.ModeSticky|0o730), os.Lchown(socket, int(qemu.Uid), int(qemu.Gid)))
}

// socketPaths returns where a migration of the machine called name has its
// sockets: the one that leads to the target's libvirtd, and the one that leads
// to its QEMU, which listens on the same path there. When name is too long
// for AppArmor's form, only a QEMU that AppArmor does not confine can listen.
func socketPaths(dir, name string) (virt, mig string) {
	base := filepath.Join(dir, rand.Text()[:4]) // differs from one migration to the next
	virt, mig = base+".virt", base+forIncoming+name
	if len(mig) > maxSocketPath {
		mig = base + ".mig"
	}
	return virt, mig
}

// listen listens on path, so that a QEMU or virtqemud confined by SELinux may
// connect: what counts is the label of the socket itself (libvirt, "Migration
// using only UNIX sockets"; the label is the one that nbdkit and qemu-nbd are
// given for the same purpose).
func listen(path string) (net.Listener, error) {
	if _, err := os.Stat("/sys/fs/selinux/enforce"); err == nil {
		const attr = "/proc/thread-self/attr/sockcreate"
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		if err := os.WriteFile(attr, []byte("system_u:object_r:svirt_socket_t:s0"), 0); err == nil { // else the policy has no such type
			defer os.WriteFile(attr, nil, 0)
		}
	}
	return net.Listen("unix", path)
}
