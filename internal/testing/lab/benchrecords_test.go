package lab

import (
	"encoding/binary"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// BenchmarkIdle measures cmand and its probe process on one of 16 nodes while 1,000 VMs run and
// nothing changes. Each VM has a disk on the same mount and may run on that node, which runs its
// share, 63 VMs, in QEMU. A second node runs the rest in libvirt's test driver.
// The other nodes join afterwards in pairs, because more joins at once saturate a small machine.
//
// Run it at least three times: a minute can contain a check of all definitions, which the median
// leaves out and check-cpu-s reports. The hourly query of the fence devices is switched off, because
// the first ones would fall into these minutes.
func BenchmarkIdle(b *testing.B) {
	const nodes, vms = 16, 1000
	l := start(b, nodes, programs(b)...)
	measured := l.Hosts[0]
	var domains, services strings.Builder
	for i, h := range l.Hosts[:2] {
		fmt.Fprintf(&domains, `<failoverdomain name=%q restricted="1" ordered="1"><failoverdomainnode name=%q priority="1"/><failoverdomainnode name=%q priority="2"/></failoverdomain>`,
			h.Name, h.ClusterName(), l.Hosts[1-i].ClusterName())
	}
	run(b, measured, "sh", "-ec", fmt.Sprintf("cd %s; seq -f m%%g.img 0 %d | xargs truncate -s 64K", SharedDir, vms-1))
	for i := range vms {
		home, driver, uri := l.Hosts[1], "test", "test:///default"
		if i%nodes == 0 {
			home, driver, uri = measured, "qemu", "auto"
		}
		fmt.Fprintf(&services, "<vm name=\"m%d\" domain=%q hypervisor_uri=%q/>\n", i, home.Name, uri)
		// The disk is read-only, because a writable one on SharedDir would count as unshared.
		definition := fmt.Sprintf(`<domain type=%q><name>m%[2]d</name><uuid>1%031[2]x</uuid><description>%[3]s</description><memory unit="MiB">8</memory><os><type>hvm</type></os>
<devices><disk type="file"><source file="%[4]s/m%[2]d.img"/><target dev="vda"/><readonly/></disk></devices></domain>`,
			driver, i, strings.Repeat("padding ", 600), SharedDir)
		dir := "/var/lib/cmand/definitions"
		if home == measured {
			dir = "/run/vms"
		}
		must(b, home.WriteFile(fmt.Sprintf("%s/m%d.xml", dir, i), definition, 0o600))
	}
	run(b, measured, "virsh", "capabilities") // a new libvirtd probes QEMU first
	for i := 0; i < vms; i += nodes {         // cmand adopts these; it would start them all at once
		run(b, measured, "virsh", fmt.Sprintf("define /run/vms/m%d.xml; start m%[1]d", i))
	}
	text := strings.NewReplacer(`token="2000"`, `token="10000"`, `clean_start="0"`, `clean_start="1" monitor_devices="0"`,
		`nodeid="1" votes="1"`, `nodeid="1" votes="20"`, `nodeid="2" votes="1"`, `nodeid="2" votes="20"`,
		"</cluster>", `<rm max_starts="1000"><failoverdomains>`+domains.String()+"</failoverdomains>"+services.String()+"</rm></cluster>").Replace(Article{Version: 1}.Text(l.Hosts))
	joined := 0
	for wave := range slices.Chunk(l.Hosts, 2) {
		for _, h := range wave {
			must(b, h.WriteFile(confFile, text, 0o640))
			must(b, h.Start(b.Context(), "cmand"))
		}
		joined += len(wave)
		awaitOutput(b, measured, `"manager": true`, joined, "sh", "-c", "sleep 2; clustat --json")
		for _, want := range []string{`"state": "started"`, `"behind": []`} {
			awaitOutput(b, measured, want, vms, "sh", "-c", "sleep 2; clustat --json")
		}
	}
	b.Run("balance=off", func(b *testing.B) { measureIdle(b, measured) })
	b.Run("balance=advise", func(b *testing.B) {
		must(b, measured.WriteFile("/run/next.conf", strings.NewReplacer(`config_version="1"`, `config_version="2"`, "<rm ", `<rm balance="advise" `).Replace(text), 0o600))
		run(b, measured, "ccs_tool", "update", "/run/next.conf")
		awaitOutput(b, measured, `"percent"`, nodes, "sh", "-c", "sleep 10; clustat --json")
		measureIdle(b, measured)
	})
}

// measureIdle waits for the end of the start-up work, and then observes a node for a minute at a time.
func measureIdle(b *testing.B, h *Host) {
	const window = time.Minute
	isProbe := func(p Process) bool { return strings.HasPrefix(p.Command, "cmand-probe\x00") }
	pids := map[string]int{"cmand": h.Processes(Named("cmand"))[0].pid, "probe": h.Processes(isProbe)[0].pid}
	events := func() []string {
		lines := strings.Split(run(b, h, "cat", "/var/log/cmand.log"), "\n")
		return slices.DeleteFunc(lines, func(line string) bool { return !strings.Contains(line, "event what=") })
	}
	eventually(b, 5*time.Minute, "the start-up work ends", func() string {
		known, before := len(events()), cpuTime(b, pids["probe"])
		time.Sleep(10 * time.Second)
		if fresh, used := events()[known:], cpuTime(b, pids["probe"])-before; len(fresh) > 0 || used > 50*time.Millisecond {
			return fmt.Sprintf("cmand-probe has used %v; %d events, such as %q", used, len(fresh), fresh[:min(3, len(fresh))])
		}
		return ""
	})
	results := samples{}
	for b.Loop() {
		known, opens := len(events()), countOpens(b, h)
		before := map[string]time.Duration{}
		for name, pid := range pids {
			before[name] = cpuTime(b, pid)
		}
		time.Sleep(window)
		for name, pid := range pids {
			results.add(name+"-%core", 100*(cpuTime(b, pid)-before[name]).Seconds()/window.Seconds())
			results.add(name+"-RSS-MiB", memoryOf(b, pid, "Rss"))
			results.add(name+"-PSS-MiB", memoryOf(b, pid, "Pss"))
		}
		fresh := events()[known:]
		results.add("events", float64(len(fresh)))
		results.add("image-opens/node", float64(opens())/2) // two nodes may run the VMs
		b.Logf("samples so far: %.3v; events in this minute: %q", results, fresh)
	}
	before := cpuTime(b, pids["probe"])
	// A dry run for the whole cluster checks all VMs, as each node does every ten minutes.
	if out := try(b, h, "clusvcadm", "--maintenance", "off", "--dry-run"); !strings.Contains(out.Stdout, "no changes made") {
		b.Errorf("the dry run failed: %s%s", out.Stdout, out.Stderr)
	}
	results.add("check-cpu-s", (cpuTime(b, pids["probe"]) - before).Seconds())
	results.report(b)
}

// countOpens returns a function that tells how often any host has opened a file in SharedDir since this call.
func countOpens(b *testing.B, h *Host) func() int {
	fd, err := unix.InotifyInit1(unix.IN_NONBLOCK | unix.IN_CLOEXEC)
	must(b, err)
	_, err = unix.InotifyAddWatch(fd, fmt.Sprintf("/proc/%d/root%s", h.pid(), SharedDir), unix.IN_OPEN|unix.IN_CLOSE) // equal events in a row are merged
	must(b, err)
	return func() (opens int) {
		defer unix.Close(fd)
		queue := make([]byte, 1<<20)
		n, _ := unix.Read(fd, queue) // fails if the queue is empty
		for queue = queue[:max(n, 0)]; len(queue) > 0; queue = queue[unix.SizeofInotifyEvent+binary.NativeEndian.Uint32(queue[12:]):] {
			if binary.NativeEndian.Uint32(queue[4:])&unix.IN_OPEN != 0 {
				opens++
			}
		}
		return opens
	}
}

// memoryOf returns a line of a process's smaps_rollup in MiB. Pss divides each shared page among its users.
func memoryOf(b *testing.B, pid int, key string) float64 {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/smaps_rollup", pid))
	must(b, err)
	_, value, _ := strings.Cut(string(text), "\n"+key+":")
	var kibibytes float64
	_, err = fmt.Sscan(value, &kibibytes)
	must(b, err)
	return kibibytes / 1024
}

// cpuTime returns the CPU time of a process and its finished children.
func cpuTime(b *testing.B, pid int) time.Duration {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	must(b, err)
	field := func(number int) (value int) { // numbered as in proc_pid_stat(5)
		_, err := fmt.Sscan(strings.Fields(string(stat))[number-1], &value)
		must(b, err)
		return value
	}
	const tick = 10 * time.Millisecond
	return time.Duration(field(14)+field(15)+field(16)+field(17)) * tick
}

// BenchmarkReplication measures the time from the end of a virsh command, for which libvirt sends
// no lifecycle event, until the other node has stored the change.
func BenchmarkReplication(b *testing.B) {
	l := start(b, 2, programs(b)...)
	owner, other := l.Hosts[0], l.Hosts[1]
	benchCluster(b, l.Hosts, "")
	benchGuest(b, owner, Guest{Name: "vm1"})
	run(b, owner, "sh", "-ec", "cd "+SharedDir+"; truncate -s 1M base; virsh attach-disk vm1 $PWD/base vdb --persistent")
	results, n := samples{}, 0
	for b.Loop() {
		n++
		overlay := fmt.Sprint(SharedDir, "/overlay", n)
		run(b, owner, "virsh", "snapshot-create-as", "vm1", "--disk-only", "--no-metadata", "--diskspec", "vdb,file="+overlay)
		began := time.Now()
		awaitOutput(b, other, overlay, 1, "cmand", "record", "show", "vm1", "current")
		results.add("stored-s", time.Since(began).Seconds())
	}
	results.report(b)
}
