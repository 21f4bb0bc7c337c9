package lab

import (
	"os"
	"strings"
	"testing"
	"time"
)

// cablePair is a witnessPair with a direct cable as its second link, as ccs --setup creates it. The switch carries the
// first link, the BMCs, and the share with the witness and the guests' disks.
type cablePair struct{ *witnessPair }

// newCablePair runs vm1 on host1, and vm2 on host2. `edits` are those of form.
func newCablePair(t *testing.T, edits ...string) cablePair {
	l := rack(t, 2, programs(t)...)
	l.UseDirectCable()
	return cablePairIn(t, l, edits...)
}

// cablePairIn is newCablePair for a rack whose hosts are off.
func cablePairIn(t *testing.T, l *Lab, edits ...string) cablePair {
	p := cablePair{witnessPairIn(t, l, "vm1", "vm2")}
	p.start(t, edits...)
	return p
}

func (p cablePair) start(t *testing.T, edits ...string) {
	p.form(t, append(cableAsSecondLink(t, p.Lab), edits...)...)
	for i, h := range p.Hosts {
		p.place(t, h, p.guests[i])
	}
}

// cableAsSecondLink moves the node names of running hosts to the public network. It returns the edits of cluster.conf
// that make the cluster network the second link.
func cableAsSecondLink(t testing.TB, l *Lab) (edits []string) {
	var moves []string
	for _, h := range l.Hosts {
		moves = append(moves, h.Address(Cluster), h.Address(Public))
	}
	for _, h := range l.Hosts {
		names, err := os.ReadFile(h.Path("/etc/hosts"))
		allSucceed(t, err, h.WriteFile("/etc/hosts", strings.NewReplacer(moves...).Replace(string(names)), 0o644))
	}
	return altNamesOn(Cluster, l.Hosts)
}

// setCable pulls the direct cable, or plugs it in.
func (p cablePair) setCable(t *testing.T, up bool) {
	t.Helper()
	p.setLink(t, Cluster, up, p.host1)
}

func (p cablePair) setLink(t *testing.T, link Link, up bool, h *Host) {
	t.Helper()
	if up {
		must(t, h.Mend(t.Context(), link))
	} else {
		must(t, h.Cut(t.Context(), link))
	}
}

// setSwitch connects hosts to the switch, or disconnects them. Their requests to the share wait meanwhile.
func (p cablePair) setSwitch(t *testing.T, up bool, hosts ...*Host) {
	t.Helper()
	p.share.set(t, map[bool]storageMode{true: storageOK, false: storageHung}[up], hosts...)
	for _, h := range hosts {
		p.setLink(t, Public, up, h)
	}
}

// rebootSwitch takes the switch away. The port of host2 returns `skew` after the rest.
func (p cablePair) rebootSwitch(t *testing.T, outage, skew time.Duration) {
	t.Helper()
	p.setSwitch(t, false, p.Hosts...)
	time.Sleep(outage)
	p.setSwitch(t, true, p.host1)
	time.Sleep(skew)
	p.setSwitch(t, true, p.host2)
}

// setAllLinks takes both cables from a host, or plugs them in. Its BMC has a cable of its own: see setBMCs.
func (p cablePair) setAllLinks(t *testing.T, up bool, h *Host) {
	t.Helper()
	p.setSwitch(t, up, h)
	p.setLink(t, Cluster, up, h)
}

// awaitLinks waits until the pair is whole, and corosync uses both links.
func (p cablePair) awaitLinks(t *testing.T) {
	t.Helper()
	p.awaitWhole(t)
	for _, h := range p.Hosts {
		awaitScript(t, h, "sleep 1; ! corosync-cfgtool -s | grep disconnected")
	}
}

// harmless runs a fault, and checks that no host is fenced and no guest restarts.
func (p cablePair) harmless(t *testing.T, name string, fault func(*testing.T)) {
	p.step(t, name, func(t *testing.T) {
		defer p.notFenced(t, time.Now())
		for i, h := range p.Hosts {
			defer p.spared(t, h, p.guests[i])()
		}
		fault(t)
		p.awaitLinks(t)
	})
}
