package lab

import (
	"fmt"
	"os"
	"testing"
	"time"

	"fangnetz/internal/host/qdisk"
	"fangnetz/internal/model/timing"
	"fangnetz/internal/testing/prereq"
)

// shortJoin shortens post_join_delay, and with it the lease of a lone node to its minimum.
var shortJoin = []string{`post_join_delay="300"`, `post_join_delay="20"`}

// leaveAlone cuts the power of a host's peer, and waits until the host runs all guests and its claim no longer expires.
func (p *witnessPair) leaveAlone(t *testing.T, h *Host) {
	t.Helper()
	must(t, p.peer(h).PowerOff())
	p.await(t, h, "has fenced its peer", func(st pairStatus) bool {
		d := st.Device
		return len(d.Disk.Visible) == 1 && d.Voting && len(st.Fencing) == 0 && !st.Members[p.peer(h).number-1].Manager
	})
	witness, err := qdisk.Open(p.witnessFile(), os.O_RDONLY)
	must(t, err)
	defer witness.Close()
	eventually(t, witnessDeadline, "the claim of "+h.Name+" no longer expires", func() string {
		contents, err := witness.Read()
		if lease := contents.Blocks[h.number].Lease; err != nil || lease < timing.Forever {
			return fmt.Sprintf("lease %v, error %v", lease, err)
		}
		return ""
	})
	p.awaitGuests(t, h, p.guests...)
	for _, w := range p.guests {
		run(t, h, "clusvcadm", "--sync", "vm:"+w.name)
	}
}

// TestWitnessReturns lets one node return alone after both have lost power.
func TestWitnessReturns(t *testing.T) {
	prereq.Long(t)
	p := newWitnessPair(t, "vm1")
	p.form(t, shortJoin...)
	guest := p.guests[0]
	p.place(t, p.host1, guest)
	returns := func(t *testing.T, h *Host) {
		allSucceed(t, p.host1.PowerOff(), p.host2.PowerOff())
		p.bringUp(t, h)
		began := time.Now()
		first := p.awaitGuests(t, h, guest)
		measured(t, "return to first write", began, first)
	}
	rejoin := func(t *testing.T) {
		setBMCs(t, true, p.Hosts...)
		p.bringUp(t, p.Hosts...)
		p.awaitWhole(t)
		run(t, p.host1, "clusvcadm", "--sync", "vm:"+guest.name)
	}
	const leaseEnded = "is powered off; its claim has ended"

	p.step(t, "both fail at once, and the BMC of the absent node is dead", func(t *testing.T) {
		setBMCs(t, false, p.host1)
		returns(t, p.host2)
		rejoin(t)
	})
	p.step(t, "a BMC that reports off ends the lease of the node that was alone", func(t *testing.T) {
		p.leaveAlone(t, p.host2)
		returns(t, p.host1)
		if n := logged(t, p.host1, "cluster/qdiskd.log", leaseEnded); n != 1 {
			t.Errorf("the BMC has ended %d leases; want 1", n)
		}
		rejoin(t)
	})
	p.step(t, "without the BMC, an administrator ends that lease", func(t *testing.T) {
		p.leaveAlone(t, p.host1)
		setBMCs(t, false, p.host1)
		allSucceed(t, p.host1.PowerOff(), p.host2.PowerOff())
		p.bringUp(t, p.host2)
		awaitMatch(t, p.host2, "ran the cluster alone and is silent.*fence_ack_manual "+p.host1.ClusterName(), "clustat", "--check")
		shell(t, p.host2, "echo absolutely | fence_ack_manual "+p.host1.ClusterName())
		p.awaitGuests(t, p.host2, guest)
		rejoin(t)
	})
	overlay := sharePath(p.share.name) + "/overlay"
	p.step(t, "the node that missed a snapshot waits", func(t *testing.T) {
		p.leaveAlone(t, p.host2)
		run(t, p.host2, "virsh", "snapshot-create-as", guest.name, "--disk-only", "--no-metadata", "--diskspec", "hda,file="+overlay)
		run(t, p.host2, "clusvcadm", "--sync", "vm:"+guest.name)
		p.awaitGuests(t, p.host2, guest)
		shell(t, p.host2, "virsh suspend vm1 && virsh resume vm1") // flushes the overlay's metadata, which the guest never does
		p.awaitGuests(t, p.host2, guest)
		allSucceed(t, p.host1.PowerOff(), p.host2.PowerOff())
		boots := guest.checkHistory(t)
		p.bringUp(t, p.host1)
		awaitMatch(t, p.host1, "ran the cluster more recently", "clustat", "--history")
		time.Sleep(2 * p.conf.FenceDaemon.PostJoinDelay)
		if n := guest.checkHistory(t); n != boots {
			t.Fatal("the outdated node has started the guest")
		}
		awaitMatch(t, p.host1, "CRITICAL .*no quorum: "+p.host2.ClusterName()+" ran the cluster more recently.* incidents=1;", "clustat", "--check")
	})
	p.step(t, "the node that made the snapshot continues on it", func(t *testing.T) {
		returns(t, p.host2)
		wantOutput(t, p.host2, "virsh domblklist "+guest.name, overlay)
	})
}
