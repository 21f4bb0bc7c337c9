package lab

import (
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// TestUpgrade upgrades two hosts from the previous release to this one, one after the
// other, and takes one back, as the package does, while a machine runs on each.
// No machine stops, none is started again, and clustat is right on both all the time.
// In between machines and services move from the old release to the new one and back.
func TestUpgrade(t *testing.T) {
	older, newer := previousCmand(t), "../../../bin/cmand"
	s := &story{Lab: rack(t, 2, programs(t)...), watches: map[string]*Watch{}}
	s.host1, s.host2 = s.Host("host1"), s.Host("host2")
	for _, h := range s.Hosts {
		s.install(t, h, older)
	}
	if err := s.PowerOn(t.Context()); err != nil {
		t.Fatal(err)
	}
	conf := strings.Replace(Article{Version: 1, Services: true}.Text(s.Hosts), "    </rm>\n", `        <service name="web" autostart="0"><script name="web" file="/etc/init.d/web"/></service>
        <service name="broken" autostart="0"><script name="broken" file="/etc/init.d/broken"/></service>
    </rm>
`, 1)
	for i, h := range s.Hosts {
		if err := h.WriteFile(confFile, conf, 0o640); err != nil {
			t.Fatal(err)
		}
		for path, text := range map[string]string{"/etc/init.d/web": daemonScript, "/etc/init.d/broken": "#!/bin/sh\n[ $1 = stop ] || { echo no license; exit 4; }\n"} {
			if err := h.WriteFile(path, text, 0o755); err != nil {
				t.Fatal(err)
			}
		}
		if err := h.Define(t.Context(), Guest{Name: fmt.Sprintf("vm%d", i+1), Unit: i}); err != nil {
			t.Fatal(err)
		}
		s.startUnit(t, h)
	}
	s.awaitMembers(t, 30*time.Second, s.Hosts...)
	for i, h := range s.Hosts {
		name := fmt.Sprintf("vm:vm%d", i+1)
		awaitService(t, time.Minute, name, "disabled", s.Hosts...) // else it may run
		run(t, h, "clusvcadm", "-e", name, "-m", h.ClusterName())
	}
	run(t, s.host1, "clusvcadm", "-e", "service:web")
	for i, h := range s.Hosts {
		guest := fmt.Sprintf("vm%d", i+1)
		eventually(t, 60*time.Second, guest+" counts on "+h.Name, counts(t, h, guest))
		s.watches[guest] = s.Watch(guest)
	}
	wrong := s.watchClustat(t)

	s.upgrade(t, s.host1, newer)
	if got := s.failure(t); !strings.Contains(got, "no license") {
		t.Errorf("while host2 has the previous release, clustat --json says %s", got)
	}
	for _, to := range []*Host{s.host2, s.host1} { // from the new release to the old one, and back
		run(t, s.host1, "clusvcadm", "-M", "vm:vm1", "-m", to.ClusterName())
		run(t, s.host2, "clusvcadm", "-r", "service:web", "-m", to.ClusterName())
		awaitService(t, time.Minute, "vm:vm1", "started "+to.ClusterName(), s.Hosts...)
		awaitService(t, time.Minute, "service:web", "started "+to.ClusterName(), s.Hosts...)
	}
	// Both releases must decide on the same automatic moves, whichever of them is drained.
	for i, h := range s.Hosts {
		vm, other := fmt.Sprintf("vm:vm%d", i+1), s.Hosts[1-i]
		shell(t, h, "clusvcadm --drain $(hostname)")
		awaitService(t, time.Minute, vm, "started "+other.ClusterName(), s.Hosts...)
		shell(t, h, "clusvcadm --undrain $(hostname)")
		awaitService(t, time.Minute, vm, "started "+h.ClusterName(), s.Hosts...)
	}
	s.upgrade(t, s.host2, newer)
	if got := s.failure(t); !strings.Contains(got, `"resource": "script:broken"`) || !strings.Contains(got, `"exit_code": 4`) || !strings.Contains(got, "no license") {
		t.Errorf("with the new release on both hosts, clustat --json says %q", got)
	}
	// The record of a VM that the previous release has started keeps the kind of its disk.
	awaitScript(t, s.host1, "cmand record list vm:vm2 | grep -E '^current.*:(shared|local) '")
	s.upgrade(t, s.host1, older)

	if output := wrong(); output != "" {
		t.Error(output)
	}
	for guest, w := range s.watches {
		eventually(t, time.Minute, guest+" counts", counts(t, s.Host("host"+guest[2:]), guest))
		seen, err := w.Stop()
		if err != nil {
			t.Fatal(err)
		}
		checkOneRun(t, seen)
	}
}

// noInlining halves the time that the previous release's own packages take to compile.
const noInlining = "GOFLAGS+=-trimpath '-gcflags=fangnetz/...=-l -dwarf=false'"

// previousCmand builds the previous release's cmand from its source.
func previousCmand(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	out, err := exec.Command("../../../testdata/previous/checkout", dir).CombinedOutput()
	if failed, ok := errors.AsType[*exec.ExitError](err); ok && failed.ExitCode() == 3 {
		t.Skip(prereq.NoHistory + string(out))
	} else if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if out, err := exec.Command("make", "-s", "-C", dir, "daemons", "DAEMONS=cmand", "COMMIT=previous", "GOGC=400", noInlining).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return filepath.Join(dir, "bin/cmand")
}

// install replaces the host's cmand binary, even while it is running.
func (s *story) install(t *testing.T, h *Host, cmand string) {
	t.Helper()
	program, err := os.ReadFile(cmand)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(h.WriteFile("/usr/sbin/cmand.new", string(program), 0o755), os.Rename(h.Path("/usr/sbin/cmand.new"), h.Path("/usr/sbin/cmand"))); err != nil {
		t.Fatal(err)
	}
}

// upgrade does on a host what the package does: it replaces cmand and has systemd
// restart it.
func (s *story) upgrade(t *testing.T, h *Host, cmand string) {
	t.Helper()
	s.install(t, h, cmand)
	began := time.Now()
	s.endUnit(t, h)
	s.startUnit(t, h)
	s.awaitMembers(t, 30*time.Second, s.Hosts...)
	for i, at := range s.Hosts {
		awaitService(t, time.Minute, fmt.Sprintf("vm:vm%d", i+1), "started "+at.ClusterName(), s.Hosts...)
	}
	awaitService(t, time.Minute, "service:web", "started "+s.host1.ClusterName(), s.Hosts...)
	t.Logf("%s runs %s after %v", h.Name, strings.TrimSpace(run(t, h, "cmand", "--version")), time.Since(began).Round(100*time.Millisecond))
}

// failure has a service fail to start, and returns what clustat --json says of that
// on both hosts.
func (s *story) failure(t *testing.T) string {
	t.Helper()
	if out := try(t, s.host1, "clusvcadm", "-e", "service:broken"); out.Exit == 0 {
		t.Errorf("clusvcadm -e service:broken: %s", out.Stdout)
	}
	var output [2]string
	for i, h := range s.Hosts {
		eventually(t, time.Minute, "service:broken has stopped", func() string {
			text := try(t, h, "clustat", "--json", "-s", "broken").Stdout // it exits with the state
			_, output[i], _ = strings.Cut(text, `"failure": `)
			if !strings.Contains(text, `"state": "stopped"`) {
				return text
			}
			return ""
		})
	}
	if output[0], output[1] = cutAfter(output[0], "}"), cutAfter(output[1], "}"); output[0] != output[1] {
		t.Errorf("the hosts differ: %s and %s", output[0], output[1])
	}
	return output[0]
}

func cutAfter(text, end string) string {
	before, _, _ := strings.Cut(text, end)
	return before
}

// startUnit starts cmand as systemd would. cmand can query why it is being stopped, and the
// answer is a restart.
func (s *story) startUnit(t *testing.T, h *Host) {
	t.Helper()
	if err := h.WriteFile("/root/systemctl", "#!/bin/sh\n[ $1 != list-jobs ] || echo 1 cmand.service restart running\n", 0o755); err != nil {
		t.Fatal(err)
	}
	must(t, h.giveKey(t.Context()))
	shell(t, h, "PATH=/root:$PATH NOTIFY_SOCKET=/root/notify setsid /usr/sbin/cmand </dev/null >>/var/log/cmand.log 2>&1 &")
}

// endUnit stops the cmand of startUnit, as a restart of the unit does.
func (s *story) endUnit(t *testing.T, h *Host) {
	t.Helper()
	h.Signal(syscall.SIGTERM, Named("cmand"))
	eventually(t, time.Minute, "cmand has ended on "+h.Name, func() string {
		if len(h.Processes(Named("cmand"))) > 0 {
			return "it runs"
		}
		return ""
	})
}

// watchClustat asks for the state of both machines on all hosts, over and over. The
// function that it returns ends that, and says which answer was wrong first: one that
// has them neither started nor on their way. No answer, as while cmand is restarted, is
// none.
func (s *story) watchClustat(t *testing.T) func() string {
	ctx, cancel := context.WithCancel(t.Context())
	t.Cleanup(cancel)
	said := make(chan string, len(s.Hosts))
	for _, h := range s.Hosts {
		go func() {
			answers := 0
			for ctx.Err() == nil {
				out, err := h.Run(ctx, "clustat", "-x")
				_, document, found := strings.Cut(out.Stdout, "<?xml")
				var st status
				if err != nil || !found || xml.Unmarshal([]byte("<?xml"+document), &st) != nil || len(st.Services) == 0 {
					continue
				}
				answers++
				for _, vm := range []string{"vm:vm1", "vm:vm2"} {
					if is := st.service(vm); !strings.HasPrefix(is, "started ") && is != "migrating" {
						said <- fmt.Sprintf("clustat on %s had %s as %q:\n%s", h.Name, vm, is, out.Stdout)
						return
					}
				}
			}
			if answers < 10 {
				said <- fmt.Sprintf("clustat on %s has answered %d times", h.Name, answers)
				return
			}
			said <- ""
		}()
	}
	return func() string {
		cancel()
		var all []string
		for range s.Hosts {
			all = append(all, <-said)
		}
		return strings.TrimSpace(strings.Join(all, "\n"))
	}
}
