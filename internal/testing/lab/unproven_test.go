package lab

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// setUpThree runs ccs --setup for the first three hosts, without a witness and with unproven BMCs, and returns what it prints.
// `edits` are pairs of an old and a new text in that command.
func (p *witnessPair) setUpThree(t *testing.T, edits ...string) string {
	p.prepareSetup(t)
	removeInBandIPMI(t, p.Hosts...)
	for _, h := range p.Hosts {
		must(t, h.Enable(true))
	}
	printed := run(t, p.host1, "sh", "-c", strings.NewReplacer(edits...).Replace("ccs --setup three --witness none"+withBMCs(p.Hosts[:3]...))+" 2>&1")
	for _, w := range p.guests {
		run(t, p.host1, "ccs", "--addvm", w.name, "autostart=0", "--activate")
		awaitService(t, vmDeadline, "vm:"+w.name, "disabled", p.Hosts...)
	}
	return printed
}

// prove runs the real tests of a host's fencing, which reset it.
func (p *witnessPair) prove(t *testing.T, h *Host) {
	t.Helper()
	must(t, inBackground(t, p.other(h), "fence_check --prove "+h.ClusterName())().Err())
	p.bringUp(t, h)
	p.awaitWhole(t)
}

// awaitRestart waits for a guest's first write after a boot, and returns its host. The test fails as soon as two copies
// write.
func (p *witnessPair) awaitRestart(t *testing.T, w writer, fault func()) *Host {
	t.Helper()
	boots, began := w.checkHistory(t), time.Now()
	fault()
	eventually(t, witnessDeadline, w.name+" restarts", func() string {
		time.Sleep(time.Second)
		return map[bool]string{false: "it has not"}[w.checkHistory(t) > boots || t.Failed()]
	})
	measured(t, "fault to restart", began, time.Now())
	p.wantCopies(t, w.name, 1)
	return p.Host(w.awaitWrite(t, vmDeadline, time.Now(), nil).host)
}

// TestMistypedBMC gives host3 the address of another machine's BMC. That machine is the spare supply of host1.
func TestMistypedBMC(t *testing.T) {
	prereq.Long(t)
	p := witnessPairIn(t, rack(t, 3, programs(t)...), "vm1")
	guest, host3 := p.guests[0], p.Hosts[2]
	must(t, p.host1.AddSupply(t.Context()))
	printed := p.setUpThree(t, host3.PowerAddress(), p.host1.SupplyAddress(2))
	if !strings.HasSuffix(printed, "fence_check --prove ends that wait\n") {
		t.Errorf("ccs --setup does not end with the remedy:\n%s", printed)
	}
	shell(t, p.host1, "ccs --change rm outage_timeout=75")
	p.place(t, host3, guest)

	began := time.Now()
	p.awaitRestart(t, guest, func() {
		must(t, host3.Cut(t.Context(), Cluster))
		awaitScript(t, p.host1, "grep 'fence_ipmilan result: success' /var/log/cmand.log")
		measured(t, "cut to the agent's success", began, time.Now())
		time.Sleep(5 * time.Second)
		p.wantCopies(t, guest.name, 1)
		awaitCheck(t, p.host2, "its fence device is unproven.*fence_check --prove")
	})
	if len(sets(p.PowerEvents(began), p.host1)) == 0 {
		t.Error("the wrong machine was not switched")
	}
}

// TestNoWaitForTheDeadline loses hosts whose power-off the cluster may believe. Their deadlines exceed witnessDeadline,
// so a failover that waited for one would fail the test.
func TestNoWaitForTheDeadline(t *testing.T) {
	prereq.Long(t)
	t.Run("ccs --setup", func(t *testing.T) {
		p := witnessPairIn(t, rack(t, 3, programs(t)...), "vm1")
		guest, host3 := p.guests[0], p.Hosts[2]
		p.setUpThree(t)
		p.prove(t, host3)
		shell(t, p.host1, "ccs -i --change rm outage_timeout=900")
		p.step(t, "an unproven BMC reports the host off", func(t *testing.T) {
			p.place(t, p.host2, guest)
			p.awaitRestart(t, guest, func() { must(t, p.host2.PowerOff()) })
			p.bringUp(t, p.host2)
			p.awaitWhole(t)
		})
		p.step(t, "the BMC is proven", func(t *testing.T) {
			p.place(t, host3, guest)
			p.awaitRestart(t, guest, func() { must(t, host3.Cut(t.Context(), Cluster)) })
		})
	})
	t.Run("RHCS", func(t *testing.T) {
		p := witnessPairIn(t, rack(t, 3, programs(t)...), "vm1")
		p.formAsInRHCS(t, `<rm inquorate_timeout="900"><vm name="vm1" autostart="0"/></rm>`)
		p.place(t, p.host1, p.guests...)
		run(t, p.host1, "fence_check") // the nodes test their devices only seconds after their start
		p.awaitRestart(t, p.guests[0], func() { must(t, p.host1.PowerOff()) })
	})
}

// formAsInRHCS starts the cluster of the article with another <rm> section.
func (p *witnessPair) formAsInRHCS(t *testing.T, rm string) {
	text := regexp.MustCompile(`(?s)<rm .*</rm>`).ReplaceAllLiteralString(Article{Version: 1, Services: true}.Text(p.Hosts), rm)
	for _, h := range p.Hosts {
		must(t, h.WriteFile(confFile, text, 0o640))
	}
	p.bringUp(t, p.Hosts...)
	awaitOnEach(t, fmt.Sprintf("[ $(clustat | grep -c 'Online.*rgmanager') = %d ]", len(p.Hosts)), p.Hosts...)
}
