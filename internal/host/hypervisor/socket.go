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
	// DefaultSocketDir holds the sockets of running migrations. It is inside libvirt's runtime directory
	// for QEMU, so it inherits that SELinux type and disappears at reboot.
	DefaultSocketDir = "/run/libvirt/qemu/cmand"

	// qemuDir is a directory owned by the user and group that libvirt runs QEMU as.
	qemuDir = "/var/lib/libvirt/qemu"

	// forIncoming precedes the VM's name in the name of a migration socket. The AppArmor profile that libvirt
	// generates for the VM NAME (virt-aa-helper) lets its QEMU create a migration socket only at a path that
	// matches /run/libvirt/**/*.tunnelmigrate.dest.NAME.
	forIncoming = ".tunnelmigrate.dest."

	maxSocketPath = 107 // unix(7), without the closing zero byte
)

func (h *Host) makeSocketDir() error {
	if err := os.Mkdir(h.socketDir, 0o700); err != nil && !errors.Is(err, os.ErrExist) {
		return fmt.Errorf("cannot create the migration socket directory: %w", err)
	}
	return nil
}

// socketDirScript returns a shell script that creates dir on a migration target. Root and QEMU's group can
// create sockets there. Group members cannot list the directory or remove each other's sockets. Several
// migrations can run the script at once.
func socketDirScript(dir string) string {
	return fmt.Sprintf("{ test -d %[1]s || mkdir -m 0700 %[1]s || test -d %[1]s; } && chgrp --reference=%[2]s %[1]s && chmod 1730 %[1]s", ssh.Quote(dir), qemuDir)
}

// admitQEMU lets the source's QEMU connect to a socket. libvirtd connects a single stream on QEMU's behalf,
// but QEMU opens parallel streams itself. The socket's directory gets the same group and mode that
// socketDirScript sets on the target.
func admitQEMU(socket string) error {
	var qemu syscall.Stat_t
	if err := syscall.Stat(qemuDir, &qemu); err != nil {
		return fmt.Errorf("cannot determine QEMU's user from %s: %w", qemuDir, err)
	}
	dir := filepath.Dir(socket)
	return errors.Join(os.Chown(dir, -1, int(qemu.Gid)), os.Chmod(dir, os.ModeSticky|0o730), os.Lchown(socket, int(qemu.Uid), int(qemu.Gid)))
}

// socketPaths returns the socket paths for a migration of the named VM. `virt` leads to the target's
// libvirtd. `mig` leads to the target's QEMU, which listens on the same path there. If name is too long for
// the pattern that AppArmor allows, mig gets a short name that works only for a QEMU not confined by
// AppArmor.
func socketPaths(dir, name string) (virt, mig string) {
	base := filepath.Join(dir, rand.Text()[:4]) // the random prefix differs from one migration to the next
	virt, mig = base+".virt", base+forIncoming+name
	if len(mig) > maxSocketPath {
		mig = base + ".mig"
	}
	return virt, mig
}

// listen listens on path. Under SELinux, it labels the socket so that a confined QEMU or virtqemud may
// connect. Access depends on the label of the socket itself, not of its file (libvirt, "Migration using
// only UNIX sockets"). nbdkit and qemu-nbd are given the same label for this purpose.
func listen(path string) (net.Listener, error) {
	if _, err := os.Stat("/sys/fs/selinux/enforce"); err == nil {
		const attr = "/proc/thread-self/attr/sockcreate"
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		// The write fails if the SELinux policy lacks this type. The socket then gets the default label.
		if err := os.WriteFile(attr, []byte("system_u:object_r:svirt_socket_t:s0"), 0); err == nil {
			defer os.WriteFile(attr, nil, 0)
		}
	}
	return net.Listen("unix", path)
}
