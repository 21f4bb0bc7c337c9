package lab

import (
	"fmt"
	"strings"
	"testing"

	"fangnetz/internal/testing/prereq"
)

// TestUpgradeUnusedDisk upgrades two_node pairs whose cluster.conf also has <quorumd>.
func TestUpgradeUnusedDisk(t *testing.T) {
	prereq.Long(t)
	inOwnRacks(t, []string{"missing", "lost", "split"}, func(t *testing.T, kind, older string) {
		if kind == "split" {
			splitWithUnusedDisk(t)
			return
		}
		u := newUpgradeCluster(t, kind, older)
		if kind == "lost" {
			shell(t, u.host1, fmt.Sprintf("dd if=/dev/zero of=%s bs=4096 count=1 oflag=direct", QuorumDisk))
			awaitOnEach(t, `clustat | grep -q 'Offline, Quorum Disk'`, u.nodes...)
			u.votes = false
		}
		u.roll(t)
		if kind == "lost" {
			must(t, u.host2.PowerOff())
			awaitOnEach(t, "! clustat -Q && ! pgrep qemu-system", u.host1)
			return
		}
		awaitOnEach(t, deviceVotes, u.nodes...)
		wantOutput(t, u.host1, "cmand doctor; ccs_tool check", "has never worked on this node", "two_node applies only until")
		victim := u.owner(t, "vm1")
		u.failOver(t)

		t.Log("a node that cannot reach the survivor does not fence it")
		must(t, victim.Cut(t.Context(), Cluster))
		must(t, victim.PowerOn(t.Context()))
		must(t, victim.Ensure(t.Context(), "cmand"))
		awaitOnEach(t, `clustat --json | grep -q 'no device has the label' && ! clustat -Q`, victim)
		must(t, victim.Mend(t.Context(), Cluster))
		u.awaitAll(t)
		u.coldStart(t)
	})
}

// splitWithUnusedDisk splits a new cluster in which both nodes cast the vote. The fence delay decides.
func splitWithUnusedDisk(t *testing.T) {
	u := newUpgradeCluster(t, "missing", "../../../bin/cmand")
	delayed := strings.Replace(u.text(2), `<device name="host1"`, `<device name="host1" delay="20"`, 1)
	must(t, u.host1.WriteFile("/root/new.conf", delayed, 0o600))
	run(t, u.host1, "ccs_tool", "update", "/root/new.conf")
	awaitOnEach(t, deviceVotes, u.nodes...)
	must(t, u.host2.Cut(t.Context(), Cluster))
	awaitOnEach(t, `clustat --history | grep -q 'fence.*host2' && [ $(clustat | grep -c 'vm:.*host1.* started') = 2 ]`, u.host1)
	if u.host2.On() {
		t.Error("host2 was not fenced")
	}
}
