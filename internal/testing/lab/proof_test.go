package lab

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// removeInBandIPMI leaves the BMCs of some hosts unproven.
func removeInBandIPMI(t *testing.T, hosts ...*Host) {
	for _, h := range hosts {
		must(t, h.Remove(inBandIPMI))
	}
}

const setUpOnLUN = "ccs --setup alpha --witness /dev/mapper/witness"

// blankHosts returns hosts that share a LUN for the witness, and start cmand at later boots.
func blankHosts(t *testing.T, n int) *story {
	s := &story{Lab: rack(t, n, programs(t)...), watches: map[string]*Watch{}}
	s.host1, s.host2 = s.Hosts[0], s.Hosts[1]
	_, err := s.AddVolume(t.Context(), "witness", 8<<20)
	must(t, err)
	must(t, s.PowerOn(t.Context()))
	s.prepareSetup(t)
	for _, h := range s.Hosts {
		must(t, h.Enable(true))
	}
	return s
}

// awaitCheck waits until clustat --check matches a regular expression.
func awaitCheck(t *testing.T, h *Host, pattern string) {
	t.Helper()
	eventually(t, 2*time.Minute, "clustat --check prints "+pattern, func() string {
		if out, err := h.Run(t.Context(), "clustat", "--check"); !regexp.MustCompile(pattern).MatchString(out.Stdout) {
			return fmt.Sprint(out.Stdout, err)
		}
		return ""
	})
}

const allProven = `OK - .* started \|`

func swapBMCs(a, b *Host, line string) string {
	return strings.NewReplacer(a.PowerAddress(), b.PowerAddress(), b.PowerAddress(), a.PowerAddress()).Replace(line)
}

func (s *story) wantUndisturbed(t *testing.T, since time.Time) {
	seen, err := s.watches["vm1"].Seen()
	must(t, err)
	checkOneRun(t, seen)
	s.notFenced(t, since)
}

// TestFencingSlips makes the mistakes with which a cluster cannot fence. Each is refused, or shown once it is forced.
func TestFencingSlips(t *testing.T) {
	prereq.Long(t)
	s, began := blankHosts(t, 3), time.Now()
	host1, host2, host3 := s.host1, s.host2, s.Hosts[2]
	removeInBandIPMI(t, host3)
	setup, owner := setUpOnLUN+withBMCs(host1, host2), "belongs to "+host1.ClusterName()
	wantOutput(t, host1, swapBMCs(host1, host2, setup), "nothing was changed", owner)
	wantOutput(t, host1, "echo wrong | "+setup+" --password-file -", "the BMC rejects the password")
	wantOutput(t, host1, strings.Replace(setup, host2.ClusterName(), "host2", 1)+" --dry-run", "use the names of one network")
	wantOutput(t, host1, setup+"; clustat --check", "Cluster alpha is running", "0 services started |")
	must(t, host1.Define(t.Context(), Guest{Name: "vm1", Unit: 1}))
	s.watches["vm1"] = s.Watch("vm1")
	run(t, host1, "virsh", "start", "vm1")
	awaitCheck(t, host1, "vm1 would not fail over: running, but not in cluster.conf")
	wantOutput(t, host1, OnTerminal("ccs --addvm vm1 --activate"), "adopted without a restart")
	eventually(t, vmDeadline, "vm1 counts", counts(t, s.ownerOf(t, "vm:vm1"), "vm1"))
	wantOutput(t, host1, "fence_check --prove "+host2.ClusterName(), "nothing was fenced: vm:vm1 is not disabled")

	const wrongPassword = "echo wrong | ccs --change bmc2 --password-file -"
	wantOutput(t, host2, wrongPassword, "add -i", "the BMC rejects the password")
	wantOutput(t, host2, wrongPassword+" -i", "Activated")
	awaitCheck(t, host2, "WARNING - a fence device of host2")
	wantOutput(t, host2, "ccs --change bmc2 --password-file /root/password", "Activated")
	awaitCheck(t, host2, allProven)

	const move = "ccs --change bmc2 ip="
	wantOutput(t, host1, move+nobody, "add -i", "opens no session")
	wantOutput(t, host1, move+host3.PowerAddress()+" & "+move+host1.PowerAddress()+"; wait", "belongs to another machine", "the same address")
	wantOutput(t, host1, move+host1.PowerAddress()+" -i", owner, "Activated")
	awaitCheck(t, host2, "CRITICAL - .*"+owner)
	wantOutput(t, host2, "cmand doctor", owner)
	run(t, host1, "systemctl", "restart", "cmand.service")
	awaitService(t, vmDeadline, "vm:vm1", "started "+host1.ClusterName(), host1)
	wantOutput(t, host1, "sleep 5; clustat --check", owner)

	for _, h := range s.Hosts {
		run(t, h, "nft", "add table ip bmc; add chain ip bmc out { type nat hook output priority -100; }; add rule ip bmc out ip daddr 192.168.10.222 dnat to "+host2.PowerAddress())
	}
	wantOutput(t, host1, move+"192.168.10.222", "Activated")
	awaitCheck(t, host2, allProven)

	join := "ccs --joinnode" + withBMCs(host3)
	wantOutput(t, host1, strings.Replace(join, host3.ClusterName(), "host3", 1), "nothing was changed", "use the names of one network")
	must(t, host3.WriteFile("/usr/sbin/modprobe", "#!/bin/sh\nexit 1\n", 0o755))
	wantOutput(t, host1, join, "fence_check --prove", "has joined")
	awaitCheck(t, host1, "WARNING - fence_watchdog cannot fence host3")
	must(t, host3.WriteFile("/usr/sbin/modprobe", loadSoftdog, 0o755))
	run(t, host3, "systemctl", "restart", "cmand.service")
	awaitCheck(t, host1, `OK - 3 of 3 .* started; unproven [^;]*: host3[^ ]* \|`)
	s.wantUndisturbed(t, began)
}

// TestRealFenceTest proves the BMCs of a pair without in-band IPMI. Each boot must also load softdog.
func TestRealFenceTest(t *testing.T) {
	prereq.Long(t)
	s := blankHosts(t, 2)
	host1, host2 := s.host1, s.host2
	removeInBandIPMI(t, host1, host2)
	wantOutput(t, host1, setUpOnLUN+withBMCs(host1, host2), "fence_check --prove", "Cluster alpha is running")
	awaitCheck(t, host1, "OK - .*unproven")
	must(t, host1.Define(t.Context(), Guest{Name: "vm1", Unit: 1}))
	wantOutput(t, host1, "virsh start vm1; fence_check --prove; virsh destroy vm1", "nothing was fenced", "a guest runs there")

	wantOutput(t, host1, "ccs --change bmc2 privlvl=user", "add -i", "cannot switch the power")
	wantFailure(t, host1, "ccs --change bmc2 -i privlvl=user power_timeout=2 && fence_check --prove", "Timed out")
	wantOutput(t, host1, "ccs --change bmc2 privlvl= power_timeout=", "Activated")
	awaitCheck(t, host2, "CRITICAL - .*after the repair")

	host2.SetSwitch(Switch{Lies: true})
	wantOutput(t, host1, "fence_check --prove", "the node kept running")
	awaitCheck(t, host2, "CRITICAL - .*failed its real test")
	host2.SetSwitch(Switch{})
	if out, _ := host1.Run(t.Context(), "fence_check", "--prove"); !strings.Contains(out.Stdout, "This node is next") || out.Stderr != "" {
		t.Fatalf("%+v", out)
	}
	awaitCheck(t, host1, allProven)
	wantOutput(t, host2, "cmand doctor", `unproven that the watchdog driver "FIFO"`)
	wantOutput(t, host2, "fence_check --prove && fence_check --prove", "reset "+host1.ClusterName(), "No member has an unproven")
	// The tests are planned work, so none of their fencings is mailed.
	shell(t, host2, `grep -o '"kind":"fenced"[^}]*' /var/lib/cmand/hard-stops.json >/root/stops && ! grep -v '"requested":true' /root/stops`)

	host2.SetSwitch(Switch{Cuts: host1})
	host1.Run(t.Context(), "fence_check", "--prove", host2.ClusterName()) // it ends with its host
	host2.SetSwitch(Switch{})
	awaitScript(t, host2, "[ $(clustat --history | grep -c 'fence.*Success') -ge 2 ]")
	must(t, host1.PowerOn(t.Context()))
	awaitCheck(t, host2, "CRITICAL - .*the node that ran the agent went down")
}

// TestNoVMCanMigrate gives two hosts one libvirt UUID, which prevents every migration although the SSH login works.
func TestNoVMCanMigrate(t *testing.T) {
	prereq.Long(t)
	s := blankHosts(t, 2)
	host1, host2 := s.host1, s.host2
	wantOutput(t, host1, setUpOnLUN+withBMCs(host1, host2), "Cluster alpha is running")
	s.protectGuest(t)
	awaitCheck(t, host1, "CLUSTER OK")
	restartLibvirtd := func(settings string) {
		if err := host2.WriteFile("/etc/libvirt/libvirtd.conf", settings, 0o644); err != nil {
			t.Fatal(err)
		}
		shell(t, host2, "pkill -x libvirtd; while pgrep -x libvirtd; do sleep 0.1; done")
		if err := host2.Start(t.Context(), "libvirtd"); err != nil {
			t.Fatal(err)
		}
	}
	restartLibvirtd(libvirtdConf(host1))
	awaitCheck(t, host1, "WARNING - VMs cannot migrate between host1.* and host2.*host_uuid")
	restartLibvirtd(libvirtdConf(host2))
	awaitCheck(t, host1, "CLUSTER OK")
}

// TestMigrationPathSlips changes to direct paths that cannot work, and breaks one that did.
func TestMigrationPathSlips(t *testing.T) {
	prereq.Long(t)
	s, began := blankHosts(t, 3), time.Now()
	host1, host2 := s.host1, s.host2
	wall := func(rule string) {
		run(t, host2, "nft", "add table inet wall; add chain inet wall in { type filter hook input priority 0; }; flush table inet wall; add rule inet wall in tcp dport "+rule)
	}
	const change = "ccs --change rm migration_network=192.168.10.0/24 migration_transport="
	wantOutput(t, host1, setUpOnLUN+withBMCs(host1, host2), "Cluster alpha is running")
	for _, rule := range []string{"49152-49215 drop", "49152-49215 reject", "49152 reject with tcp reset"} {
		wall(rule)
		wantOutput(t, host2, change+"tcp", "add -i", "open TCP ports")
	}
	s.protectGuest(t)
	wantOutput(t, host1, "ccs --change vm1 migration_mapping="+host2.ClusterName()+":"+nobody, "add -i", "cannot migrate")
	wall("49152 accept")
	wantOutput(t, host1, change+"tcp", "Activated")
	wall("49152-49215 drop")
	wantOutput(t, host1, "clusvcadm --dry-run --reboot "+host1.ClusterName()+" || echo refused", "open TCP ports", "refused")
	awaitCheck(t, host2, "WARNING - VMs cannot migrate from host1")
	wantOutput(t, host1, "clusvcadm --reboot "+host1.ClusterName(), "open TCP ports")
	run(t, host1, "clusvcadm", "--cancel-reboot")
	wall("49152 accept")
	awaitCheck(t, host2, "CLUSTER OK")

	wantOutput(t, host1, change+"tls", "add -i", "ca-cert.pem: no such file")
	issueQEMUCertificates(t, s.Hosts[:1])
	issueQEMUCertificates(t, s.Hosts[1:2])
	wantOutput(t, host1, change+"tls", "add -i", "unknown authority")
	issueQEMUCertificates(t, s.Hosts[:2])
	shell(t, host2, "chmod 600 /etc/pki/qemu/server-key.pem")
	const unreadable = "libvirt-qemu cannot read /etc/pki/qemu/server-key.pem"
	wantOutput(t, host1, change+"tls", "add -i", unreadable)
	wantOutput(t, host1, change+"tls -i >/dev/null 2>&1; cmand doctor", unreadable)
	migrate := "clusvcadm -M vm:vm1 -m " + host2.ClusterName()
	wantOutput(t, host1, migrate, "Failed")
	shell(t, host2, "chgrp kvm /etc/pki/qemu/server-key.pem; chmod 640 /etc/pki/qemu/server-key.pem")
	wantOutput(t, host1, migrate+" --dry-run && "+migrate+" && echo moved", "moved")
	awaitCheck(t, host2, "CLUSTER OK")

	wall("49152-49215 reject") // only the way back is closed
	wantOutput(t, host1, "clusvcadm --dry-run --reboot "+host2.ClusterName(), "open TCP ports")
	wall("49152 accept")

	join := "ccs --dry-run --joinnode" + withBMCs(s.Hosts[2])
	wantOutput(t, host1, join, "cannot migrate from host3", "ca-cert.pem", "add -i")
	issueQEMUCertificates(t, s.Hosts)
	wantOutput(t, host1, join, "All checks have passed")
	s.wantUndisturbed(t, began)
}

// TestSetupInstallsSSHKeys begins without keys. host2 accepts root's password, and host3 only a key in the agent.
func TestSetupInstallsSSHKeys(t *testing.T) {
	prereq.Long(t)
	s := blankHosts(t, 3)
	host1, host2, host3 := s.host1, s.host2, s.Hosts[2]
	password := "root-" + fmt.Sprint(time.Now().UnixNano())
	shell(t, host1, "mv /root/.ssh/id_rsa_cluster /root/workstation; rm -r /root/.ssh")
	shell(t, host2, "rm -r /root/.ssh; echo root:"+password+" | chpasswd -c SHA512; sed -i s/prohibit-password/yes/ /etc/ssh/sshd_config; pkill -HUP -o -x sshd")
	shell(t, host3, "cd /root/.ssh; rm config id_*")
	setup, join := setUpOnLUN+withBMCs(host1, host2), "ccs --joinnode"+withBMCs(host3)
	typed := func(command, trust string) string {
		return OnTerminal(command, `continue connecting`, trust, `'s password:`, password)
	}
	wantOutput(t, host1, setup, "an SSH key is missing")
	wantOutput(t, host1, typed(setup+" --dry-run", "yes")+"; ls /root/.ssh", "an SSH key is missing", "No such file")
	wantOutput(t, host1, typed(setup, "no"), "the key was not installed")
	out := run(t, host1, "sh", "-c", typed(setup, "yes"))
	fingerprint := strings.Fields(run(t, host2, "ssh-keygen", "-lf", "/etc/ssh/ssh_host_ed25519_key.pub"))[1]
	if !strings.Contains(out, fingerprint) || strings.Count(out, "password:") != 1 || strings.Contains(out, password) {
		t.Errorf("want the fingerprint and one prompt:\n%s", out)
	}
	wantOutput(t, host1, typed(join, "yes"), "ssh -A")
	wantOutput(t, host1, typed("ssh-agent sh -c 'ssh-add /root/workstation; "+join+"'", "yes"), "has joined")
	for _, from := range s.Hosts {
		for _, to := range s.Hosts {
			if from != to {
				run(t, from, "ssh", "-o", "BatchMode=yes", to.ClusterName(), "true")
			}
		}
		wantOutput(t, from, "grep -rlsF -D skip "+password+" /root/.ssh /etc/cluster /var/log /var/lib/cmand /run /tmp || echo nowhere", "nowhere")
	}
	shell(t, host1, "ccs --savecluster /root/backup; ccs --stopall")
	shell(t, host2, "rm -r /root/.ssh")
	wantOutput(t, host1, typed("ccs -i --restorecluster /root/backup", "yes"), "Restored version")
	run(t, host2, "ssh", "-o", "BatchMode=yes", host3.ClusterName(), "true")
}

// TestSlowWatchdog has a device that takes longer than it says. The cluster does not rely on it after its real test.
func TestSlowWatchdog(t *testing.T) {
	prereq.Long(t)
	p := newWitnessPair(t)
	p.host2.AddWatchdog(time.Minute)
	must(t, p.host2.PowerOff())
	must(t, p.PowerOn(t.Context()))
	p.form(t)
	run(t, p.host1, "fence_check", "--all")
	awaitCheck(t, p.host1, allProven)
	wantFailure(t, p.host1, "fence_check --prove", "the node still ran")
	awaitCheck(t, p.host2, "watchdog of host2.* has failed its real test")
	pullCord(t, p.host2)
	awaitOutputWithin(t, witnessDeadline, p.host1, "so it is not used", "clustat", "--history")
}

// TestSwappedBMCsAreNotUsed fences a node whose device would switch the survivor off, also after the survivor's reboot.
func TestSwappedBMCsAreNotUsed(t *testing.T) {
	prereq.Long(t)
	p := newWitnessPair(t, "vm1")
	p.form(t, p.host1.PowerAddress(), "first", p.host2.PowerAddress(), p.host1.PowerAddress(), "first", p.host2.PowerAddress())
	p.place(t, p.host2, p.guests...)
	owner := "belongs to " + p.host1.ClusterName()
	awaitCheck(t, p.host1, owner)
	must(t, p.host2.PowerOff())
	p.awaitGuests(t, p.host1, p.guests...)
	wantOutput(t, p.host1, "clustat --history", owner+", so it is not used")
	must(t, p.host1.PowerOff())
	p.bringUp(t, p.host1)
	p.await(t, p.host1, "has quorum", func(st pairStatus) bool { return st.Quorate })
	wantFailure(t, p.host1, "sleep 5; fence_node -vv "+p.host2.ClusterName(), "failed")
	if !p.host1.On() {
		t.Error("host1 has switched itself off")
	}
}
