package lab

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
)

// finding is one of `cmand doctor --json`.
type finding struct{ Severity, Node, Check, Text, Command string }

// examine runs `cmand doctor`, which must look at so many nodes and end with that
// status.
func examine(t *testing.T, h *Host, nodes, exit int, options ...string) (found []finding, text string) {
	t.Helper()
	out := try(t, h, append([]string{"cmand", "doctor", "--json"}, options...)...)
	var answer struct {
		Nodes    []string
		Findings []finding
	}
	if err := json.Unmarshal([]byte(out.Stdout), &answer); err != nil || len(answer.Nodes) != nodes || out.Exit != exit {
		t.Fatalf("%s# cmand doctor --json %v: exit status %d, want %d; %v; of nodes %v\n%s%s", h.Name, options, out.Exit, exit, err, answer.Nodes, out.Stderr, out.Stdout)
	}
	return answer.Findings, out.Stdout
}

// expect checks that the findings contain the given texts and commands.
func expect(t *testing.T, found []finding, text string, wants []finding) {
	t.Helper()
	for _, want := range wants {
		if !slices.ContainsFunc(found, func(f finding) bool {
			return f.Severity == want.Severity && f.Node == want.Node && f.Check == want.Check && strings.Contains(f.Text, want.Text) && strings.Contains(f.Command, want.Command)
		}) {
			t.Errorf("there is no %+v in\n%s", want, text)
		}
	}
}

// apart has faults of the network that no ring could form with, before cmand is
// started for the first time.
func (s *story) apart(t *testing.T) {
	if err := s.host1.WriteFile(confFile, Article{Version: 1}.Text(s.Hosts), 0o640); err != nil {
		t.Fatal(err)
	}
	run(t, s.host2, "ip", "link", "set", "eth1", "mtu", "1400")
	run(t, s.host1, "nft", "add table inet t; add chain inet t in { type filter hook input priority 0; }; add rule inet t in udp dport 5405 drop")
	found, text := examine(t, s.host1, 1, 1, "--local")
	run(t, s.host1, "nft", "delete table inet t")
	run(t, s.host2, "ip", "link", "set", "eth1", "mtu", "1500")
	me, other := s.host1.ClusterName(), s.host2.ClusterName()
	expect(t, found, text, []finding{
		{"error", me, "firewall", "drops corosync traffic from " + other, "nft insert rule inet t in"},
		{"warning", me, "mtu", "packets of 1500 bytes do not reach " + other, "ping -M do"},
		{"warning", me, "cmand", "cmand is not running", "systemctl start cmand"},
	})
}

// doctor runs `cmand doctor` on hosts as an administrator leaves them who has
// followed the README, and then with faults that do the cluster no harm yet.
func (s *story) doctor(t *testing.T) {
	for _, h := range s.Hosts { // systemctl disable corosync libvirt-guests
		run(t, h, "sh", "-c", "rm -f /etc/systemd/system/*.wants/corosync.service /etc/systemd/system/*.wants/libvirt-guests.service /etc/rc?.d/S??corosync /etc/rc?.d/S??libvirt-guests")
	}
	s.doctorFindsNothing(t)
	s.doctorFindsFaults(t)
	// No event announces that a file was put back. A node that has noticed the faults reports them until its next
	// check, which the doctor runs.
	s.doctorFindsNothing(t)
}

func (s *story) doctorFindsNothing(t *testing.T) {
	found, text := examine(t, s.host1, 2, 0)
	for _, f := range found {
		if f.Severity != "advice" {
			t.Errorf("a healthy host has %+v", f)
		}
	}
	if strings.Contains(text, PowerPassword) {
		t.Error("it tells a password")
	}
}

// doctorFindsFaults plants faults on host2, and removes them again.
func (s *story) doctorFindsFaults(t *testing.T) {
	h := s.host2
	broken := strings.Replace(Guest{Name: "vm1", Unit: 1}.XML(), "<memballoon", "<interface type='bridge'><source bridge='br9'/></interface>\n"+
		"<disk type='block' device='disk'><source dev='/dev/vg_cluster/lv_vm1'/><target dev='vdb'/></disk><memballoon", 1)
	plant := map[string]string{
		"/var/lib/cmand/definitions/vm1.xml":                           broken,
		"/etc/libvirt/qemu/autostart/vm2.xml":                          "",
		"/etc/lvm/lvm.conf":                                            "global {\n\tlocking_type = 3\n}\n",
		"/etc/iscsi/nodes/iqn.2010-02.com.example:gone/10.0.0.1,1":     "node.startup = automatic\n",
		"/etc/systemd/system/multi-user.target.wants/corosync.service": "",
		"/etc/systemd/system.conf":                                     "[Manager]\nRuntimeWatchdogSec=30\n",
		"/root/.ssh/authorized_keys":                                   "",
		"/etc/hosts":                                                   fmt.Sprintf("%s %s\n%s %s\n", s.host1.Address(Public), s.host1.ClusterName(), h.Address(Cluster), h.ClusterName()),
	}
	for path, text := range plant {
		was, err := h.ReadFile(path)
		if err := h.WriteFile(path, text, 0o600); err != nil {
			t.Fatal(err)
		}
		defer func() {
			if err != nil {
				err = h.Remove(path)
			} else {
				err = h.WriteFile(path, was, 0o644)
			}
			if err != nil {
				t.Error(err)
			}
		}()
	}
	run(t, h, "chmod", "0666", confFile)
	defer run(t, h, "chmod", "0640", confFile)
	found, text := examine(t, s.host1, 2, 1)
	expect(t, found, text, []finding{
		{"error", h.ClusterName(), "bridges", "bridge br9", "ip link add br9 type bridge"},
		{"error", h.ClusterName(), "disks", "/dev/vg_cluster/lv_vm1", ""},
		{"warning", h.ClusterName(), "autostart", "vm:vm2", "virsh autostart --disable vm2"},
		{"warning", h.ClusterName(), "lvm", "lvmlockd", ""},
		{"error", h.ClusterName(), "iscsi", "iqn.2010-02.com.example:gone", "--login"},
		{"warning", h.ClusterName(), "services", "corosync.service is enabled", "systemctl disable corosync"},
		{"warning", h.ClusterName(), "watchdog", "RuntimeWatchdogSec=30", ""},
		{"warning", h.ClusterName(), "modes", "mode 0666", ""},
		{"error", s.host1.ClusterName(), "ssh", "cannot migrate from the node to " + h.ClusterName(), "ssh-copy-id"},
		{"error", "", "address", s.host1.ClusterName() + " resolves to different addresses", "/etc/hosts"},
	})
}
