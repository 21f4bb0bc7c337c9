package lab

import (
	"fmt"
	"io"
	"os/exec"
	"testing"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/testing/prereq"
)

// withAltNames returns the edits that make the public network the second link, as ccs --setup --second-link does.
func withAltNames(hosts []*Host) []string { return altNamesOn(Public, hosts) }

func altNamesOn(link Link, hosts []*Host) (edits []string) {
	for _, h := range hosts {
		id := fmt.Sprintf(`nodeid="%d">`, h.number)
		edits = append(edits, id, id+`<altname name="`+h.Address(link)+`"/>`)
	}
	return edits
}

func twoLinkCluster(t *testing.T, nodes int, edits ...string) *witnessPair {
	return twoLinkClusterIn(t, rack(t, nodes, programs(t)...), edits...)
}

func twoLinkClusterIn(t *testing.T, l *Lab, edits ...string) *witnessPair {
	p := witnessPairIn(t, l, "vm1", "vm2")
	if edits == nil {
		edits = withAltNames(p.Hosts)
	}
	p.form(t, edits...)
	for i, w := range p.guests {
		p.place(t, p.Hosts[i], w)
	}
	return p
}

// TestSecondLink migrates a guest while the first link is out.
func TestSecondLink(t *testing.T) {
	p := witnessPairIn(t, rack(t, 2, programs(t)...), "vm1")
	p.form(t, withAltNames(p.Hosts)...)
	p.place(t, p.host1, p.guests[0])
	defer p.spared(t, p.host2, p.guests[0])()
	must(t, p.host2.Cut(t.Context(), Cluster))
	awaitScript(t, p.host1, "clusvcadm -M vm:vm1 -m "+p.host2.ClusterName())
	wantOutput(t, p.host1, "clustat --history", "over the other network, through SSH to "+p.host2.Address(Public))
}

func TestLinkOutOfTwo(t *testing.T) {
	prereq.Long(t)
	testLinkOut(t, 2)
}

func TestLinkOutOfThree(t *testing.T) {
	prereq.Long(t)
	testLinkOut(t, 3)
}

// testLinkOut repairs host2, whose card of either link has failed. After a boot, that card has no address.
func testLinkOut(t *testing.T, nodes int) {
	p := twoLinkCluster(t, nodes)
	h := p.host2
	for number, link := range []Link{Cluster, Public} {
		p.step(t, link.String(), func(t *testing.T) {
			defer p.notFenced(t, time.Now())
			defer p.spared(t, p.host1, p.guests[0])()
			defer p.spared(t, h, p.guests[1])()
			must(t, h.Cut(t.Context(), link))
			awaitMatch(t, p.host1, fmt.Sprintf("cluster link %d to host2", number), "clustat", "--check")
			const update = "cp /etc/cluster/cluster.conf /root/c && ccs -f /root/c --incversion && ccs_tool update /root/c"
			shell(t, p.host1, update)
			run(t, p.host1, "clusvcadm", "--drain", h.ClusterName())
			run(t, p.host1, "clusvcadm", "--undrain", h.ClusterName())
			p.migrateTo(t, h, p.guests[1])
			shutDown(t, h)
			awaitMatch(t, h, "^0\n", "pgrep", "-cx", "qdiskd|cmand")
			allSucceed(t, h.PowerOff(), h.PowerOn(t.Context()))
			shell(t, h, "ip address flush dev "+links[link].device)
			p.bringUp(t, h)
			p.awaitWhole(t)
			p.migrateTo(t, h, p.guests[1])
			shell(t, h, update+" && ccs --checkconf && ccs --incversion && ccs --sync --activate")
			shell(t, p.host1, "ccs --checkconf && ccs -h "+h.ClusterName()+" --getversion && ! cmand doctor | grep 'cannot migrate'")
			must(t, h.Mend(t.Context(), link))
			shell(t, h, fmt.Sprintf("ip address add %s/24 dev %s", h.Address(link), links[link].device))
			for _, each := range p.Hosts {
				awaitScript(t, each, "sleep 1; ! clustat --check | grep 'cluster link' && ! corosync-cfgtool -s | grep disconnected")
			}
		})
	}
}

func (p *witnessPair) migrateTo(t *testing.T, h *Host, w writer) {
	t.Helper()
	awaitScript(t, h, fmt.Sprintf("sleep 1; clustat -s vm:%s | grep '%s.*started' || clusvcadm -M vm:%[1]s -m %[3]s", w.name, h.Name, h.ClusterName()))
}

// TestCardOfGuestsAndLink fails a card that carries a cluster link and the guests' bridge.
func TestCardOfGuestsAndLink(t *testing.T) {
	prereq.Long(t)
	for _, nodes := range []int{2, 3} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			hosts := witnessPairIn(t, rack(t, nodes, programs(t)...), "idle") // without a service, clustat shows no rgmanager
			p := clientsOf(t, hosts, withAltNames(hosts.Hosts)...)
			for _, link := range []Link{Cluster, Public} {
				h, began := p.owner(t, "web"), time.Now()
				allSucceed(t, h.Cut(t.Context(), link), exec.Command("ip", "link", "set", h.Name+"-guests", "down").Run())
				awaitClient(t, false)
				awaitClient(t, true)
				measured(t, "loss of the "+link.String()+" card to the client's next answer", began, time.Now())
				allSucceed(t, h.Mend(t.Context(), link), exec.Command("ip", "link", "set", h.Name+"-guests", "up").Run())
				for _, each := range p.Hosts {
					awaitScript(t, each, "sleep 1; ! corosync-cfgtool -s | grep disconnected && ! clustat --json | grep carrier")
				}
			}
		})
	}
}

func TestConsoleOnTheSecondLink(t *testing.T) {
	prereq.Long(t)
	p := newWitnessPair(t)
	definePromptGuest(t, p.host2, sharePath("pair"))
	p.form(t, withAltNames(p.Hosts)...)
	shell(t, p.host2, "virsh start linux && ccs --addvm linux --activate")
	awaitService(t, vmDeadline, "vm:linux", "started "+p.host2.ClusterName(), p.host1)
	must(t, p.host2.Cut(t.Context(), Cluster))
	stream, err := apiOf(p.host1).Console(t.Context(), wire.ConsoleRequest{Service: "vm:linux"})
	must(t, err)
	defer stream.Close()
	greeting := make([]byte, 3)
	if _, err := io.ReadFull(stream, greeting); err != nil || string(greeting) != "RFB" {
		t.Errorf("the console sends %q, %v", greeting, err)
	}
}

func TestSwitchoverOnTwoLinks(t *testing.T) {
	prereq.Long(t)
	l := rack(t, 2, programs(t)...)
	newSwitchoverLab(t, l, writer{}, withAltNames(l.Hosts)...).strikeAll(t, allPhases, migrationFault{"one of two links", "source"})
}

// TestExplicitPathsComeFirst puts migration_mapping, and then a direct path, on the second link.
func TestExplicitPathsComeFirst(t *testing.T) {
	prereq.Long(t)
	p := twoLinkCluster(t, 2)
	defer p.spared(t, p.host1, p.guests[0])()
	mapping := fmt.Sprintf("vm:vm1 migration_mapping=%s:%s,%s:%s", p.host1.ClusterName(), p.host1.FQDN(), p.host2.ClusterName(), p.host2.FQDN())
	for i, change := range []string{mapping, "vm:vm1 migration_mapping= && ccs --change rm migration_transport=tcp migration_network=192.168.10.0/24"} {
		detours := fmt.Sprintf(`[ $(clustat --history vm:vm1 | grep -c 'other network') = %d ]`, i)
		awaitScript(t, p.host1, "ccs --change "+change)
		p.migrateTo(t, p.host2, p.guests[0])
		shell(t, p.host1, detours)
		must(t, p.host1.Cut(t.Context(), Public))
		awaitMatch(t, p.host2, "migrations use SSH on a cluster link instead", "cmand", "doctor", "--local") // host1 would wait a minute for its BMC
		run(t, p.host2, "clusvcadm", "-M", "vm:vm1", "-m", p.host1.ClusterName())
		shell(t, p.host1, "! "+detours)
		must(t, p.host1.Mend(t.Context(), Public))
	}
}

// TestTutorialPairOutlastsItsSwitch keeps only the direct cable, for much longer than outage_timeout.
func TestTutorialPairOutlastsItsSwitch(t *testing.T) {
	prereq.Long(t)
	l := rack(t, 2, programs(t)...)
	l.UseDirectCable()
	p := twoLinkClusterIn(t, l, append(withAltNames(l.Hosts), shortOutage...)...)
	defer p.notFenced(t, time.Now())
	for i, h := range p.Hosts {
		defer p.spared(t, h, p.guests[i])()
		must(t, h.Cut(t.Context(), Public))
	}
	p.share.set(t, storageHung, p.Hosts...)
	time.Sleep(150 * time.Second)
	for _, h := range p.Hosts {
		must(t, h.Mend(t.Context(), Public))
		p.share.set(t, storageOK, h)
		time.Sleep(portSkew)
	}
	p.awaitWhole(t)
}

func TestSetupWithSecondLink(t *testing.T) {
	prereq.Long(t)
	s := &story{Lab: start(t, 3, programs(t)...), watches: map[string]*Watch{}}
	s.host1, s.host2 = s.Hosts[0], s.Hosts[1]
	s.prepareSetup(t)
	host3, setup := s.Hosts[2], "ccs --setup alpha"+withBMCs(s.host1, s.host2)
	wantOutput(t, s.host1, setup+" --dry-run | tee /root/out; ! grep altname /root/out", "The hosts also share 192.168.10.0/24")
	for _, h := range s.Hosts[:2] {
		shell(t, h, fmt.Sprintf("ip address add 192.168.40.%d/24 dev eth0", h.number))
	}
	wantOutput(t, s.host1, setup+" --second-link", "nothing was changed", "share 192.168.10.0/24 and 192.168.40.0/24; name one")
	wantOutput(t, s.host1, setup+" --second-link 10.9.0.0/16", "not every host has its own address in 10.9.0.0/16")
	wantOutput(t, s.host1, setup+" --second-link 10.9.0/16", `"10.9.0/16" is not a network`)
	shell(t, s.host2, "nft 'add table ip f; add chain ip f in { type filter hook input priority 0; }; add rule ip f in iif eth0 udp dport 5405 drop; add rule ip f in iif eth0 tcp dport 22 reject'")
	wantOutput(t, s.host1, setup+" --second-link=192.168.10.0/24", "nothing was changed", "second link: "+s.host2.ClusterName()+": no packet", "open its SSH port")
	shell(t, s.host2, "nft delete table ip f; ip address del 192.168.40.2/24 dev eth0")
	wantOutput(t, s.host1, "ccs --second-link --setup alpha"+withBMCs(s.host1, s.host2), "The second cluster link is 192.168.10.0/24.", "Cluster alpha is running")
	wantOutput(t, s.host2, setup+" --second-link", "No change")
	wantOutput(t, s.host2, setup, "No change")

	must(t, s.host1.Cut(t.Context(), Cluster))
	join := "ccs --joinnode" + withBMCs(host3)
	wantOutput(t, s.host2, join, "nothing was changed", "no packet from "+s.host1.ClusterName())
	wantOutput(t, s.host2, join+" -i", host3.ClusterName()+" has joined")
	awaitNodes(t, s.Hosts, "host1 host2 host3", "votes 3 of 3, quorum 2, Quorate Qdevice")
	wantOutput(t, host3, "cat "+confFile, `<altname name="`+host3.Address(Public)+`"/>`)
}

// TestSetupWithCable names the nodes on the switch. A third node joins later.
func TestSetupWithCable(t *testing.T) {
	prereq.Long(t)
	s := &story{Lab: rack(t, 3, programs(t)...), watches: map[string]*Watch{}}
	s.UseDirectCable()
	must(t, s.PowerOn(t.Context()))
	s.host1, s.host2 = s.Hosts[0], s.Hosts[1]
	s.prepareSetup(t)
	cableAsSecondLink(t, s.Lab)
	host3, setup := s.Hosts[2], "ccs --setup alpha"+withBMCs(s.host1, s.host2)
	shell(t, host3, "ip address flush dev eth1")
	withoutLink := setup + " --dry-run | tee /root/out; ! grep altname /root/out"

	must(t, s.host1.Cut(t.Context(), Cluster))
	wantOutput(t, s.host1, withoutLink, "The hosts also share 192.168.20.0/24", "All checks have passed")
	must(t, s.host1.Mend(t.Context(), Cluster))
	shell(t, s.host2, "nft 'add table ip f; add chain ip f in { type filter hook input priority 0; }; add rule ip f in iif eth1 tcp dport 22 reject'")
	wantOutput(t, s.host1, withoutLink, "The direct cable 192.168.20.0/24 stays unused", "open its SSH port", "All checks have passed")
	shell(t, s.host2, "nft delete table ip f; mkdir -p /etc/lvm; echo 'global { use_lvmlockd = 1 }' >/etc/lvm/lvmlocal.conf")
	wantOutput(t, s.host1, withoutLink, "stays unused, because DLM", "All checks have passed")
	shell(t, s.host2, "rm /etc/lvm/lvmlocal.conf")
	wantOutput(t, s.host1, setup, "The second cluster link is the direct cable 192.168.20.0/24.", "Cluster alpha is running")
	wantOutput(t, s.host2, "cat "+confFile, `<altname name="`+s.host2.Address(Cluster)+`"/>`)
	wantOutput(t, s.host2, setup, "No change")

	defer s.notFenced(t, time.Now())
	join := "ccs --joinnode" + withBMCs(host3)
	remove := fmt.Sprintf("ccs --rmalt %s; ccs --rmalt %s; ccs --sync --activate", s.host1.ClusterName(), s.host2.ClusterName())
	wantOutput(t, s.host2, join, "nothing was changed", remove)
	shell(t, s.host2, remove)
	wantOutput(t, s.host2, join, host3.ClusterName()+" has joined")
	awaitNodes(t, s.Hosts, "host1 host2 host3", "votes 3 of 3, quorum 2, Quorate Qdevice")
}
