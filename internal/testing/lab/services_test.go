package lab

import (
	"errors"
	"flag"
	"maps"
	"net"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// originals are the shell agents of rgmanager, which are no part of this project. With
// them TestServices wants the same as without.
var originals = flag.String("agents", "", "`folder` of agents that TestServices installs as /usr/share/cluster")

// daemonScript is an init script of a program that notes its life in a log.
const daemonScript = `#!/bin/sh
name=${0##*/}
echo "$1 $name" >>/var/log/scripts
case $1 in
start)
	[ -e /run/$name.pid ] && kill -0 $(cat /run/$name.pid) 2>/dev/null && exit 0
	setsid sleep 100000 </dev/null >/dev/null 2>&1 &
	echo $! >/run/$name.pid ;;
stop)
	[ ! -e /run/$name.pid ] || kill $(cat /run/$name.pid) 2>/dev/null
	rm -f /run/$name.pid ;;
status) [ ! -e /root/$name.fails ] && kill -0 $(cat /run/$name.pid) ;;
esac
`

const firstExample = "An address, a file system and a script"

// TestServices runs the first example of docs/services.md on two hosts with a disk
// that both reach.
func TestServices(t *testing.T) {
	s := &story{Lab: rack(t, 2, programs(t)...), watches: map[string]*Watch{}}
	s.host1, s.host2 = s.Host("host1"), s.Host("host2")
	if _, err := s.AddVolume(t.Context(), "web", 64<<20); err != nil {
		t.Fatal(err)
	}
	s.installAgents(t)
	if err := s.PowerOn(t.Context()); err != nil {
		t.Fatal(err)
	}
	conf := regexp.MustCompile(`(?s)    <rm .*</rm>\n`).ReplaceAllLiteralString(Article{Version: 1, Services: true}.Text(s.Hosts),
		strings.Replace(example(t, firstExample), "</rm>", `<service name="boxed" autostart="0"><vm name="vm1"/></service></rm>`, 1))
	shell(t, s.host1, "mkfs.ext4 -q /dev/mapper/web")
	for _, h := range s.Hosts {
		for _, name := range []string{"web", "report", "summary"} {
			if err := h.WriteFile("/etc/init.d/"+name, daemonScript, 0o755); err != nil {
				t.Fatal(err)
			}
		}
	}
	s.manage(t, conf)
	address := watchAddress(t, "192.168.10.50")

	s.follow(t, firstExample, configured)
	s.serves(t, s.host2)
	t.Logf("relocated: no answer for %v", address.gap())

	t.Run("cmand is killed, and the next one touches nothing", func(t *testing.T) {
		before := calls(t, s.host2)
		s.host2.Signal(syscall.SIGKILL, Named("cmand"))
		if err := s.host2.Start(t.Context(), "cmand"); err != nil {
			t.Fatal(err)
		}
		s.awaitMembers(t, 30*time.Second, s.Hosts...)
		s.serves(t, s.host2)
		if after := calls(t, s.host2); after != before {
			t.Errorf("the scripts were called for\n%sand before\n%s", after, before)
		}
	})
	t.Run("an update changes one leaf", func(t *testing.T) {
		pid := run(t, s.host2, "cat", "/run/web.pid")
		next := strings.NewReplacer(`config_version="1"`, `config_version="2"`, "/etc/init.d/report", "/etc/init.d/summary").Replace(conf)
		if err := s.host1.WriteFile("/root/next.conf", next, 0o640); err != nil {
			t.Fatal(err)
		}
		before := calls(t, s.host2)
		run(t, s.host1, "ccs_tool", "update", "/root/next.conf")
		eventually(t, time.Minute, "only the leaf is restarted", func() string {
			if got := strings.TrimPrefix(calls(t, s.host2), before); got != "stop report\nstart summary\n" {
				return got
			}
			return ""
		})
		if got := run(t, s.host2, "cat", "/run/web.pid"); got != pid {
			t.Errorf("web has process %s; want %s as before", got, pid)
		}
	})
	t.Run("a renamed service starts when the old one has let go of its disk", func(t *testing.T) {
		shell(t, s.host2, `sed -i 's/^stop)$/stop) sleep 3/' /etc/init.d/web`)
		renamed := strings.NewReplacer(`config_version="1"`, `config_version="3"`, `<service name="web"`, `<service name="www"`).Replace(conf)
		again := strings.Replace(conf, `config_version="1"`, `config_version="4"`, 1)
		for _, update := range []struct {
			text, service string
			from, to      *Host
		}{{renamed, "service:www", s.host2, s.host1}, {again, "service:web", s.host1, s.host2}} {
			if err := s.host1.WriteFile("/root/next.conf", update.text, 0o640); err != nil {
				t.Fatal(err)
			}
			run(t, s.host1, "ccs_tool", "update", "--force", "/root/next.conf") // the second one undoes the first
			eventually(t, 30*time.Second, update.service+" is started", func() string {
				if out := try(t, s.host1, "clusvcadm", "-e", update.service, "-m", update.to.ClusterName()); out.Exit != 0 {
					return out.Stdout
				}
				return ""
			})
			if try(t, update.to, "findmnt", "/dev/mapper/web").Exit != 0 || try(t, update.from, "findmnt", "/dev/mapper/web").Exit == 0 {
				t.Error("the disk is not on the new host alone")
			}
		}
	})
	t.Run("a failure is told", func(t *testing.T) {
		run(t, s.host1, "clusvcadm", "-d", "service:web")
		for _, h := range s.Hosts {
			shell(t, h, `mv /etc/init.d/web /root && printf '#!/bin/sh\n[ $1 != start ] || { echo no license; exit 4; }\n' >/etc/init.d/web && chmod +x /etc/init.d/web`)
		}
		if *originals == "" {
			s.follow(t, "Diagnose a failure", prepared)
		} else if out := try(t, s.host1, "clusvcadm", "-e", "service:web"); out.Exit == 0 {
			t.Error("it starts without a license")
		} else if told := run(t, s.host2, "clustat", "--history", "web"); !strings.Contains(told, "<err> script:web: start of /etc/init.d/web failed (returned 4)") {
			t.Errorf("script.sh has its own words, and the history has\n%s", told)
		}
		for _, h := range s.Hosts {
			shell(t, h, "mv /root/web /etc/init.d/web")
		}
		run(t, s.host1, "clusvcadm", "-d", "service:web")
		run(t, s.host1, "clusvcadm", "-e", "service:web", "-m", s.host2.ClusterName())
		s.serves(t, s.host2)
	})
	t.Run("a machine runs inside a service", func(t *testing.T) {
		if err := s.host1.Define(t.Context(), Guest{Name: "vm1"}); err != nil {
			t.Fatal(err)
		}
		run(t, s.host1, "clusvcadm", "-e", "service:boxed")
		eventually(t, 2*time.Minute, "vm1 counts", counts(t, s.host1, "vm1")) // then it hears its power button
		run(t, s.host1, "clusvcadm", "-d", "service:boxed")
		if n := len(s.host1.Processes(QEMU("vm1"))); n != 0 {
			t.Errorf("after clusvcadm -d vm1 has %d processes", n)
		}
	})
	address.gap()
	t.Run("the node loses the others, and still answers until it is fenced", func(t *testing.T) {
		cut := time.Now()
		if err := s.host2.Cut(t.Context(), Cluster); err != nil {
			t.Fatal(err)
		}
		awaitService(t, time.Minute, "service:web", "started "+s.host1.ClusterName(), s.host1)
		t.Logf("started on the other node %v after the cut, no answer for %v", time.Since(cut).Round(100*time.Millisecond), address.gap())
		if err := s.host2.Mend(t.Context(), Cluster); err != nil {
			t.Fatal(err)
		}
		s.awaitMembers(t, time.Minute, s.Hosts...) // the power switch has switched it on again
		s.serves(t, s.host1)
	})
	t.Run("the node loses its power", func(t *testing.T) {
		cut := time.Now()
		if err := s.host1.PowerOff(); err != nil {
			t.Fatal(err)
		}
		awaitService(t, 40*time.Second, "service:web", "started "+s.host2.ClusterName(), s.host2)
		s.serves(t, s.host2)
		t.Logf("started on the other node %v after the cut, no answer for %v", time.Since(cut).Round(100*time.Millisecond), address.gap())
	})
	address.check(t)
}

// installAgents puts the original agents on the disks of all hosts, if there are any.
func (s *story) installAgents(t *testing.T) {
	t.Helper()
	if *originals == "" {
		return
	}
	for _, h := range s.Hosts {
		dir := h.Path("/usr/share/cluster")
		if out, err := exec.Command("sh", "-c", `mkdir -p "$2" && cp -a "$1"/. "$2"`, "sh", *originals, dir).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
}

// serves wants all of the service on one host, and nothing of it on the others.
func (s *story) serves(t *testing.T, on *Host) {
	t.Helper()
	for _, h := range s.Hosts {
		if !h.On() {
			continue
		}
		out := run(t, h, "sh", "-c", "mountpoint -q /srv/web && echo mounted; ip -o -4 addr show to 192.168.10.50 | grep -q . && echo address; ls /run/*.pid 2>/dev/null | grep -cE 'web|report|summary'; true")
		want := "0\n"
		if h == on {
			want = "mounted\naddress\n2\n"
		}
		if out != want {
			t.Errorf("%s has %q; want %q", h.Name, out, want)
		}
	}
}

// calls returns the start and stop calls that a host's scripts have received.
func calls(t *testing.T, h *Host) string {
	t.Helper()
	return run(t, h, "sh", "-c", "grep -v status /var/log/scripts")
}

// addressWatch asks all the time who has an address.
type addressWatch struct {
	stop, done chan struct{}
	mu         sync.Mutex
	answered   time.Time     // last
	longest    time.Duration // without an answer, once there was one
	answers    int
	twice      []string // hardware addresses that answered one question
	err        error
}

// watchAddress asks for ip on the public link every 50 ms until the test ends.
func watchAddress(t *testing.T, ip string) *addressWatch {
	t.Helper()
	link, err := net.InterfaceByName(Public.String())
	if err != nil {
		t.Fatal(err)
	}
	const arp = 0x0608 // ETH_P_ARP in network order
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW, arp)
	if err != nil {
		t.Fatal(err)
	}
	w := &addressWatch{stop: make(chan struct{}), done: make(chan struct{})}
	to := &unix.SockaddrLinklayer{Ifindex: link.Index, Protocol: arp}
	timeout := unix.NsecToTimeval(int64(5 * time.Millisecond))
	if err := errors.Join(unix.Bind(fd, to), unix.SetsockoptTimeval(fd, unix.SOL_SOCKET, unix.SO_RCVTIMEO, &timeout)); err != nil {
		t.Fatal(err)
	}
	target := net.ParseIP(ip).To4()
	question := append([]byte{255, 255, 255, 255, 255, 255}, link.HardwareAddr...)
	question = append(question, 8, 6, 0, 1, 8, 0, 6, 4, 0, 1) // RFC 826
	question = append(append(question, link.HardwareAddr...), net.ParseIP(storageAddress).To4()...)
	question = append(append(question, make([]byte, 6)...), target...)
	go func() {
		defer close(w.done)
		defer unix.Close(fd)
		for {
			select {
			case <-w.stop:
				return
			default:
			}
			heard := map[string]bool{}
			err := unix.Sendto(fd, question, 0, to)
			frame := make([]byte, 128)
			for asked := time.Now(); err == nil && time.Since(asked) < 50*time.Millisecond; {
				n, _, rerr := unix.Recvfrom(fd, frame, 0)
				if rerr == nil && n >= 42 && frame[21] == 2 && string(frame[28:32]) == string(target) {
					heard[net.HardwareAddr(frame[22:28]).String()] = true
				}
			}
			if w.add(slices.Sorted(maps.Keys(heard)), err); err != nil {
				return
			}
		}
	}()
	t.Cleanup(w.end)
	return w
}

// add records which hosts answered one request.
func (w *addressWatch) add(heard []string, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.err = err
	if len(heard) > 1 {
		w.twice = heard
	}
	if len(heard) == 0 {
		return
	}
	if w.answers++; !w.answered.IsZero() {
		w.longest = max(w.longest, time.Since(w.answered))
	}
	w.answered = time.Now()
}

// gap is the longest time without an answer since it was last asked for.
func (w *addressWatch) gap() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	longest := w.longest
	w.longest = 0
	return longest.Round(10 * time.Millisecond)
}

// check fails the test if two hosts ever answered the same request.
func (w *addressWatch) check(t *testing.T) {
	t.Helper()
	w.end()
	if w.err != nil || w.answers == 0 {
		t.Errorf("%d answers, %v", w.answers, w.err)
	}
	if len(w.twice) > 0 {
		t.Errorf("the address was answered by %v at once", w.twice)
	}
}

func (w *addressWatch) end() {
	select {
	case <-w.stop:
	default:
		close(w.stop)
	}
	<-w.done
}
