package lab

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

var (
	upgradeCase     = flag.String("upgrade-case", "", "run only this case, in this process")
	previousProgram = flag.String("previous-cmand", "", "the previous release's cmand, for -upgrade-case")
)

// TestUpgradeMatrix upgrades a running cluster from the previous release with each kind of quorum.
func TestUpgradeMatrix(t *testing.T) {
	prereq.Long(t)
	inOwnRacks(t, []string{"majority", "two_node", "disk", "arbiter"}, func(t *testing.T, kind, older string) {
		u := newUpgradeCluster(t, kind, older)
		u.roll(t)
		u.failOver(t)
		u.coldStart(t)
	})
}

// inOwnRacks runs the cases in parallel. Each gets a process, because a process has only one rack.
func inOwnRacks(t *testing.T, kinds []string, play func(t *testing.T, kind, older string)) {
	if *upgradeCase != "" {
		play(t, *upgradeCase, *previousProgram)
		return
	}
	older, test := previousCmand(t), t.Name()
	for _, kind := range kinds {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			cmd := exec.CommandContext(t.Context(), "/proc/self/exe", "-test.run=^"+test+"$", "-upgrade-case="+kind, "-previous-cmand="+older)
			cmd.Env = withoutMark(os.Environ())
			if out, err := cmd.CombinedOutput(); err != nil {
				t.Errorf("%v\n%s", err, out)
			}
		})
	}
}

// upgradeCluster runs vm1 and vm2, and has the services "early" and "mixed".
type upgradeCluster struct {
	*diskCluster
	nodes  []*Host // without the arbiter
	quorum string  // the elements that select the kind of quorum
	votes  bool    // a device must vote
}

func newUpgradeCluster(t *testing.T, kind, cmand string) *upgradeCluster {
	hosts := 2
	if kind == "majority" || kind == "arbiter" {
		hosts = 3
	}
	u := &upgradeCluster{diskCluster: newDiskCluster(t, hosts)}
	u.nodes = u.Hosts[:2]
	inShared(t, u.host1, "sed -i 's,</os>,&<features><acpi/></features>,' vm1.xml vm2.xml") // for hot-plugging
	switch kind {
	case "majority":
		u.nodes = u.Hosts
	case "two_node":
		u.quorum = twoNode
	case "disk":
		u.quorum, u.votes = fmt.Sprintf(`<quorumd label="%s"/>`, u.label), true
	case "lost":
		u.quorum, u.votes = twoNode+fmt.Sprintf(`<quorumd label="%s"/>`, u.label), true
	case "missing":
		u.quorum = twoNode + `<quorumd label="missing"/>`
	case "arbiter":
		u.quorum, u.votes = fmt.Sprintf(`<arbiter host="%s"/>`, u.Hosts[2].FQDN()), true
	}
	for _, h := range u.nodes {
		u.install(t, h, cmand)
		must(t, h.WriteFile(confFile, u.text(1), 0o640))
	}
	if kind == "arbiter" {
		startArbiter(t, u.Lab)
	}
	for _, h := range u.nodes {
		u.startUnit(t, h)
	}
	u.awaitAll(t)
	return u
}

func (u *upgradeCluster) text(version int) string {
	var services strings.Builder
	for _, vm := range []string{"vm1", "vm2"} {
		fmt.Fprintf(&services, `<vm name="%s" path="%s"><action name="stop" timeout="1"/></vm>`, vm, SharedDir)
	}
	text := pairConf(u.Lab, version, 10000, u.quorum, services.String()+`<service name="early"/><service name="mixed"/>`)
	for _, h := range u.nodes[2:] {
		text = strings.NewReplacer(
			"</clusternodes>", fmt.Sprintf(`<clusternode name="%s" nodeid="%d"><fence><method name="1"><device name="%s" action="off"/></method></fence></clusternode></clusternodes>`, h.ClusterName(), h.number, h.Name),
			"</fencedevices>", ipmi(h.Name, h.PowerAddress(), "")+"</fencedevices>").Replace(text)
	}
	return text
}

// awaitAll waits until all nodes are members, the device votes, and both VMs run.
func (u *upgradeCluster) awaitAll(t *testing.T) {
	t.Helper()
	awaitOnEach(t, fmt.Sprintf(`[ $(clustat -x | grep -c 'rgmanager="1"') = %d ] && [ $(clustat | grep -c 'vm:.* started') = 2 ]`, len(u.nodes)), u.nodes...)
	if u.votes {
		awaitOnEach(t, deviceVotes, u.nodes...)
	}
}

func (u *upgradeCluster) owner(t *testing.T, vm string) *Host {
	t.Helper()
	i := slices.IndexFunc(u.nodes, func(h *Host) bool { return len(h.Processes(QEMU(vm))) > 0 })
	if i < 0 {
		t.Fatalf("%s does not run", vm)
	}
	return u.nodes[i]
}

// attach changes a VM's record: only the record knows the new disk.
func (u *upgradeCluster) attach(t *testing.T, vm string) {
	t.Helper()
	inShared(t, u.owner(t, vm), fmt.Sprintf("qemu-img create -f raw %[1]s.added 1M; virsh attach-disk %[1]s $PWD/%[1]s.added vdb; clusvcadm --sync %[1]s", vm))
}

// roll upgrades each node. It makes changes under the previous release and in the mixed cluster.
func (u *upgradeCluster) roll(t *testing.T) {
	processes := func() (pids []int) {
		for _, vm := range []string{"vm1", "vm2"} {
			pids = append(pids, u.owner(t, vm).Processes(QEMU(vm))[0].pid)
		}
		return pids
	}
	before := processes()
	u.attach(t, "vm1")
	run(t, u.host1, "clusvcadm", "-d", "service:early")
	for i, h := range u.nodes {
		u.install(t, h, "../../../bin/cmand")
		u.endUnit(t, h)
		u.startUnit(t, h)
		u.awaitAll(t)
		if i == 0 {
			u.attach(t, "vm2")
			run(t, u.host2, "clusvcadm", "-d", "service:mixed")
			must(t, h.WriteFile("/root/new.conf", u.text(2), 0o600))
			run(t, h, "ccs_tool", "update", "/root/new.conf")
		}
	}
	if after := processes(); !slices.Equal(before, after) {
		t.Errorf("QEMU processes after the upgrade = %v; want %v", after, before)
	}
	u.wantDisabled(t, u.nodes...)
	u.wantChanges(t, u.nodes...)
}

func (u *upgradeCluster) wantDisabled(t *testing.T, hosts ...*Host) {
	t.Helper()
	for _, service := range []string{"service:early", "service:mixed"} {
		awaitService(t, time.Minute, service, "disabled", hosts...)
	}
}

func (u *upgradeCluster) wantChanges(t *testing.T, hosts ...*Host) {
	t.Helper()
	for _, vm := range []string{"vm1", "vm2"} {
		wantOutput(t, u.owner(t, vm), "virsh domblklist "+vm, vm+".added")
	}
	awaitOnEach(t, `grep -q 'config_version="2"' `+confFile, hosts...)
}

// failOver cuts the power of the node that runs the VM whose record the previous release wrote.
func (u *upgradeCluster) failOver(t *testing.T) {
	victim := u.owner(t, "vm1")
	survivors := slices.DeleteFunc(slices.Clone(u.nodes), func(h *Host) bool { return h == victim })
	must(t, victim.PowerOff())
	awaitOnEach(t, fmt.Sprintf(`[ $(clustat | grep 'vm:.* started' | grep -vc %s) = 2 ]`, victim.Name), survivors...)
	u.wantDisabled(t, survivors...)
	u.wantChanges(t, survivors...)
}

func (u *upgradeCluster) coldStart(t *testing.T) {
	for _, h := range u.nodes {
		if h.On() {
			must(t, h.PowerOff())
		}
	}
	must(t, u.PowerOn(t.Context()))
	for _, h := range u.nodes {
		must(t, h.Ensure(t.Context(), "cmand"))
	}
	u.awaitAll(t)
	u.wantChanges(t, u.nodes...)
}
