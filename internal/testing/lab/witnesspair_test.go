package lab

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/admin/backup"
	"fangnetz/internal/admin/setup"
	"fangnetz/internal/admin/witness"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/timing"
)

// witnessDeadline bounds one recovery of a witnessPair.
const witnessDeadline = 5 * time.Minute

// witnessPair is a pair as ccs --setup writes it. Its witness lies beside the images of its writer guests.
// A host that boots starts cmand only in bringUp. In a rack of three hosts, it is their cluster, without a witness.
type witnessPair struct {
	*story
	share   *share
	witness string
	guests  []writer
	conf    *conf.Config
	// voteless keeps the witness in a cluster of three or more hosts.
	voteless bool
}

// newWitnessPair boots the hosts. The test fails if a guest ever runs twice or on old data.
func newWitnessPair(t *testing.T, guests ...string) *witnessPair {
	return witnessPairIn(t, rack(t, 2, programs(t)...), guests...)
}

// witnessFile is the witness as the test sees it, behind the mounts of the hosts.
func (p *witnessPair) witnessFile() string { return p.share.dir + "/data/witness" }

// witnessPairIn is newWitnessPair for a rack whose hosts are off.
func witnessPairIn(t *testing.T, l *Lab, guests ...string) *witnessPair {
	return connectedWitnessIn(t, l, l.direct.used, guests...)
}

// connectedWitnessIn is witnessPairIn. The short lease depends on when the witness returns, which needs `connected`.
func connectedWitnessIn(t *testing.T, l *Lab, connected bool, guests ...string) *witnessPair {
	p := &witnessPair{story: &story{Lab: l, host1: l.Hosts[0], host2: l.Hosts[1]}, share: newShare(t, "pair")}
	p.witness = sharePath(p.share.name) + "/witness"
	for _, h := range l.Hosts {
		h.AddWatchdog(timing.DeviceTimeout)
	}
	must(t, l.PowerOn(t.Context()))
	if connected {
		p.share.connect(t)
	}
	for _, h := range l.Hosts {
		p.share.mount(t, h)
	}
	owner := witness.Owner{Cluster: "pair", Nodes: []string{p.host1.ClusterName(), p.host2.ClusterName()}}
	create := witness.Request{Op: witness.Create, Path: p.witnessFile(), Owner: owner}
	if problem := (witness.Host{}).Do(t.Context(), create).Problem; problem != "" {
		t.Fatal(problem)
	}
	for _, name := range guests {
		w := writer{name: name, share: p.share}
		w.define(t, p.host1)
		p.guests = append(p.guests, w)
		t.Cleanup(func() { w.checkHistory(t) })
	}
	return p
}

// noOutageTimeout is the edit for form that gives the fast failover after a pulled cord.
var noOutageTimeout = []string{` outage_timeout="180"`, ""}

// withoutGuard is the edit for form that turns the start guard off.
var withoutGuard = []string{`start_guard="1"`, `start_guard="0"`}

// form starts the cluster. `edits` are pairs of an old and a new text in cluster.conf.
func (p *witnessPair) form(t *testing.T, edits ...string) {
	t.Helper()
	p.configure(t, edits...)
	p.bringUp(t, p.Hosts...)
	p.awaitWhole(t)
}

func setupNodes(hosts []*Host) (nodes []setup.Node) {
	for _, h := range hosts {
		nodes = append(nodes, setup.Node{Name: h.ClusterName(), Address: h.PowerAddress(), User: PowerUser, Password: PowerPassword, Cipher: "3"})
	}
	return nodes
}

func (p *witnessPair) configure(t *testing.T, edits ...string) {
	t.Helper()
	path := p.witness
	if len(p.Hosts) > 2 && !p.voteless {
		path = ""
	}
	vms := ""
	for _, w := range p.guests {
		vms += fmt.Sprintf(`<vm name=%q autostart="0"><action name="stop" timeout="2"/></vm>`, w.name)
	}
	text := string(setup.Recommended("pair", setupNodes(p.Hosts), path))
	for edit := range slices.Chunk(append(edits, "/>\n</cluster>", ">"+vms+"</rm></cluster>"), 2) {
		if !strings.Contains(text, edit[0]) {
			t.Fatalf("cluster.conf lacks %q:\n%s", edit[0], text)
		}
		text = strings.Replace(text, edit[0], edit[1], 1)
	}
	var err error
	p.conf, err = backup.Load([]byte(text))
	must(t, err)
	for _, h := range p.Hosts {
		must(t, h.WriteFile(confFile, text, 0o640))
	}
}

// bringUp gives the hosts whatever they lack of power, storage and cmand.
func (p *witnessPair) bringUp(t *testing.T, hosts ...*Host) {
	t.Helper()
	for _, h := range hosts {
		must(t, h.PowerOn(t.Context()))
		if try(t, h, "grep", "-q", sharePath(p.share.name), "/proc/mounts").Exit != 0 {
			p.share.mount(t, h)
		}
		run(t, h, "virsh", "capabilities") // a new libvirtd probes QEMU first
	}
	for _, h := range hosts {
		if len(h.Processes(Named("cmand"))) == 0 {
			p.startUnit(t, h)
		}
	}
}

// step runs a case on the state that the previous one has left, so a failure ends the test.
func (p *witnessPair) step(t *testing.T, name string, do func(*testing.T)) {
	if !t.Run(name, do) {
		t.FailNow()
	}
}

func (p *witnessPair) peer(h *Host) *Host { return p.Hosts[2-h.number] }

// pairStatus is a part of the output of clustat --json.
type pairStatus struct {
	Quorate  bool
	Members  []struct{ Manager bool }
	Services []struct{}
	Fencing  []struct{}
	Device   *cluster.QuorumDevice `json:"quorum_device"`
}

// await waits for a condition on a host's status, and returns that status.
func (p *witnessPair) await(t *testing.T, h *Host, what string, holds func(pairStatus) bool) (st pairStatus) {
	t.Helper()
	eventually(t, witnessDeadline, h.Name+" "+what, func() string {
		out := try(t, h, "clustat", "--json")
		if st = (pairStatus{}); json.Unmarshal([]byte(out.Stdout), &st) == nil && st.Device != nil && st.Device.Disk != nil && holds(st) {
			return ""
		}
		time.Sleep(time.Second)
		return "status: " + out.Stdout + out.Stderr
	})
	return st
}

// awaitWhole waits until both nodes are members and use the witness. It returns the master.
func (p *witnessPair) awaitWhole(t *testing.T) *Host {
	t.Helper()
	if len(p.Hosts) > 2 {
		for _, h := range p.Hosts {
			awaitMatch(t, h, fmt.Sprintf(`(?s)Status: Quorate(.*Online.*rgmanager){%d}`, len(p.Hosts)), "clustat")
		}
		return nil
	}
	var st pairStatus
	for _, h := range p.Hosts {
		st = p.await(t, h, "votes with its peer", func(st pairStatus) bool {
			joined := len(slices.DeleteFunc(st.Members, func(m struct{ Manager bool }) bool { return !m.Manager })) == 2
			d := st.Device
			votes := d.Voting && d.Problem == "" && d.Disk.Master != 0 && len(d.Disk.Visible) == 2
			return joined && votes && len(st.Fencing) == 0
		})
	}
	return p.Hosts[st.Device.Disk.Master-1]
}

// place starts the guests on a host, or migrates them there.
func (p *witnessPair) place(t *testing.T, h *Host, guests ...writer) {
	t.Helper()
	for _, w := range guests {
		name, state := "vm:"+w.name, ""
		eventually(t, witnessDeadline, name+" is at rest", func() string {
			if st := clustat(t, h); st != nil {
				state = st.service(name)
			}
			if state == "disabled" || strings.HasPrefix(state, "started ") {
				return ""
			}
			return "it is " + state
		})
		if state == "disabled" {
			run(t, h, "clusvcadm", "-e", name, "-m", h.ClusterName())
		} else if state != "started "+h.ClusterName() {
			run(t, h, "clusvcadm", "-M", name, "-m", h.ClusterName())
		}
	}
	p.awaitGuests(t, h, guests...)
	for _, w := range guests {
		run(t, h, "clusvcadm", "--sync", "vm:"+w.name)
	}
}

// awaitGuests waits until the guests write on a host, and the cluster knows that. It returns the first write.
func (p *witnessPair) awaitGuests(t *testing.T, h *Host, guests ...writer) (first time.Time) {
	t.Helper()
	since := time.Now()
	for _, w := range guests {
		first = cmp.Or(first, w.awaitWrite(t, witnessDeadline, since, h).at)
		awaitService(t, vmDeadline, "vm:"+w.name, "started "+h.ClusterName(), h)
	}
	return first
}

// spared returns a check that the guests write on a host, and have not been restarted since this call.
func (p *witnessPair) spared(t *testing.T, h *Host, guests ...writer) func() {
	t.Helper()
	boots := map[string]int{}
	for _, w := range guests {
		boots[w.name] = w.checkHistory(t)
	}
	return func() {
		t.Helper()
		if t.Failed() {
			return
		}
		for _, w := range guests {
			if a := w.awaitWrite(t, witnessDeadline, time.Now(), nil); a.boot != boots[w.name] || a.host != h.Name {
				t.Fatalf("%s is in boot %d on %s; want boot %d on %s", w.name, a.boot, a.host, boots[w.name], h.Name)
			}
		}
		p.awaitGuests(t, h, guests...)
	}
}

// setBMCs makes the hosts' BMCs silent, as without power, or lets them answer again.
func setBMCs(t *testing.T, answer bool, hosts ...*Host) {
	t.Helper()
	for _, h := range hosts {
		must(t, h.AnswerOnly(t.Context(), map[bool]*Host{false: h}[answer]))
	}
}

// pullCord takes the power from a host and from its BMC.
func pullCord(t *testing.T, h *Host) time.Time {
	t.Helper()
	setBMCs(t, false, h)
	pulled := time.Now()
	must(t, h.PowerOff())
	return pulled
}

// logged counts a text in a file below a host's /var/log.
func logged(t *testing.T, h *Host, file, text string) int {
	t.Helper()
	log, err := os.ReadFile(filepath.Join(h.Logs(), file))
	must(t, err)
	return strings.Count(string(log), text)
}

// witnessed counts the fence operations of a host that the witness has ended.
func witnessed(t *testing.T, h *Host) int {
	t.Helper()
	return logged(t, h, "cmand.log", "the victim's watchdog has ended its services")
}
