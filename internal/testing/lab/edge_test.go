package lab

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// journal is a journald that starts cmand with its standard error, and reads as
// long as there is no file /root/still.
const journal = `import os, socket, subprocess
os.makedirs('/run/systemd/journal', exist_ok=True)
s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
s.bind('/run/systemd/journal/socket')
a, b = socket.socketpair()
st = os.fstat(b.fileno())
subprocess.Popen(['/usr/sbin/cmand'], stderr=b, stdout=b, env=dict(os.environ, JOURNAL_STREAM='%d:%d' % (st.st_dev, st.st_ino)))
b.close()
s.settimeout(0.1)
out = open('/var/log/journal.log', 'ab', buffering=0)
while True:
    if os.path.exists('/root/still'):
        import time
        time.sleep(0.1)
        continue
    try:
        out.write(s.recv(1 << 20))
    except TimeoutError:
        pass
`

// What surrounds cmand fails on one of two hosts, all at a time: its journal
// stands still, everything of it is hung up, and its socket is removed. Nothing
// becomes of that, and the host can still be left in order.
func TestNothingOutsideCostsTheNode(t *testing.T) {
	prereq.Long(t)
	s := &story{Lab: start(t, 2, programs(t)...), watches: map[string]*Watch{}}
	s.host1, s.host2 = s.Host("host1"), s.Host("host2")
	for _, h := range s.Hosts {
		if err := h.WriteFile(confFile, Article{Version: 1, Services: true}.Text(s.Hosts), 0o640); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.host1.WriteFile("/root/journal.py", journal, 0o644); err != nil {
		t.Fatal(err)
	}
	must(t, s.host1.giveKey(t.Context()))
	shell(t, s.host1, "setsid /usr/bin/python3 /root/journal.py </dev/null >/var/log/journal.err 2>&1 &")
	if err := s.host2.Start(t.Context(), "cmand"); err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	s.awaitMembers(t, 30*time.Second, s.Hosts...)

	shell(t, s.host1, "touch /root/still")
	for range 10 { // its socket takes ten lines
		run(t, s.host2, "clusvcadm", "-l")
		run(t, s.host2, "clusvcadm", "-u")
	}
	for _, name := range []string{"cmand", "cmand-watchdog", "corosync"} { // as systemctl kill -s HUP does
		for _, h := range s.Hosts {
			if n := h.Signal(syscall.SIGHUP, Named(name)); n != 1 {
				t.Errorf("%s has %d processes %s", h.Name, n, name)
			}
		}
	}
	shell(t, s.host1, "rm /run/cluster/cmand.sock")
	eventually(t, time.Minute, "clustat answers on host1", func() string {
		if out := try(t, s.host1, "clustat"); out.Err() != nil {
			return out.Err().Error()
		}
		return ""
	})
	time.Sleep(20 * time.Second) // a member that is silent for 15 s is evicted, and fenced
	s.awaitMembers(t, time.Minute, s.Hosts...)
	s.notFenced(t, began)

	before, err := s.host1.ReadFile("/var/log/journal.log")
	if err != nil {
		t.Fatal(err)
	}
	if err := s.host1.Remove("/root/still"); err != nil {
		t.Fatal(err)
	}
	eventually(t, time.Minute, "the journal has what it had not read", func() string {
		now, err := s.host1.ReadFile("/var/log/journal.log")
		if err == nil && strings.Count(now, "unlock") >= 10 && strings.Contains(now, "the control socket was deleted") {
			return ""
		}
		return fmt.Sprintf("%d bytes before, now %d, %v", len(before), len(now), err)
	})

	shell(t, s.host1, "touch /root/still")
	ended := time.Now()
	s.host1.Signal(syscall.SIGTERM, Named("cmand"))
	eventually(t, 30*time.Second, "cmand has ended on host1", func() string {
		if len(s.host1.Processes(Named("cmand")))+len(s.host1.Processes(Named("corosync"))) > 0 {
			return "it runs"
		}
		return ""
	})
	t.Logf("cmand left in order within %v", time.Since(ended).Round(100*time.Millisecond))
	time.Sleep(3 * time.Second)
	s.notFenced(t, began)

	// A cmand that comes up while libvirtd hangs knows nothing that it could stop.
	s.host1.Signal(syscall.SIGSTOP, Named("libvirtd"))
	if err := s.host1.Start(t.Context(), "cmand"); err != nil {
		t.Fatal(err)
	}
	eventually(t, time.Minute, "host1 takes part", func() string {
		return strings.TrimPrefix(clustat(t, s.host2).member(s.host1.ClusterName()), "online 1, manager 1")
	})
	ended = time.Now()
	s.host1.Signal(syscall.SIGTERM, Named("cmand"))
	eventually(t, 30*time.Second, "cmand has ended on host1", func() string {
		if len(s.host1.Processes(Named("cmand"))) > 0 {
			return "it runs"
		}
		return ""
	})
	t.Logf("without libvirtd it ended within %v", time.Since(ended).Round(100*time.Millisecond))
	if log, err := s.host1.ReadFile("/var/log/cmand.log"); err != nil || !strings.Contains(log, "shutdown timed out with operations still pending") {
		t.Errorf("the log does not say that it is overdue: %v\n%s", err, log)
	}
}
