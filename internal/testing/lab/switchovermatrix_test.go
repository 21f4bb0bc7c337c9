package lab

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"fangnetz/internal/testing/prereq"
)

// hostLosses are for a pair whose lasting loss ends after shortOutage.
var (
	hostLosses  = append([]migrationFault{shortLoss, lastingLosses[0]}, powerCuts...)
	shortOutage = []string{`outage_timeout="180"`, `outage_timeout="40"`}
)

func TestSwitchoverOfAPairLosesADaemon(t *testing.T) {
	prereq.Long(t)
	newSwitchoverLab(t, rack(t, 2, programs(t)...), writer{}).strikeAll(t, allPhases, daemonFaults...)
}

func TestSwitchoverOfAPairLosesAHost(t *testing.T) {
	prereq.Long(t)
	newSwitchoverLab(t, rack(t, 2, programs(t)...), writer{}).strikeAll(t, allPhases, append([]migrationFault{shortLoss}, powerCuts...)...)
}

func TestSwitchoverLastingLossBeforeTheFinish(t *testing.T) {
	prereq.Long(t)
	strikeWithLastingLoss(t, preparation, transfer, beforeFinish)
}

func TestSwitchoverLastingLossAtTheFinish(t *testing.T) {
	prereq.Long(t)
	strikeWithLastingLoss(t, finishOnWire, finishArrived)
}

func TestSwitchoverLastingLossAfterTheFinish(t *testing.T) {
	prereq.Long(t)
	strikeWithLastingLoss(t, resumed, afterReply)
}

// strikeWithLastingLoss takes almost four minutes for each phase, because the pair has the default outage_timeout.
func strikeWithLastingLoss(t *testing.T, phases ...phase) {
	newSwitchoverLab(t, rack(t, 2, programs(t)...), writer{}).strikeAll(t, phases, lastingLosses[0])
}

func TestSwitchoverOfThreeLosesTheSource(t *testing.T) {
	prereq.Long(t)
	newSwitchoverLab(t, rack(t, 3, programs(t)...), writer{}).strikeAll(t, allPhases, lastingLosses[0], shortLoss)
}

func TestSwitchoverOfThreeLosesTheTarget(t *testing.T) {
	prereq.Long(t)
	newSwitchoverLab(t, rack(t, 3, programs(t)...), writer{}).strikeAll(t, allPhases, lastingLosses[1])
}

func TestSwitchoverWithImageLocksLosesADaemon(t *testing.T) {
	prereq.Long(t)
	pairWithImageLocks(t).strikeAll(t, switchoverPhases, daemonFaults...)
}

func TestSwitchoverWithImageLocksLosesAHost(t *testing.T) {
	prereq.Long(t)
	pairWithImageLocks(t).strikeAll(t, switchoverPhases, hostLosses...)
}

func TestSwitchoverOnTheDirectPathLosesADaemon(t *testing.T) {
	prereq.Long(t)
	pairWithADirectPath(t).strikeAll(t, slices.Concat([]phase{transfer}, switchoverPhases), daemonFaults...)
}

func TestSwitchoverOnTheDirectPathLosesALink(t *testing.T) {
	prereq.Long(t)
	pairWithADirectPath(t).strikeAll(t, slices.Concat([]phase{transfer}, switchoverPhases), shortLoss, lastingLosses[0])
}

func TestSwitchoverOnTheDirectPathLosesAHost(t *testing.T) {
	prereq.Long(t)
	pairWithADirectPath(t).strikeAll(t, slices.Concat([]phase{transfer}, switchoverPhases), powerCuts...)
}

func TestSwitchoverToThePreviousReleaseLosesADaemon(t *testing.T) {
	prereq.Long(t)
	pairWithThePreviousRelease(t).strikeAll(t, switchoverPhases, daemonFaults...)
}

func TestSwitchoverToThePreviousReleaseLosesAHost(t *testing.T) {
	prereq.Long(t)
	pairWithThePreviousRelease(t).strikeAll(t, switchoverPhases, hostLosses...)
}

func pairWithImageLocks(t *testing.T) *switchoverLab {
	l := newSwitchoverLab(t, rack(t, 2, programs(t)...), writer{qcow2: true}, shortOutage...)
	if out := try(t, l.host2, "qemu-io", "-c", "read 0 512", l.guest.image()); !strings.Contains(out.Stderr, "lock") {
		t.Fatalf("the hosts do not share the image's locks: %+v", out)
	}
	return l
}

func pairWithADirectPath(t *testing.T) *switchoverLab {
	hosts := rack(t, 2, programs(t)...)
	direct := fmt.Sprintf(`<rm migration_transport="tcp" migration_network="%s/24" `, hosts.Hosts[0].Address(Cluster))
	return newSwitchoverLab(t, hosts, writer{}, append([]string{"<rm ", direct}, shortOutage...)...)
}

func pairWithThePreviousRelease(t *testing.T) *switchoverLab {
	hosts := rack(t, 2, programs(t)...)
	(&story{Lab: hosts}).install(t, hosts.Hosts[1], previousCmand(t))
	l := newSwitchoverLab(t, hosts, writer{}, shortOutage...)
	l.source = l.host1
	return l
}
