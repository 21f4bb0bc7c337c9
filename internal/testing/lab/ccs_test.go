package lab

import (
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// TestCcs has host1 edit the files of other hosts, and push them. What was not pushed
// survives neither the boot of its host nor that of all as the configuration in force.
func TestCcs(t *testing.T) {
	s := &story{Lab: start(t, 3, programs(t)...)}
	s.host1, s.host2 = s.Host("host1"), s.Host("host2")
	host3, two := s.Host("host3"), s.Hosts[:2]
	for _, h := range two {
		if err := h.WriteFile(confFile, Article{Version: 1}.Text(two), 0o640); err != nil {
			t.Fatal(err)
		}
	}
	boot := func(hosts ...*Host) {
		t.Helper()
		for _, h := range hosts {
			if err := h.Ensure(t.Context(), "cmand"); err != nil {
				t.Fatal(err)
			}
		}
	}
	boot(two...)
	awaitNodes(t, two, "host1 host2", "votes 2 of 2, quorum 1, 2Node Quorate")

	// A node more, by way of host2. It has never had a file.
	at2, at3 := s.host2.ClusterName(), host3.ClusterName()
	run(t, s.host1, "ccs", "-i", "-h", at2, "--addnode", at3, "--setcman", "--sync", "--activate")
	s.sameFile(t, s.Hosts)
	if output := run(t, s.host1, "ccs", "-i", "-h", at3, "--checkconf"); output != "All nodes in sync.\n" {
		t.Errorf("checkconf says %q", output)
	}
	boot(host3)
	const all, votes = "host1 host2 host3", "votes 3 of 3, quorum 2, Quorate"
	awaitNodes(t, s.Hosts, all, votes)
	version := strings.TrimSpace(run(t, s.host1, "ccs", "-i", "--getversion"))

	// An edit that waits.
	run(t, s.host1, "ccs", "-i", "-h", at3, "--addservice", "later")
	waits := func(when string) {
		t.Helper()
		for _, h := range s.Hosts {
			if now := strings.TrimSpace(run(t, h, "ccs_tool", "query", "/cluster/@config_version")); now != version {
				t.Errorf("%s %s goes by version %s; want %s", when, h.Name, now, version)
			}
		}
		if output := run(t, host3, "ccs", "-i", "--lsservices"); !strings.Contains(output, "service: name=later\n") {
			t.Errorf("%s the edit is gone: %s", when, output)
		}
		if out := try(t, s.host1, "ccs", "-i", "--checkconf"); out.Exit != 1 || out.Stdout != "Node: "+at3+" does not match\n" {
			t.Errorf("%s checkconf = %+v", when, out)
		}
	}
	waits("at once")
	reboot := func(hosts ...*Host) {
		t.Helper()
		for _, h := range hosts {
			if err := h.PowerOff(); err != nil {
				t.Fatal(err)
			}
		}
		for _, h := range hosts {
			if err := h.PowerOn(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		boot(hosts...)
		awaitNodes(t, s.Hosts, all, votes)
	}
	reboot(host3)
	waits("after a boot of its host")
	reboot(s.Hosts...)
	waits("after a boot of all")

	run(t, s.host1, "ccs", "-i", "-h", at3, "--sync", "--activate")
	eventually(t, 30*time.Second, "the service is known everywhere", func() string {
		for _, h := range s.Hosts {
			if output := run(t, h, "clustat"); !strings.Contains(output, "service:later") {
				return h.Name + " does not know it:\n" + output
			}
		}
		return ""
	})
	s.sameFile(t, s.Hosts)

	// A removed service stays in the status while it may run on a host without cmand.
	awaitOutput(t, host3, `"state": "started"`, 1, "clustat", "--json", "-s", "service:later")
	run(t, host3, "clusvcadm", "-d", "later")

	// cmand is gone on a host, and the cluster runs on.
	s.host1.Signal(syscall.SIGKILL, Named("cmand"))
	out := try(t, s.host1, "ccs", "-i", "--rmservice", "later", "--activate")
	if out.Exit != 0 || !strings.Contains(out.Stderr, "warning: service:later removed (") {
		t.Errorf("an edit where cmand does not run = %+v", out)
	}
	eventually(t, 30*time.Second, "the edit is in force", func() string {
		if output := run(t, host3, "clustat"); strings.Contains(output, "service:later") {
			return output
		}
		return ""
	})
	boot(s.host1)
	awaitNodes(t, s.Hosts, all, votes)
	s.sameFile(t, s.Hosts)

	// Edits and pushes of host1's file at the same time, from two hosts.
	at1 := s.host1.ClusterName()
	var wg sync.WaitGroup
	for i, edits := range [][]string{{"--addvm=x", "--sync --activate"}, {"--addfailoverdomain=d1", "--addfailoverdomain=d2"}, {"--sync --activate"}, {"--addfailoverdomain=d3", "--addfailoverdomain=d4"}} {
		from := s.Hosts[i%2]
		wg.Go(func() {
			for _, edit := range edits {
				argv := append([]string{"ccs", "-i", "-h", at1}, strings.Fields(edit)...)
				if out, err := from.Run(t.Context(), argv...); err != nil || out.Exit != 0 {
					t.Errorf("%s: %q = %+v, %v", from.Name, argv, out, err)
				}
			}
		})
	}
	wg.Wait()
	text, err := s.host1.ReadFile(confFile)
	for _, name := range []string{"x", "d1", "d2", "d3", "d4"} {
		if err != nil || !strings.Contains(text, `name="`+name+`"`) {
			t.Errorf("%s is lost, %v:\n%s", name, err, text)
		}
	}
	run(t, s.host1, "ccs", "-i", "--sync", "--activate")
	s.sameFile(t, s.Hosts)

	// The way back from the highest version (docs/troubleshooting.md).
	run(t, s.host1, "ccs", "-i", "--setversion", "2147483645", "--sync", "--activate")
	if out := try(t, s.host1, "ccs", "-i", "--addservice", "more"); out.Exit != 1 || !strings.Contains(out.Stderr, "cannot be raised") {
		t.Errorf("an edit above the highest version = %+v", out)
	}
	for _, h := range s.Hosts {
		if err := h.PowerOff(); err != nil {
			t.Fatal(err)
		}
	}
	for _, h := range s.Hosts {
		if err := h.PowerOn(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	run(t, s.host1, "ccs", "-i", "--setversion", "1")
	run(t, s.host1, "ccs_sync")
	boot(s.Hosts...)
	awaitNodes(t, s.Hosts, all, votes)
	for _, h := range s.Hosts {
		if now := strings.TrimSpace(run(t, h, "ccs_tool", "query", "/cluster/@config_version")); now != "1" {
			t.Errorf("%s uses version %s; want 1", h.Name, now)
		}
	}
}
