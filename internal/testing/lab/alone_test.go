package lab

import (
	"strings"
	"syscall"
	"testing"
	"time"
)

// TestNodeAloneEndsItsMachines cuts a host off whose libvirtd hangs, and whose
// power switch is out of order: only the host itself can end what runs there.
func TestNodeAloneEndsItsMachines(t *testing.T) {
	const T = 30 * time.Second
	s := &story{Lab: start(t, 3, programs(t)...), watches: map[string]*Watch{}}
	s.host1, s.host2 = s.Host("host1"), s.Host("host2")
	text := strings.Replace(Article{Version: 1, Services: true}.Text(s.Hosts), "<rm ", `<rm inquorate_timeout="30" `, 1)
	for _, h := range s.Hosts {
		if err := h.WriteFile(confFile, text, 0o640); err != nil {
			t.Fatal(err)
		}
		if err := h.Start(t.Context(), "cmand"); err != nil {
			t.Fatal(err)
		}
	}
	awaitNodes(t, s.Hosts, "host1 host2 host3", "votes 3 of 3, quorum 2, Quorate")
	if err := s.host1.Define(t.Context(), Guest{Name: "vm1", Unit: 1}); err != nil {
		t.Fatal(err)
	}
	run(t, s.host1, "clusvcadm", "-e", "vm:vm1", "-m", s.host1.FQDN())
	eventually(t, 60*time.Second, "vm1 counts on host1", counts(t, s.host1, "vm1"))

	// cmand is back in time: nothing is lost
	s.host1.Signal(syscall.SIGKILL, Named("cmand"))
	if err := s.host1.Start(t.Context(), "cmand"); err != nil {
		t.Fatal(err)
	}
	awaitService(t, 30*time.Second, "vm:vm1", "started "+s.host1.ClusterName(), s.host1)
	time.Sleep(T) // longer than it would take to be killed
	if n := len(s.host1.Processes(QEMU("vm1"))); n != 1 {
		t.Fatalf("after a restart of cmand vm1 has %d processes", n)
	}

	s.host1.SetSwitch(Switch{Mute: true})
	s.host1.Signal(syscall.SIGSTOP, Named("libvirtd"))
	if err := s.host1.Cut(t.Context(), Cluster); err != nil {
		t.Fatal(err)
	}
	cut := time.Now()
	eventually(t, 3*time.Minute, "vm1 has ended on host1", func() string {
		if len(s.host1.Processes(QEMU("vm1"))) > 0 {
			return "it runs"
		}
		return ""
	})
	took := time.Since(cut)
	t.Logf("vm1 was killed %v after the cut", took.Round(100*time.Millisecond))
	if took < T/2-2*time.Second {
		t.Errorf("vm1 was killed %v after the cut, want at least %v", took, T/2)
	}
	time.Sleep(T) // longer than until the reset that is not needed
	if !s.host1.On() {
		t.Error("host1 was reset though nothing ran there any more")
	}
	if log, err := s.host1.ReadFile("/var/log/cmand.log"); err != nil || !strings.Contains(log, "killing VM") {
		t.Errorf("the log of host1 does not tell of it: %v\n%s", err, log)
	}
}
