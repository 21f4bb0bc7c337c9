package readiness

import (
	"os"
	"path/filepath"
)

// RestartLibvirt returns the command that restarts the daemon that hosts libvirt's QEMU driver. RHEL
// installs both libvirtd and the modular virtqemud, and starting one stops the other. The socket
// libvirt-sock does not show which one runs, because virtproxyd listens on it for virtqemud.
func RestartLibvirt(root string) string {
	exists := func(path string) bool {
		_, err := os.Lstat(filepath.Join(root, path))
		return err == nil
	}
	enabled := exists("/etc/systemd/system/sockets.target.wants/virtqemud.socket")
	if exists("/run/libvirt/virtqemud-sock") || enabled && !exists("/run/libvirtd.pid") {
		return "systemctl restart virtqemud"
	}
	return "systemctl restart libvirtd"
}

// HostUUIDCommand is a shell command that gives a node a unique host UUID. The command detects the
// libvirt daemon when it runs, because it may be suggested for any node.
const HostUUIDCommand = `d=libvirtd; [ ! -S /run/libvirt/virtqemud-sock ] || d=virtqemud; ` +
	`echo "host_uuid = \"$(cat /proc/sys/kernel/random/uuid)\"" >>/etc/libvirt/$d.conf; systemctl restart $d` +
	" # remove an existing host_uuid line first"
