package lab

import (
	"strings"
	"testing"

	"fangnetz/internal/testing/prereq"
)

// expectMacvtap creates the device file of a host's next macvtap device, because lab hosts have no devtmpfs. That
// device gets the number of a deleted one, and the next interface index.
func expectMacvtap(t *testing.T, h *Host) {
	run(t, h, "sh", "-ec", `ip link add link port0 name trial type macvtap; cd /sys/class/net/trial
mknod /dev/tap$(($(cat ifindex) + 1)) c $(cat macvtap/*/dev | tr : ' '); ip link del trial`)
}

// TestPredictions migrates VMs to a node that looks unfit for them.
func TestPredictions(t *testing.T) {
	prereq.Long(t)
	p := startBootSectorPair(t, start(t, 2, programs(t)...), "macvtap", "alias", "edited", "bridged")
	migrate := func(name, options string) string {
		return "clusvcadm " + options + " -M vm:" + name + " -m " + p.host2.ClusterName() + "; echo status $?; clustat --history vm:" + name
	}

	t.Run("a port that is down", func(t *testing.T) {
		for _, h := range p.Hosts {
			run(t, h, "sh", "-ec", "ip link add port0 type veth peer name switch0; ip link set switch0 up")
		}
		expectMacvtap(t, p.host1)
		p.enable(t, "macvtap", bootSectorVM("macvtap", "qemu", "", "<interface type='direct'><source dev='port0' mode='bridge'/></interface>"))
		p.wantReady(t, "macvtap")
		for _, to := range []*Host{p.host2, p.host1} {
			expectMacvtap(t, to)
			p.move(t, "-M", "macvtap", to)
		}
		run(t, p.host2, "ip", "link", "set", "switch0", "down")
		wantOutput(t, p.host1, migrate("macvtap", ""), "interface port0 has no carrier", "status 239")
		run(t, p.host1, "ip", "link", "set", "port0", "down")
		awaitScript(t, p.host1, "clustat --json | grep -q 'interface port0 is down, so VMs'")
	})

	t.Run("an alternative name", func(t *testing.T) {
		for _, h := range p.Hosts {
			run(t, h, "sh", "-ec", "ip link add br8 up type bridge; ip link property add dev br8 altname first altname lan")
		}
		p.enable(t, "alias", bootSectorVM("alias", "qemu", "", "<interface type='bridge'><source bridge='lan'/></interface>"))
		p.wantReady(t, "alias")
	})

	t.Run("a device that only the definition has", func(t *testing.T) {
		p.enable(t, "edited", bootSectorVM("edited", "qemu", "", ""))
		must(t, p.host1.WriteFile(SharedDir+"/edited.xml", bootSectorVM("edited", "qemu", "", "<serial type='dev'><source path='/dev/ttyUSB7'/></serial>"), 0o644))
		try(t, p.host1, "clusvcadm", "--dry-run", "-R", "vm:edited")
		if status := run(t, p.host1, "clustat", "--json", "-s", "vm:edited"); strings.Count(status, "/dev/ttyUSB7") != 1 {
			t.Errorf("only the idle node may report the device:\n%s", status)
		}
		wantOutput(t, p.host1, "clusvcadm -r vm:edited; clustat --history vm:edited", "running on original owner", "/dev/ttyUSB7 does not exist")
		p.move(t, "-M", "edited", p.host2)
		p.move(t, "-M", "edited", p.host1)
	})

	t.Run("a bridge that is missing", func(t *testing.T) {
		run(t, p.host1, "ip", "link", "add", "br7", "up", "type", "bridge")
		p.enable(t, "bridged", bootSectorVM("bridged", "qemu", "", "<interface type='bridge'><source bridge='br7'/></interface>"))
		wantOutput(t, p.host1, migrate("bridged", "--dry-run"), "would fail: bridge br7 does not exist", "status 239")
		wantOutput(t, p.host1, migrate("bridged", ""), "'br7': No such device", "status 239")
		wantTicking(t, p.host1, "bridged")
	})
}
