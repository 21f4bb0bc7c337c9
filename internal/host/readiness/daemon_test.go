package readiness

import (
	"strings"
	"testing"
)

func TestRestartLibvirt(t *testing.T) {
	const enabled = "/etc/systemd/system/sockets.target.wants/virtqemud.socket"
	for files, want := range map[string]string{
		"":                          "libvirtd",
		"/run/libvirt/libvirt-sock": "libvirtd",
		"/run/libvirt/virtqemud-sock /run/libvirt/libvirt-sock": "virtqemud",
		enabled:                                "virtqemud",
		enabled + " /run/libvirt/libvirt-sock": "virtqemud",
		enabled + " /run/libvirt/libvirt-sock /run/libvirtd.pid": "libvirtd",
	} {
		root := t.TempDir()
		for file := range strings.FieldsSeq(files) {
			writeFiles(t, root, map[string]string{file: ""})
		}
		if got := RestartLibvirt(root); got != "systemctl restart "+want {
			t.Errorf("with %q: %s; want %s", files, got, want)
		}
	}
}
