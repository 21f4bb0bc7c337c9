package lab

import (
	"strings"
	"testing"

	"fangnetz/internal/testing/prereq"
)

// TestNoFalseAssurance makes mistakes that no command refuses. The administrator must be told of each.
func TestNoFalseAssurance(t *testing.T) {
	prereq.Long(t)
	s := blankHosts(t, 2)
	host1, host2 := s.host1, s.host2
	setup := setUpOnLUN + withBMCs(host1, host2)
	const restartLibvirtd = `; pid=$(cat /run/libvirtd.pid); kill $pid; while [ -e /proc/$pid/exe ]; do sleep 0.1; done; mkdir -p /var/log/libvirt; libvirtd -d`
	shell(t, host2, `cp /etc/libvirt/libvirtd.conf /root; sed -i '/^host_uuid/s/02"/01"/' /etc/libvirt/libvirtd.conf`+restartLibvirtd)
	wantOutput(t, host1, setup+" --dry-run", "the same libvirt host UUID", "All checks have passed")
	shell(t, host2, "cp /root/libvirtd.conf /etc/libvirt"+restartLibvirtd)
	wantOutput(t, host1, setup, "Cluster alpha is running")

	must(t, host1.Define(t.Context(), Guest{Name: "vm1", Unit: 1}))
	run(t, host1, "virsh", "start", "vm1")
	if out := run(t, host1, "sh", "-c", typed("ccs --addvm vm1 --activate")); !strings.Contains(out, "to check vm:vm1") || strings.Count(out, "vm:vm1") != 2 {
		t.Errorf("a protected VM has an alarm:\n%s", out)
	}
	must(t, host1.Define(t.Context(), Guest{Name: "local"}))
	shell(t, host1, "truncate -s 1M /var/tmp/local.img; virsh attach-disk local /var/tmp/local.img vda --config; virsh start local")
	wantOutput(t, host1, typed("ccs --addvm local --activate")+" | tr -s '[:space:]' ' '", "Warning: ", "local file system")

	wantOutput(t, host1, typed("clusvcadm -l"), "outlasts a stop")
	shell(t, host1, "clusvcadm -u; echo wrong | ccs -i --change bmc2 --password-file -")
	must(t, host2.PowerOff())
	awaitCheck(t, host1, "its fence device rejects the user or the password")
}
