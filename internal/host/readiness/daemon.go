package readiness

import (
	"os"
	"path/filepath"
)

// RestartLibvirt returns the command that restarts the daemon with libvirt's QEMU driver. RHEL
// installs both libvirtd and the modular virtqemud, and starting one stops the other.
// libvirt-sock does not tell them apart, because virtproxyd listens on it for virtqemud.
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

// HostUUIDCommand gives a node a host UUID of its own. It chooses the daemon itself, because it
// is advice for any node.
const HostUUIDCommand = `d=libvirtd; [ ! -S /run/libvirt/virtqemud-sock ] || d=virtqemud; ` +
	`echo "host_uuid = \"$(cat /proc/sys/kernel/random/uuid)\"" >>/etc/libvirt/$d.conf; systemctl restart $d` +
	" # remove an existing host_uuid line first"
