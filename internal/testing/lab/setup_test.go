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
	wantOutput(t, host1, setup, "The witness is "+chosenWitness, "now loads softdog", "Cluster alpha is running")
	awaitWitness(t, chosenWitness, host1, host2)
	key := s.keys(t, host1, host2)
	if full {
		wantOutput(t, host2, setup, "No change")
		s.protectGuest(t)
		awaitScript(t, host2, "clustat --check")
		wantOutput(t, host1, setup, "nothing was changed", "it already has another")
	}

	wantOutput(t, host2, "ccs --joinnode"+withBMCs(host3), host3.ClusterName()+" has joined")
	awaitNodes(t, s.Hosts, "host1 host2 host3", "votes 3 of 3, quorum 2, Quorate Qdevice")
	awaitScript(t, host3, "clustat | grep 'Online, Quorum Disk'")
	shell(t, host3, "grep -x softdog /etc/modules-load.d/softdog.conf")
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
	s := &story{Lab: start(t, 2, programs(t)...), watches: map[string]*Watch{}}
	s.host1, s.host2 = s.Hosts[0], s.Hosts[1]
	host1, host2, began := s.host1, s.host2, time.Now()
	s.prepareSetup(t)
	wantOutput(t, host1, "ccs --setup alpha"+withBMCs(host1), "Cluster alpha is running")
	s.protectGuest(t)
	wantOutput(t, host1, "ccs --joinnode"+withBMCs(host2), "run ccs --stop")
	page, err := os.ReadFile("../../../man/ccs.8")
	must(t, err)
	example := regexp.MustCompile(`ccs --stop\nccs --joinnode.*\n`).Find(page)
	run(t, host1, "sh", "-ec", strings.NewReplacer("node1", host1.ClusterName(), "node2-bmc", host2.PowerAddress(), "node2", host2.ClusterName()).Replace(string(example)))
	awaitWitness(t, chosenWitness, host1, host2)
	eventually(t, vmDeadline, "vm1 counts again", counts(t, s.ownerOf(t, "vm:vm1"), "vm1"))
	run(t, host1, "fence_check")
	s.notFenced(t, began)
}

// TestSetWitness converts a pair as release 0.5 set it up, moves the witness to a device, and retires a node. The guest
// runs throughout.
func TestSetWitness(t *testing.T) {
	prereq.Long(t)
	s := &story{Lab: rack(t, 2, programs(t)...), watches: map[string]*Watch{}}
	s.host1, s.host2 = s.Hosts[0], s.Hosts[1]
	host1, host2, began := s.host1, s.host2, time.Now()
	const device = "/dev/mapper/witness"
	for _, name := range []string{"witness", "data"} {
		_, err := s.AddVolume(t.Context(), name, 8<<20)
		must(t, err)
	}
	must(t, s.PowerOn(t.Context()))
	s.prepareSetup(t)
	wantOutput(t, host1, "ccs --setup alpha --witness none"+withBMCs(host1, host2), "has no witness", "Cluster alpha is running")
	shell(t, host1, `sed -i 's/ stale_state="wait"//; s/<device name="bmc1"/& delay="5"/; s/config_version="1"/config_version="2"/' `+confFile+"; ccs_tool update "+confFile)
	s.protectGuest(t)
	wantOutput(t, host1, "cmand doctor", "ccs --setwitness")

	wantOutput(t, host2, "ccs --setwitness --dry-run; ls -A "+SharedDir+" | grep -c fangnetz", "Nothing was changed", "\n0\n")
	wantOutput(t, host2, "ccs --setwitness; echo status $?", "Restarted cmand on "+host1.ClusterName(), "Removed the fence delay", "status 0")
	awaitWitness(t, chosenWitness, host1, host2)
	wantOutput(t, host1, "ccs --setwitness", "No change")
	run(t, host1, "rm", chosenWitness)
	awaitScript(t, host2, "clustat --check | grep 'has been deleted or replaced'")
	wantOutput(t, host1, "ccs --setwitness; echo status $?", "The witness is "+chosenWitness, "status 0")
	awaitScript(t, host2, "clustat --check")
	wantOutput(t, host1, "mkfs.ext4 -q /dev/mapper/data; ccs --setwitness /dev/mapper/data", "holds data")
	wantOutput(t, host1, "ccs --setwitness /root", "does not see")
	wantOutput(t, host1, "ccs --setwitness "+device+" & ccs -h host2 --setwitness "+device+"; wait", "Removed the former witness", "No change")
	awaitWitness(t, device, host1, host2)
	awaitScript(t, host1, "clustat --check")

	wantOutput(t, host1, "ccs --retirenode "+host2.ClusterName(), "Removed the former witness", "Erased")
	awaitNodes(t, s.Hosts[:1], "host1", "votes 1 of 1, quorum 1, Quorate")
	shell(t, host1, "cmp -n 1048576 /dev/zero "+device)
	eventually(t, vmDeadline, "vm1 counts", counts(t, host1, "vm1"))
	seen, err := s.watches["vm1"].Seen()
	must(t, err)
	checkOneRun(t, seen)
	s.notFenced(t, began)
}

// TestSetupSurvivesAPulledCord cuts the power of a host and its BMC, on a pair as ccs --setwitness leaves it. It then
// retires the dead node.
func TestSetupSurvivesAPulledCord(t *testing.T) {
	prereq.Long(t)
	s := &story{Lab: start(t, 2, programs(t)...), watches: map[string]*Watch{}}
	s.host1, s.host2 = s.Hosts[0], s.Hosts[1]
	s.prepareSetup(t)
	run(t, s.host1, "sh", "-ec", "ccs --setup alpha --witness none"+withBMCs(s.Hosts...)+"; ccs --setwitness")
	s.protectGuest(t)
	if s.ownerOf(t, "vm:vm1") != s.host2 {
		run(t, s.host1, "clusvcadm", "-M", "vm:vm1", "-m", s.host2.ClusterName())
	}
	must(t, s.host2.AnswerOnly(t.Context(), s.host2))
	must(t, s.host2.PowerOff())
	awaitService(t, 4*time.Minute, "vm:vm1", "started "+s.host1.ClusterName(), s.host1)
	eventually(t, vmDeadline, "vm1 counts on host1", counts(t, s.host1, "vm1"))
	s.checkNeverTwice(t, "vm1")

	boot := s.host1.Processes(QEMU("vm1"))
	wantOutput(t, s.host1, "ccs --retirenode "+s.host2.ClusterName(), "Removed "+s.host2.ClusterName(), "Removed the former witness")
	awaitNodes(t, s.Hosts[:1], "host1", "votes 1 of 1, quorum 1, Quorate")
	eventually(t, vmDeadline, "vm1 counts on the single node", counts(t, s.host1, "vm1"))
	if now := s.host1.Processes(QEMU("vm1")); len(now) != 1 || now[0].pid != boot[0].pid {
		t.Errorf("QEMU was %v before the retirement, and is %v", boot, now)
	}
}

// chosenWitness is the witness that ccs finds by itself for the cluster alpha.
const chosenWitness = SharedDir + "/fangnetz-alpha.witness"

// awaitWitness waits until a pair has all three votes, with a witness whose path begins with `path`.
func awaitWitness(t *testing.T, path string, pair ...*Host) {
	t.Helper()
	for _, h := range pair {
		awaitScript(t, h, `ccs_config_dump | grep -F 'device="`+path+`'; corosync-quorumtool -s | grep 'Total votes: *3'`)
	}
}

// protectGuest starts vm1 as a service, and watches it.
func (s *story) protectGuest(t *testing.T) {
	must(t, s.host1.Define(t.Context(), Guest{Name: "vm1", Unit: 1}))
	s.watches["vm1"] = s.Watch("vm1")
	run(t, s.host1, "ccs", "--addvm", "vm1", "--activate")
	eventually(t, vmDeadline, "vm1 counts", counts(t, s.ownerOf(t, "vm:vm1"), "vm1"))
}

// restartCmand extends stopAndStartCmand. Without systemd, only a crash of cmand leaves its services running.
const restartCmand = `[ "$*" != "restart cmand.service" ] || { pkill -KILL -x cmand; while pgrep -x -r R,S,D cmand >/dev/null; do sleep 0.1; done; exec /etc/rc.boot cmand; }
`

// loadSoftdog replaces modprobe.
const loadSoftdog = "#!/bin/sh\n[ \"$*\" != '-n softdog' ] || exit 0\n[ \"$*\" = softdog ] && ln -f " + unloadedWatchdog + " " + WatchdogDevice + "\n"

func (s *story) prepareSetup(t testing.TB) {
	for _, h := range s.Hosts {
		must(t, h.WriteFile("/usr/sbin/systemctl", stopAndStartCmand+restartCmand, 0o755))
		must(t, h.WriteFile("/usr/sbin/modprobe", loadSoftdog, 0o755))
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
	must(t, host2.WriteFile("/root/other.conf", "totem {\nversion: 2\ncluster_name: other\n}\nsystem {\nstate_dir: /root\n}\nnodelist {\nnode {\nnodeid: 1\nring0_addr: 127.0.0.1\n}\n}\n", 0o644))
	shell(t, host2, "usermod -s /bin/tcsh root && corosync -c /root/other.conf")
	wantFailure(t, host1, setup, "nothing was changed", host2.ClusterName()+": another corosync runs")
	awaitScript(t, host2, "! pkill -x corosync")
	wantOutput(t, host1, setup+" --dry-run", `witness="1"`, "All checks have passed")
	for _, h := range s.Hosts {
		if files := run(t, h, "find", "/etc/cluster", "/var/lib/cmand", SharedDir, "-type", "f"); files != "" {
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
	awaitWitness(t, chosenWitness, s.Hosts[:2]...)
	wantOutput(t, host1, "ccs --change bmc1 pasword=x; echo status $?", "add -i", "status 1")
}
