package lab

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"
)

// TestFailoverReadiness runs two VMs whose CD-ROM image host1 lacks. host1 would win every choice
// of a target, because it is empty and has the lowest node ID. Every command must say what it lacks,
// and a rebalance, a drain and a failover must each pass it over.
func TestFailoverReadiness(t *testing.T) {
	l := start(t, 3, programs(t)...)
	unfit, host2, host3 := l.Hosts[0], l.Hosts[1], l.Hosts[2]
	const iso = "/run/install.iso"
	startReadinessCluster(t, l, iso)
	await := func(exit int, want string, argv ...string) {
		t.Helper()
		eventually(t, time.Minute, want, func() string {
			if out := try(t, unfit, argv...); out.Exit != exit || !strings.Contains(out.Stdout, want) {
				return fmt.Sprintf("exit status %d: %s%s", out.Exit, out.Stdout, out.Stderr)
			}
			return ""
		})
	}
	runs := func(h *Host, n int) {
		t.Helper()
		await(0, fmt.Sprintf("<%d>", n), "sh", "-c", `echo "<$(clustat | grep -c '`+h.ClusterName()+` *started')>"`)
		wantOutput(t, h, `echo "<$(virsh list --name | grep -c vm)>"`, fmt.Sprintf("<%d>", n))
	}
	const reason = "CD-ROM image " + iso + " does not exist"
	status := []string{"clustat", "--json", "-s", "vm:vm1"}
	preview := func(h *Host) []string {
		return []string{"clusvcadm", "--dry-run", "-M", "vm:vm1", "-m", h.ClusterName()}
	}
	await(0, reason, status...)
	await(239, "would fail: "+reason, preview(unfit)...)
	await(1, "would start on the node with an empty drive: "+reason, "cmand", "doctor")

	run(t, host2, "virsh", "backup-begin", "vm1", "/run/backup.xml") // lasts until it is aborted
	await(239, "backup", preview(host3)...)
	run(t, host2, "virsh", "domjobabort", "vm1")
	await(0, "Result: Success", preview(host3)...)

	wantOutput(t, unfit, "clusvcadm --rebalance", " to "+host3.ClusterName()+"\nSuccess: 1 live migration")
	runs(host3, 1)
	run(t, unfit, "clusvcadm", "--drain", host2.ClusterName())
	runs(host3, 2)
	await(0, `"no_failover_target": true`, status...)
	run(t, unfit, "clusvcadm", "--undrain", host2.ClusterName())
	await(0, `"no_failover_target": false`, status...)
	for _, vm := range []string{"vm:vm1", "vm:vm2"} {
		try(t, unfit, "clusvcadm", "-M", vm, "-m", host3.ClusterName()) // unless it has stayed there
	}
	runs(host3, 2)
	must(t, host3.PowerOff())
	runs(host2, 2)
	if history := run(t, unfit, "cat", "/var/log/cmand.log"); strings.Contains(history, "start vm:vm1 on 1") || strings.Contains(history, "start vm:vm2 on 1") {
		t.Errorf("a start was tried on host1:\n%s", history)
	}

	await(0, `"no_failover_target": true`, status...)
	run(t, unfit, "truncate", "-s", "1M", iso)
	wantOutput(t, unfit, strings.Join(preview(unfit), " "), "Result: Success")
	wantOutput(t, host2, strings.Join(status, " "), `"no_failover_target": false`) // the dry run has published its check
}

// startReadinessCluster starts vm1 and vm2 on host2. Each host has room for both, and host1 lacks the ISO image.
// Their disks are read-only, because a writable one on SharedDir would count as unshared.
func startReadinessCluster(t *testing.T, l *Lab, iso string) {
	var system syscall.Sysinfo_t
	must(t, syscall.Sysinfo(&system))
	rm := fmt.Sprintf(`<rm placement="memory" memory_reserve="%d"><vm name="vm1" autostart="0"/><vm name="vm2" autostart="0"/></rm></cluster>`,
		uint64(system.Totalram)*uint64(system.Unit)>>20-100)
	text := strings.NewReplacer("</cluster>", rm, `token="2000"`, `token="5000"`).Replace(Article{Version: 1}.Text(l.Hosts))
	owner := l.Hosts[1]
	run(t, owner, "mkdir", "-m", "777", "/run/backup")
	must(t, owner.WriteFile("/run/backup.xml", `<domainbackup mode='pull'><server transport='unix' socket='/run/backup/socket'/>
<disks><disk name='vda' type='file'><scratch file='`+SharedDir+`/scratch'/></disk></disks></domainbackup>`, 0o600))
	for _, name := range []string{"vm1", "vm2"} {
		must(t, owner.WriteFile("/run/vm.xml", fmt.Sprintf(`<domain type='qemu'><name>%[1]s</name><memory unit='MiB'>32</memory><os><type arch='x86_64' machine='pc'>hvm</type></os>
<devices><disk type='file' device='cdrom'><source file='%[2]s'/><target dev='hdc'/></disk>
<disk type='file'><driver type='raw'/><source file='%[3]s/%[1]s.img'/><target dev='vda'/><readonly/></disk></devices></domain>`, name, iso, SharedDir), 0o600))
		run(t, owner, "truncate", "-s", "1M", SharedDir+"/"+name+".img")
		run(t, owner, "virsh", "define", "/run/vm.xml")
	}
	for _, h := range l.Hosts {
		if h != l.Hosts[0] {
			run(t, h, "truncate", "-s", "1M", iso)
		}
		run(t, h, "virsh", "capabilities") // a new libvirtd probes QEMU first
		must(t, h.WriteFile(confFile, text, 0o640))
	}
	for _, h := range l.Hosts {
		must(t, h.Start(t.Context(), "cmand"))
	}
	(&story{Lab: l, host1: l.Hosts[0], host2: owner}).awaitMembers(t, time.Minute, l.Hosts...)
	awaitScript(t, owner, "clusvcadm --dry-run -e vm:vm1") // all nodes have said what they run
	for _, vm := range []string{"vm:vm1", "vm:vm2"} {
		run(t, owner, "clusvcadm", "-e", vm, "-m", owner.ClusterName())
	}
}
