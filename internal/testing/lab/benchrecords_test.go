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
func BenchmarkIdle(b *testing.B) {
	const nodes, vms, window = 16, 1000, time.Minute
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
	text := strings.NewReplacer(`token="2000"`, `token="10000"`, `clean_start="0"`, `clean_start="1"`,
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
	time.Sleep(15 * time.Second) // the first status checks and readiness checks are not idle time
	isProbe := func(p Process) bool { return strings.HasPrefix(p.Command, "cmand-probe\x00") }
	daemon, probe := measured.Processes(Named("cmand"))[0].pid, measured.Processes(isProbe)[0].pid
	events := func() int { return strings.Count(run(b, measured, "cat", "/var/log/cmand.log"), "event what=") }
	results := samples{}
	for b.Loop() {
		known, opens := events(), countOpens(b, measured)
		daemonBefore, _ := processUsage(b, daemon)
		probeBefore, _ := processUsage(b, probe)
		time.Sleep(window)
		daemonAfter, daemonMemory := processUsage(b, daemon)
		probeAfter, probeMemory := processUsage(b, probe)
		results.add("cmand-%core", 100*(daemonAfter-daemonBefore).Seconds()/window.Seconds())
		results.add("probe-%core", 100*(probeAfter-probeBefore).Seconds()/window.Seconds())
		results.add("cmand-MiB", daemonMemory)
		results.add("probe-MiB", probeMemory)
		results.add("events", float64(events()-known))
		results.add("image-opens/node", float64(opens())/2) // two nodes may run the VMs

		try(b, l.Hosts[1], "clusvcadm", "--dry-run", "-u") // checks all VMs, as each node does every ten minutes
		checked, _ := processUsage(b, probe)
		results.add("check-cpu-s", (checked - probeAfter).Seconds())
	}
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

// processUsage returns the CPU time of a process and its finished children, and its resident memory in MiB.
func processUsage(b *testing.B, pid int) (cpu time.Duration, resident float64) {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	must(b, err)
	field := func(number int) (value int) { // numbered as in proc_pid_stat(5)
		_, err := fmt.Sscan(strings.Fields(string(stat))[number-1], &value)
		must(b, err)
		return value
	}
	const tick = 10 * time.Millisecond
	return time.Duration(field(14)+field(15)+field(16)+field(17)) * tick, float64(field(24)*os.Getpagesize()) / (1 << 20)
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
