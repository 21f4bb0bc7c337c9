package lab

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"fangnetz/internal/admin/setup"
	"fangnetz/internal/model/timing"
)

// cordToken is the token timeout that ccs --setup writes, in milliseconds.
const cordToken = 3000

// BenchmarkPulledCord lets host2 fail while it runs a guest. Each run builds a new cluster and measures one failover.
// Pacemaker has sbd if nothing else can fence the host, and otherwise the same fence devices.
func BenchmarkPulledCord(b *testing.B) {
	powerOff := func(b *testing.B, h *Host) { must(b, h.PowerOff()) }
	hang := func(_ *testing.B, h *Host) { h.Signal(syscall.SIGSTOP, everyProcess) }
	pull := func(b *testing.B, h *Host) {
		must(b, h.AnswerOnly(b.Context(), h)) // a BMC without power does not even refuse a request
		powerOff(b, h)
	}
	withBMC := func(_ *testing.B, l *Lab, _ time.Duration) pacemaker { return pacemakerWithBMC(l.Hosts[1]) }
	var cases []cordCase
	for _, c := range []cordCase{{name: "pair", nodes: 2}, {name: "cable", nodes: 2}, {name: "cards", nodes: 2},
		{name: "three", nodes: 3}, {name: "three-cards", nodes: 3}, {name: "three-independent", nodes: 3, edits: independentWitness}} {
		c.watchdog, c.twoLinks = timing.DeviceTimeout, c.name != "pair" && c.name != "three"
		cases = append(cases, c.with("off", powerOff, withBMC), c.with("hung", hang, withBMC), c.with("cord", pull, pacemakerWithSBD))
	}
	fast := []string{`outage_timeout="180"`, `outage_timeout="0" watchdog_timeout="5"`, "<totem", `<cman quorum_dev_poll="3000"/><totem`}
	for _, c := range append(cases,
		cordCase{"short-hung", hang, timing.DeviceTimeout, 2, false, withoutOutageTimeout, withBMC},
		cordCase{"short-cord", pull, timing.DeviceTimeout, 2, false, withoutOutageTimeout, pacemakerWithSBD},
		cordCase{"pdu-cord", pull, timing.DeviceTimeout, 2, false, withPDU, pacemakerWithPDU},
		cordCase{"fast-cord", pull, 5 * time.Second, 2, false, fast, pacemakerWithSBD},
	) {
		b.Run(c.name+"/fangnetz", c.fangnetz)
		b.Run(c.name+"/pacemaker", c.pacemaker)
	}
	b.Run("drbd-cord/fangnetz", measureMirroredCord)
}

// cordCase is one fault of one cluster.
type cordCase struct {
	name     string
	fail     func(*testing.B, *Host)
	watchdog time.Duration
	nodes    int
	twoLinks bool     // on two cards
	edits    []string // of the file of ccs --setup
	peer     func(*testing.B, *Lab, time.Duration) pacemaker
}

func (c cordCase) with(fault string, fail func(*testing.B, *Host), peer func(*testing.B, *Lab, time.Duration) pacemaker) cordCase {
	c.name, c.fail, c.peer = c.name+"-"+fault, fail, peer
	return c
}

func (c cordCase) hasCable() bool { return strings.HasPrefix(c.name, "cable") }

func (c cordCase) rack(b *testing.B) *Lab {
	l := rack(b, c.nodes, programs(b)...)
	if c.hasCable() {
		l.UseDirectCable()
	}
	return startCordRack(b, l, c.watchdog)
}

func (c cordCase) fangnetz(b *testing.B) {
	l, edits := c.rack(b), c.edits
	if c.hasCable() {
		setUpWithCable(b, l)
	} else {
		if c.twoLinks {
			edits = slices.Concat(edits, cableAsSecondLink(b, l))
		}
		startRecommended(b, l, edits, "vm2")
		benchGuest(b, l.Hosts[1], Guest{Name: "vm2", Unit: 2})
	}
	for _, h := range l.Hosts {
		run(b, h, "timeout", "55", "sh", "-c", "while clustat --check | grep 'unproven that fencing'; do sleep 1; done")
		eventually(b, 2*time.Minute, "the witness has settled", func() string {
			return map[bool]string{true: "it has been slow"}[strings.Contains(run(b, h, "clustat", "--json"), "has been slow")]
		})
	}
	measureFailure(b, l, c.fail, fencedByCmand)
}

func (c cordCase) pacemaker(b *testing.B) {
	l := c.rack(b)
	for _, h := range l.Hosts {
		must(b, h.WriteFile("/usr/sbin/fence_timed", timed("fence_ipmilan"), 0o755))
	}
	peer := c.peer(b, l, c.watchdog)
	peer.twoLinks = c.twoLinks
	pacemakerGuest(b, l.Hosts, Guest{Name: "vm2", Unit: 2}, cordToken, peer)
	measureFailure(b, l, c.fail, fencedByPacemaker)
}

var independentWitness = []string{`witness="1"`, `witness="1" independent="1"`}

// shortLeaseInForce is a shell condition.
const shortLeaseInForce = `clustat --json | grep '"in_force": true'`

// setUpWithCable runs ccs --setup on the hosts of cordRack, and starts vm2 on the second one.
func setUpWithCable(b *testing.B, l *Lab) {
	(&story{Lab: l}).prepareSetup(b)
	cableAsSecondLink(b, l)
	home, w := l.Hosts[1], l.Watch("vm2")
	must(b, home.Define(b.Context(), Guest{Name: "vm2", Unit: 2}))
	run(b, home, "sh", "-ec", "ccs --setup cord --witness "+sbdDisk+withBMCs(l.Hosts...)+" | tee /root/out; grep 'link is the direct cable' /root/out"+
		"; ccs --addvm vm2 autostart=0 --activate; clusvcadm -e vm:vm2 -m "+home.ClusterName())
	awaitTick(b, w, home)
	for _, h := range l.Hosts {
		run(b, h, "timeout", "120", "sh", "-c", "virsh capabilities; until "+shortLeaseInForce+"; do sleep 1; done")
	}
}

// measureMirroredCord pulls a cord of the pair of docs/mirror.md, with a guest on each host. It reports the longest time
// between two writes of each guest, on the hosts' clocks.
func measureMirroredCord(b *testing.B) {
	r := newCabledMirrorRig(b)
	r.setUpWith(b, "--witness "+r.serveWitness(b))
	guests := r.addWebAndDB(b)
	for _, h := range r.pair {
		r.await(b, h, shortLeaseInForce)
	}
	written, last, longest := map[string]int{}, map[string]time.Time{}, map[string]time.Duration{}
	pulled := time.Now()
	for _, vm := range guests {
		written[vm], last[vm] = len(r.acks(vm)), pulled
	}
	r.pullCordOf(b, r.host2)
	for restarted := false; !restarted; time.Sleep(100 * time.Millisecond) {
		if time.Since(pulled) > emulatedLimit {
			b.Fatal("db has not restarted")
		}
		restarted = r.last("db").host == r.host1
		for _, vm := range guests {
			longest[vm] = max(longest[vm], time.Since(last[vm]))
			if n := len(r.acks(vm)); n > written[vm] {
				written[vm], last[vm] = n, time.Now()
			}
		}
	}
	r.judge(b, guests...)
	if boots := r.last("web").boot; boots != 1 {
		b.Errorf("the survivor's guest has booted %d times", boots)
	}
	samples{"lost-guest-s": {r.hostSeconds(longest["db"])}, "survivor-stall-s": {r.hostSeconds(longest["web"])}}.report(b)
}

var withoutOutageTimeout = []string{`outage_timeout="180"`, `outage_timeout="0"`}

// outlet is the state of a PDU's outlet for fence_dummy. It is on after the cord has been pulled.
const outlet = "/run/outlet"

var withPDU = []string{
	`<method name="watchdog">`, `<method name="pdu"><device name="pdu"/></method><method name="watchdog">`,
	"</fencedevices>", `<fencedevice name="pdu" agent="fence_dummy" status_file="` + outlet + `"/></fencedevices>`,
}

func pacemakerWithPDU(b *testing.B, l *Lab, _ time.Duration) pacemaker {
	must(b, l.Hosts[0].WriteFile("/usr/sbin/fence_pdu", timed("fence_dummy"), 0o755))
	p, victim := pacemakerWithBMC(l.Hosts[1]), l.Hosts[1].Name
	p.resources += `<primitive id="pdu" class="stonith" type="fence_pdu"><meta_attributes id="pdu-meta">` + nvpairs("is-managed=false") +
		`</meta_attributes><instance_attributes id="pdu-settings"><nvpair id="pdu-file" name="status_file" value="` + outlet + `"/>` +
		`<nvpair id="pdu-hosts" name="pcmk_host_list" value="` + victim + `"/></instance_attributes></primitive>`
	p.topology = fmt.Sprintf(`<fencing-topology><fencing-level id="f1" target="%s" index="1" devices="power"/>`+
		`<fencing-level id="f2" target="%[1]s" index="2" devices="pdu"/></fencing-topology>`, victim)
	return p
}

// sbdDisk is a shared disk of the hosts of cordRack.
const sbdDisk = "/dev/mapper/sbd"

// cordRack returns running hosts with simulated watchdog devices.
func cordRack(b *testing.B, nodes int, watchdog time.Duration) *Lab {
	return startCordRack(b, rack(b, nodes, programs(b)...), watchdog)
}

func startCordRack(b *testing.B, l *Lab, watchdog time.Duration) *Lab {
	_, err := l.AddVolume(b.Context(), "sbd", 4<<20)
	must(b, err)
	for _, h := range l.Hosts {
		h.AddWatchdog(watchdog)
	}
	must(b, l.PowerOn(b.Context()))
	must(b, l.Hosts[0].WriteFile(outlet, "on", 0o644))
	return l
}

// startRecommended starts the hosts of cordRack with the file of ccs --setup. The VMs are disabled.
func startRecommended(b *testing.B, l *Lab, edits []string, vms ...string) {
	elements := ""
	for _, name := range vms {
		elements += fmt.Sprintf(`<vm name="%s" autostart="0"/>`, name)
	}
	text := strings.NewReplacer(edits...).Replace(string(setup.Recommended("cord", setupNodes(l.Hosts), sbdDisk)))
	text = strings.Replace(text, "/>\n</cluster>", ">"+elements+"</rm></cluster>", 1)
	run(b, l.Hosts[0], "sh", "-c", "echo y | mkqdisk -l cord -c "+sbdDisk)
	for _, h := range l.Hosts {
		must(b, h.WriteFile(confFile, text, 0o640))
		must(b, h.giveKey(b.Context()))
		run(b, h, "sh", "-c", "virsh capabilities; setsid /usr/sbin/cmand </dev/null >>/var/log/cmand.log 2>&1 &")
	}
	awaitOutput(b, l.Hosts[0], `rgmanager="1"`, len(l.Hosts), "clustat", "-x")
	run(b, l.Hosts[1], "timeout", "120", "sh", "-c", "until clustat -s vm:"+vms[0]+" | grep disabled; do sleep 1; done")
	for _, h := range l.Hosts {
		awaitOutput(b, h, `"voting": true`, 1, "clustat", "--json")
	}
}

var fenceSuccess = regexp.MustCompile(`time=(\S+) .*fence \S+ success`)

func fencedByCmand(b *testing.B, survivor *Host) time.Time {
	line := fenceSuccess.FindStringSubmatch(run(b, survivor, "cat", "/var/log/cmand.log"))
	if line == nil {
		b.Fatal("the guest was started before its host was fenced")
	}
	at, err := time.Parse(time.RFC3339, line[1])
	must(b, err)
	return at
}

// timed returns a fence agent with a log of the times at which it has fenced a node, in microseconds.
func timed(agent string) string {
	return fmt.Sprintf(`#!/bin/bash
[ $# = 0 ] || exec /usr/sbin/%s "$@"
input=$(cat)
/usr/sbin/%[1]s <<<"$input" || exit
[[ $input != *action=reboot* && $input != *action=off* ]] || echo ${EPOCHREALTIME/./} >>/run/fence-times
`, agent)
}

// pacemakerWithSBD returns a cluster whose only fence device is sbd on a shared disk, so it loses no time on the BMC.
// msgwait is twice the watchdog timeout, as sbd(8) recommends. The option -T omits the ioctl that sets the timeout.
func pacemakerWithSBD(b *testing.B, l *Lab, watchdog time.Duration) pacemaker {
	for _, h := range l.Hosts {
		confineSBD(b, h)
		must(b, h.WriteFile("/usr/sbin/fence_timed", timed("fence_sbd"), 0o755))
	}
	seconds := int(watchdog.Seconds())
	run(b, l.Hosts[0], "sbd", "-d", sbdDisk, "-1", strconv.Itoa(seconds), "-4", strconv.Itoa(2*seconds), "create")
	return pacemaker{
		resources: `<primitive id="power" class="stonith" type="fence_timed"><instance_attributes id="power-settings">` +
			nvpairs("devices="+sbdDisk, "pcmk_host_list="+l.Hosts[1].Name) + `</instance_attributes></primitive>`,
		prepare: fmt.Sprintf(`set -a; . /etc/default/sbd; SBD_DEVICE=%s SBD_WATCHDOG_DEV=%s SBD_WATCHDOG_TIMEOUT=%d SBD_MOVE_TO_ROOT_CGROUP=no; set +a
			setsid setpriv --bounding-set -sys_boot sbd -T -n $(hostname -s) -p /run/sbd.pid watch </dev/null >/var/log/sbd.log 2>&1`, sbdDisk, WatchdogDevice, seconds),
	}
}

// confineSBD keeps sbd from resetting the test machine, whose kernel the host shares. It masks the files through which
// sbd enables and triggers sysrq, and fails unless sbd can reach only the host. In a PID namespace, reboot(2) ends
// only that namespace.
func confineSBD(b *testing.B, h *Host) {
	must(b, h.WriteFile("/run/sysrq", "1\n", 0o644))
	for _, file := range []string{"/proc/sysrq-trigger", "/proc/sys/kernel/sysrq"} {
		if _, err := os.Stat(h.Path(file)); errors.Is(err, os.ErrNotExist) {
			continue // the kernel has no sysrq
		}
		run(b, h, "mount", "--bind", "/run/sysrq", file)
		if kind := strings.TrimSpace(run(b, h, "stat", "-f", "-c", "%T", file)); kind != "tmpfs" {
			b.Fatalf("%s of %s is on %s; want a mask on tmpfs", file, h.Name, kind)
		}
	}
	rack, err := os.Readlink("/proc/self/ns/pid")
	must(b, err)
	if strings.TrimSpace(run(b, h, "readlink", "/proc/self/ns/pid")) == rack {
		b.Fatalf("%s has no PID namespace of its own", h.Name)
	}
	var device unix.Stat_t
	if err := unix.Stat(h.Path(WatchdogDevice), &device); err != nil || device.Mode&unix.S_IFMT != unix.S_IFIFO {
		b.Fatalf("%s of %s is not the simulated device; error: %v", WatchdogDevice, h.Name, err)
	}
}

func fencedByPacemaker(b *testing.B, survivor *Host) time.Time {
	micros, err := strconv.ParseInt(strings.TrimSpace(run(b, survivor, "cat", "/run/fence-times")), 10, 64)
	must(b, err)
	return time.UnixMicro(micros)
}

// measureFailure also reports the load average, because a busy machine adds to every figure.
func measureFailure(b *testing.B, l *Lab, fail func(*testing.B, *Host), fencedAt func(*testing.B, *Host) time.Time) {
	survivor := l.Hosts[0]
	cut := time.Now()
	fail(b, l.Hosts[1])
	started := awaitRecovery(b, survivor, cut)
	fenced := fencedAt(b, survivor)
	if fenced.Before(cut) || started.Before(fenced) {
		b.Fatalf("fencing ended %v after the power cut, and the guest started %v after it", fenced.Sub(cut), started.Sub(cut))
	}
	var system unix.Sysinfo_t
	must(b, unix.Sysinfo(&system))
	samples{
		"1-fenced-s":  {fenced.Sub(cut).Seconds()},
		"2-started-s": {started.Sub(cut).Seconds()},
		"load":        {float64(system.Loads[0]) / (1 << unix.SI_LOAD_SHIFT)},
	}.report(b)
}
