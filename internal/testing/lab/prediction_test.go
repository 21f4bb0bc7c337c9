package lab

import (
	"strings"
	"testing"

	"fangnetz/internal/testing/prereq"
)

// TestPredictions migrates VMs to a node that looks unfit for them.
func TestPredictions(t *testing.T) {
	prereq.Long(t)
	p := startBootSectorPair(t, start(t, 2, programs(t)...), "macvtap", "alias", "edited", "bridged")
	migrate := func(name, options string) string {
		return "clusvcadm " + options + " -M vm:" + name + " -m " + p.host2.ClusterName() + " 2>&1; echo status $?"
	}

	t.Run("a port that is down", func(t *testing.T) {
		for _, h := range p.Hosts {
			run(t, h, "sh", "-ec", "ip link add port0 type veth peer name switch0; ip link set switch0 up")
		}
		p.enable(t, "macvtap", bootSectorVM("macvtap", "qemu", "", "<interface type='direct'><source dev='port0' mode='bridge'/></interface>"))
		p.wantReady(t, "macvtap")
		p.move(t, "-M", "macvtap", p.host2)
		p.move(t, "-M", "macvtap", p.host1)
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
		wantOutput(t, p.host1, "clusvcadm -r vm:edited 2>&1; true", "/dev/ttyUSB7 does not exist")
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
