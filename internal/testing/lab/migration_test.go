package lab

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// memGuest is a VM that runs testdata/memguest.c.
type memGuest struct {
	name         string
	ballast, hot int // MiB
	rate         int // MiB/s
	attributes   string
}

// migrationLab is a cluster of two nodes with memGuests, which start on host1.
type migrationLab struct{ *story }

func newMigrationLab(t testing.TB, guests ...memGuest) migrationLab {
	s := &story{Lab: start(t, 2, programs(t)...), watches: map[string]*Watch{}}
	s.host1, s.host2 = s.Hosts[0], s.Hosts[1]
	c := &vmCluster{story: s}
	for _, g := range guests {
		g.install(t, s.Hosts)
		c.vms += fmt.Sprintf(`<vm name=%q %s><action name="stop" timeout="1"/></vm>`, g.name, g.attributes)
		s.watches[g.name] = s.Watch(g.name)
		run(t, s.host1, "virsh", "start", g.name)
	}
	text := strings.Replace(c.conf(), `token="2000"`, `token="10000"`, 1)
	text = strings.Replace(text, `interval="600">`, `interval="600" migration_network="`+s.host1.Address(Public)+`/24">`, 1)
	for _, h := range s.Hosts {
		must(t, h.WriteFile(confFile, text, 0o640))
		must(t, h.Start(t.Context(), "cmand"))
	}
	s.awaitMembers(t, vmDeadline, s.Hosts...)
	l := migrationLab{s}
	for _, g := range guests {
		l.settled(t, g.name)
	}
	return l
}

// install builds the guest for all hosts and defines it on the first.
func (g memGuest) install(t testing.TB, hosts []*Host) {
	built, kernel := t.TempDir()+"/kernel", "/opt/"+g.name
	args := fmt.Sprintf("-m32 -O1 -ffreestanding -fno-pic -fno-stack-protector -nostdlib -static -Wl,-n,-Ttext=0x100000,--build-id=none "+
		"-DBALLAST=%d -DHOT=%d -DRATE=%d testdata/memguest.c -o", g.ballast, g.hot, g.rate)
	if out, err := exec.Command("cc", append(strings.Fields(args), built)...).CombinedOutput(); err != nil {
		t.Fatalf("cc: %v: %s", err, out)
	}
	image, err := os.ReadFile(built)
	must(t, err)
	for _, h := range hosts {
		must(t, h.WriteFile(kernel, string(image), 0o644))
	}
	xml := Guest{Name: g.name, Memory: g.ballast + 8}.XML()
	xml = regexp.MustCompile(`(?s)<kernel>.*</cmdline>`).ReplaceAllString(xml, "<kernel>"+kernel+"</kernel>")
	xml = strings.Replace(xml, UnalignedRAM(g.ballast+8), "", 1) // it slows migration, and this guest flushes its TLB
	must(t, hosts[0].WriteFile("/root/guest.xml", xml, 0o644))
	run(t, hosts[0], "virsh", "define", "/root/guest.xml")
}

// running waits until the VM has exactly one QEMU and counts, and returns its host and the other one.
func (l migrationLab) running(t testing.TB, vm string) (owner, other *Host) {
	t.Helper()
	since := time.Now()
	eventually(t, vmDeadline, vm+" runs exactly once", func() string {
		last := l.watches[vm].Last()
		if owner, other = l.host1, l.host2; last.Host == other.Name {
			owner, other = other, owner
		}
		if last.At.Before(since) || len(other.Processes(QEMU(vm))) > 0 {
			return fmt.Sprintf("last output %+v; %d QEMU on %s", last, len(other.Processes(QEMU(vm))), other.Name)
		}
		return ""
	})
	return owner, other
}

// settled is running, and also waits until both nodes report that owner.
func (l migrationLab) settled(t testing.TB, vm string) (owner, other *Host) {
	t.Helper()
	eventually(t, vmDeadline, "the cluster knows where "+vm+" runs", func() string {
		owner, other = l.running(t, vm)
		for _, h := range l.Hosts {
			if st := clustat(t, h); st == nil || st.service("vm:"+vm) != "started "+owner.ClusterName() {
				return fmt.Sprintf("%s reports %+v", h.Name, st)
			}
		}
		return ""
	})
	return owner, other
}

// begin starts clusvcadm -M on a terminal. The returned function waits for its output.
func (l migrationLab) begin(t *testing.T, vm string) (from, to *Host, wait func(wants ...string)) {
	from, to = l.settled(t, vm)
	done := make(chan string, 1)
	go func() {
		ctx, cancel := context.WithTimeout(t.Context(), vmDeadline)
		defer cancel()
		for ; ; time.Sleep(time.Second) {
			out, err := from.Run(ctx, "script", "-qc", "stty cols 100 rows 24; clusvcadm -M vm:"+vm+" -m "+to.ClusterName(), "/dev/null")
			// After a broken migration, the next one is refused until the target reports that its QEMU is gone.
			if err != nil || !strings.Contains(out.Stdout, "may also be running on") {
				done <- fmt.Sprint(out.Stdout, out.Stderr, err)
				return
			}
		}
	}()
	return from, to, func(wants ...string) {
		t.Helper()
		out := <-done
		t.Logf("%q", out[max(0, len(out)-650):])
		for _, want := range wants {
			if !strings.Contains(out, want) {
				t.Fatalf("clusvcadm printed %q; want %q", out, want)
			}
		}
	}
}

func awaitTransfer(t *testing.T, from *Host, vm string) {
	t.Helper()
	awaitScript(t, from, "sleep 0.3; virsh domjobinfo "+vm+" | grep -q 'Data processed:.*MiB'")
}

// finish removes the bandwidth limit of a new migration, which must succeed.
func (l migrationLab) finish(t *testing.T, vm string) {
	from, to, wait := l.begin(t, vm)
	awaitTransfer(t, from, vm)
	run(t, from, "virsh", "migrate-setspeed", vm, "10000")
	wait("Success")
	l.wantOn(t, vm, to)
}

// wantOn checks the VM's host, and that the VM has neither restarted nor run twice.
func (l migrationLab) wantOn(t *testing.T, vm string, want *Host) {
	t.Helper()
	if got, _ := l.settled(t, vm); got != want {
		t.Fatalf("%s runs on %s; want %s", vm, got.Name, want.Name)
	}
	l.checkNeverTwice(t, vm)
	if seen, _ := l.watches[vm].Seen(); seen[0].Boot != seen[len(seen)-1].Boot {
		t.Fatalf("%s was restarted", vm)
	}
}

// configureSSHD takes effect with the next login.
func (l migrationLab) configureSSHD(t testing.TB, lines string) {
	for _, h := range l.Hosts {
		must(t, h.WriteFile("/etc/ssh/sshd_config", sshdConfig+lines, 0o644))
		h.Signal(syscall.SIGKILL, Named("sshd"))
		startSSHD(t, h)
	}
}

func startSSHD(t testing.TB, h *Host) {
	must(t, h.Start(t.Context(), "sshd"))
	eventually(t, vmDeadline, "sshd listens", func() string {
		if run(t, h, "ss", "-Hltn", "sport = 22") == "" {
			return "no listener"
		}
		return ""
	})
}

// killStream kills the newest relay, or else the sshd of the newest connection.
func killStream(t *testing.T, h *Host) {
	run(t, h, "sh", "-c", "pkill -9 -nx cmand-relay || pkill -9 -nf '^sshd(-session)?: root'")
}

func TestMigration(t *testing.T) {
	prereq.Long(t)
	l := newMigrationLab(t,
		memGuest{"busy", 4, 4, 16, `migrate_options="--bandwidth 4"`},
		memGuest{"slow", 96, 0, 0, `migrate_options="--bandwidth 1 --parallel-connections 2"`})

	t.Log("a guest that outpaces the link arrives")
	_, to, wait := l.begin(t, "busy")
	wait("MiB/s", "Success")
	l.wantOn(t, "busy", to)

	t.Log("a parallel migration is aborted from the other node")
	from, to, wait := l.begin(t, "slow")
	awaitTransfer(t, from, "slow")
	wantOutput(t, to, "ss -Htn state established 'sport = 22' | wc -l", "3\n")
	wantOutput(t, to, "clusvcadm --abort vm:slow", "Success\nvm:slow is still running on "+from.ClusterName())
	wait("Failed; service running on original owner", "aborted by root")
	wantOutput(t, to, "clusvcadm --abort slow; echo $?", "vm:slow is not being migrated", "255")

	t.Log("one stream dies on a hardened host")
	l.configureSSHD(t, "AllowTcpForwarding no\nMaxSessions 2\n")
	_, _, wait = l.begin(t, "slow")
	awaitTransfer(t, from, "slow")
	killStream(t, to)
	wait("Failed; service running on original owner")
	l.wantOn(t, "slow", from)
	l.finish(t, "slow")
}

// TestMigrationFaults kills each process that a migration depends on, in each mode.
func TestMigrationFaults(t *testing.T) {
	prereq.Long(t)
	l := newMigrationLab(t,
		memGuest{"single", 96, 0, 0, `migrate_options="--bandwidth 1"`},
		memGuest{"parallel", 96, 0, 0, `migrate_options="--bandwidth 1 --parallel"`},
		memGuest{"hopeless", 1, 1, 20, `migrate_options="--bandwidth 1" migrate_max_downtime="100" migrate_auto_converge="no"`})
	t.Run("hopeless", func(t *testing.T) {
		from, to, wait := l.begin(t, "hopeless")
		wait("dirty 1 MiB/s", "does not converge")
		run(t, to, "rm", "/opt/hopeless")
		try(t, from, "clusvcadm", "--dry-run", "-M", "vm:hopeless", "-m", to.ClusterName())
		awaitScript(t, from, "clustat --json | grep -q /opt/hopeless")
		_, _, wait = l.begin(t, "hopeless")
		wait("the target fails the readiness check")
		l.wantOn(t, "hopeless", from)
	})
	for _, mode := range []struct{ name, vm, sshd string }{
		{"parallel", "parallel", ""},
		{"relay", "single", "DisableForwarding yes\n"},
		{"parallel relay", "parallel", "AllowStreamLocalForwarding no\n"},
	} {
		t.Run(mode.name, func(t *testing.T) {
			l.configureSSHD(t, mode.sshd)
			for _, victim := range []string{"target stream", "source stream", "target sshd", "target libvirtd", "source libvirtd", "target cmand", "source cmand", "source sshd"} {
				t.Run(victim, func(t *testing.T) { l.killInMigration(t, mode.vm, victim) })
			}
			l.finish(t, mode.vm)
		})
	}
}

func (l migrationLab) killInMigration(t *testing.T, vm, victim string) {
	from, to, wait := l.begin(t, vm)
	awaitTransfer(t, from, vm)
	side, process, _ := strings.Cut(victim, " ")
	h := map[string]*Host{"source": from, "target": to}[side]
	switch {
	case victim == "source stream": // resets the connection that has sent the most
		run(t, h, "sh", "-ec", `port=$(ss -HOtni state established 'dport = 22' | sed -E 's/^[^:]*:([0-9]+) .*bytes_sent:([0-9]+).*/\2 \1/' | sort -n | tail -n 1)
			nft "add table ip cut; add chain ip cut out { type filter hook output priority 0; }; add rule ip cut out tcp sport ${port#* } tcp flags & rst == 0 reject with tcp reset"`)
		defer run(t, h, "nft", "delete table ip cut")
	case victim == "target stream":
		killStream(t, h)
	case process == "sshd":
		h.Signal(syscall.SIGKILL, func(p Process) bool { return strings.HasPrefix(p.Name, "sshd") })
		startSSHD(t, h)
	default:
		// A relay has the daemon's name until it has started.
		h.Signal(syscall.SIGKILL, func(p Process) bool { return Named(process)(p) && !strings.Contains(p.Command, "\x00relay\x00") })
		must(t, h.Start(t.Context(), process))
	}
	l.awaitMembers(t, vmDeadline, l.Hosts...)
	want := from
	if unaffected := victim == "target cmand" || victim == "source sshd"; unaffected {
		run(t, from, "virsh", "migrate-setspeed", vm, "10000")
		want = to
	}
	wait()
	l.wantOn(t, vm, want)
}
