package lab

import (
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// TestSetup creates a pair, changes it and adds a third node, each with one command. The long form also has faulty
// hosts, a guest that must keep running, and a power cut.
func TestSetup(t *testing.T) {
	full := prereq.ByTier(false, true)
	s := &story{Lab: start(t, 3, programs(t)...), watches: map[string]*Watch{}}
	s.host1, s.host2 = s.Hosts[0], s.Hosts[1]
	host1, host2, host3, began := s.host1, s.host2, s.Hosts[2], time.Now()
	s.prepareSetup(t)
	setup := "ccs --setup alpha" + withBMCs(host1, host2)
	if full {
		s.refuseFaultyHosts(t, setup)
	}
	wantOutput(t, host1, setup, "Cluster alpha is running")
	awaitNodes(t, s.Hosts[:2], "host1 host2", "votes 2 of 2, quorum 1, 2Node Quorate")
	key := s.keys(t, host1, host2)
	if full {
		wantOutput(t, host2, setup, "No change")
		must(t, host1.Define(t.Context(), Guest{Name: "vm1", Unit: 1}))
		s.watches["vm1"] = s.Watch("vm1")
		run(t, host1, "ccs", "--addvm", "vm1", "--activate")
		eventually(t, vmDeadline, "vm1 counts", counts(t, s.ownerOf(t, "vm:vm1"), "vm1"))
		awaitScript(t, host2, "clustat --check")
		wantOutput(t, host1, setup, "nothing was changed", "it already has another")
	}

	wantOutput(t, host2, "ccs --joinnode"+withBMCs(host3), host3.ClusterName()+" has joined")
	awaitNodes(t, s.Hosts, "host1 host2 host3", "votes 3 of 3, quorum 2, Quorate")
	if s.keys(t, s.Hosts...) != key {
		t.Error("adding a node changed the key")
	}
	wantOutput(t, host3, "ccs --change rm failback_delay=60", "failback_delay", "Activated version")
	wantOutput(t, host1, "ccs --change rm failback_delay=60 remember_state=1", "No change.")
	awaitScript(t, host3, "clustat --check | grep '^CLUSTER OK - 3 of 3 nodes online'")
	s.notFenced(t, began)
	if full {
		s.surviveChangesAndPowerCut(t)
	}
}

// TestSingleNodeGetsASecond sets up one node, and follows the example of ccs(8) that adds another.
func TestSingleNodeGetsASecond(t *testing.T) {
	prereq.Long(t)
	s := &story{Lab: start(t, 2, programs(t)...)}
	host1, host2, began := s.Hosts[0], s.Hosts[1], time.Now()
	s.prepareSetup(t)
	wantOutput(t, host1, "ccs --setup alpha"+withBMCs(host1), "Cluster alpha is running")
	wantOutput(t, host1, "ccs --joinnode"+withBMCs(host2), "a single node")
	page, err := os.ReadFile("../../../man/ccs.8")
	must(t, err)
	example := regexp.MustCompile(`(?s)ccs --stop\n.*?ccs --startall\n`).Find(page)
	run(t, host1, "sh", "-ec", strings.NewReplacer("node1", host1.ClusterName(), "node2", host2.ClusterName(), "10.0.0.2", host2.PowerAddress()).Replace(string(example)))
	awaitNodes(t, s.Hosts, "host1 host2", "votes 2 of 2, quorum 1, 2Node Quorate")
	run(t, host1, "fence_check")
	s.notFenced(t, began)
}

func (s *story) prepareSetup(t *testing.T) {
	for _, h := range s.Hosts {
		must(t, h.WriteFile("/usr/sbin/systemctl", stopAndStartCmand, 0o755))
		must(t, h.WriteFile("/root/password", PowerPassword+"\n", 0o600))
	}
}

// withBMCs returns the arguments that name hosts with their BMCs.
func withBMCs(hosts ...*Host) (arguments string) {
	for _, h := range hosts {
		arguments += " " + h.ClusterName() + "=" + h.PowerAddress()
	}
	return arguments + " --bmc-user " + PowerUser + " --password-file /root/password"
}

// refuseFaultyHosts checks that one run reports several faults, and that neither it nor a dry run changes a host.
func (s *story) refuseFaultyHosts(t *testing.T, setup string) {
	host1, host2 := s.host1, s.host2
	shell(t, host2, "mv /root/.ssh/id_rsa_cluster /root/key; ip rule add ipproto udp dport 5405 blackhole")
	wantOutput(t, host1, "printf '%s\\n' "+PowerPassword+" wrong | "+setup+" --password-file -; echo status $?", "status 1",
		host2.ClusterName()+": its BMC "+host2.PowerAddress(), host2.ClusterName()+": cannot log in to "+host1.ClusterName(),
		host1.ClusterName()+": no packet from "+host2.ClusterName())
	shell(t, host2, "mv /root/key /root/.ssh/id_rsa_cluster; ip rule del ipproto udp dport 5405 blackhole")
	wantOutput(t, host1, setup+" --dry-run", `two_node="1"`, "All checks have passed")
	for _, h := range s.Hosts {
		if files := run(t, h, "find", "/etc/cluster", "/var/lib/cmand", "-type", "f"); files != "" {
			t.Errorf("%s has:\n%s", h.Name, files)
		}
	}
}

// surviveChangesAndPowerCut checks that the guest has never stopped, and then cuts the power of the new node under it.
// It retires that node afterwards.
func (s *story) surviveChangesAndPowerCut(t *testing.T) {
	host1, host3 := s.host1, s.Hosts[2]
	wantOutput(t, host1, "ccs --change vm1 recovery=relocate & ccs -h host2 --change vm1 priority=7; wait; ccs_config_dump | grep '<vm '", `recovery="relocate"`, `priority="7"`)
	run(t, host1, "clusvcadm", "-M", "vm:vm1", "-m", host3.ClusterName())
	eventually(t, vmDeadline, "vm1 counts on host3", counts(t, host3, "vm1"))
	seen, err := s.watches["vm1"].Seen()
	must(t, err)
	checkOneRun(t, seen)

	must(t, host3.PowerOff())
	eventually(t, vmDeadline, "vm1 runs on another host", func() string {
		if last := s.watches["vm1"].Last(); last.Host == host3.Name {
			return "its last output came from host3"
		}
		return ""
	})
	s.checkNeverTwice(t, "vm1")
	awaitScript(t, host1, `line=$(clustat --check) || status=$?; echo "$status $line" | grep '^1 CLUSTER WARNING .* nodes_online=2;;;0;3'`)
	wantOutput(t, host1, "ccs --retirenode "+host3.ClusterName(), "Removed "+host3.ClusterName())
	awaitNodes(t, s.Hosts[:2], "host1 host2", "votes 2 of 2, quorum 1, 2Node Quorate")
	wantOutput(t, host1, "ccs --change bmc1 pasword=x; echo status $?", "add -i", "status 1")
}
