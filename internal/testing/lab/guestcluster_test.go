package lab

import (
	"crypto/rand"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"
)

// The configurations follow "Guest clusters" in cluster-fencing(5).
const (
	fenceVirtConf = `fence_virtd { listener = "multicast"; backend = "libvirt"; }
listeners { multicast { interface = "eth0"; address = "225.0.1.%d"; key_file = "/etc/cluster/fence_xvm.key"; } }
backends { libvirt { uri = "qemu:///system"; } }
`
	guestClusterConf = `<cluster name="guests" config_version="1">
<cman two_node="1" expected_votes="1" stale_state="warn"/><fence_daemon clean_start="1"/>
<clusternodes>
  <clusternode name="host3-cluster.example.com" nodeid="1"/>
  <clusternode name="192.168.20.99" nodeid="2"><fence>
    <method name="host1"><device name="host1" port="vm1" action="off"/></method>
    <method name="host2"><device name="host2" port="vm1" action="off"/></method>
  </fence></clusternode>
</clusternodes>
<fencedevices>
  <fencedevice name="host1" agent="fence_xvm" multicast_address="225.0.1.1"/>
  <fencedevice name="host2" agent="fence_xvm" multicast_address="225.0.1.2"/>
</fencedevices></cluster>`
)

// TestGuestCluster fences a managed VM through the real fence_xvm and fence_virtd. host1 and
// host2 form the host cluster. The lab's VMs cannot run cmand, so host3 plays the surviving
// node of the guest cluster. Multicast stays on the lab's bridges.
func TestGuestCluster(t *testing.T) {
	r := newRig(t, 3)
	hosts, survivor := r.Hosts[:2], r.Host("host3")
	startGuestCluster(t, r)
	awaitShell(t, r.host1, "clusvcadm -e vm:vm1")
	watch, boot := r.Watch("vm1"), ""
	awaitBoot := func(h *Host) {
		t.Helper()
		eventually(t, 2*time.Minute, "vm1 boots on "+h.Name, func() string {
			ticks, _ := h.Console("vm1")
			if now := watch.Last().Boot; now != boot && len(ticks) > 0 && ticks[len(ticks)-1].Boot == now {
				boot = now
				return ""
			}
			return "no new boot"
		})
		awaitService(t, time.Minute, "vm:vm1", "started "+h.ClusterName(), hosts...)
		if n := len(r.host1.Processes(QEMU("vm1"))) + len(r.host2.Processes(QEMU("vm1"))); n != 1 {
			t.Fatalf("vm1 has %d processes", n)
		}
	}
	fence := func(owner *Host) {
		t.Helper()
		qemu := owner.Processes(QEMU("vm1"))
		run(t, survivor, "fence_node", "192.168.20.99")
		if len(qemu) != 1 || qemu[0].lives() {
			t.Fatalf("fence_node succeeded without destroying vm1 on %s", owner.Name)
		}
	}
	awaitBoot(r.host1)
	fence(r.host1)
	awaitBoot(r.host2)

	t.Log("after relocation, the previous host must not report success")
	fence(r.host2)
	awaitBoot(r.host1)

	t.Log("nor after live migration")
	run(t, r.host1, "clusvcadm", "-M", "vm:vm1", "-m", r.host2.ClusterName())
	fence(r.host2)
	awaitBoot(r.host1)

	t.Log("a reboot by fence_virtd must not race with recovery")
	run(t, survivor, "fence_xvm", "-a", "225.0.1.1", "-H", "vm1", "-o", "reboot")
	awaitBoot(r.host1)
	checkNeverTwice(t, "vm1", watch)
}

func startGuestCluster(t *testing.T, r *rig) {
	t.Helper()
	hosts, survivor, key := r.Hosts[:2], r.Hosts[2], strings.Repeat(rand.Text(), 8)
	hostConf := regexp.MustCompile(`(?s)<rm .*</rm>`).ReplaceAllLiteralString(Article{Version: 1, Services: true}.Text(hosts),
		`<rm><vm name="vm1" xmlfile="/root/vm1.xml" autostart="0" recovery="relocate"/></rm>`)
	for _, h := range r.Hosts {
		files := map[string]string{confFile: hostConf, "/etc/cluster/fence_xvm.key": key,
			"/root/vm1.xml": Guest{Name: "vm1"}.XML(), "/etc/fence_virt.conf": fmt.Sprintf(fenceVirtConf, h.number)}
		if h == survivor {
			files[confFile] = guestClusterConf
		}
		for name, text := range files {
			if err := h.WriteFile(name, text, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if err := h.Start(t.Context(), "cmand"); err != nil {
			t.Fatal(err)
		}
	}
	for _, h := range hosts {
		shell(t, h, "setsid fence_virtd -F -d 2 </dev/null >/var/log/fence_virtd.log 2>&1 &")
		awaitShell(t, survivor, fmt.Sprintf("fence_xvm -a 225.0.1.%d -o monitor -t 5", h.number))
	}
	awaitShell(t, survivor, "cman_tool wait -q")
}
