package lab

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// TestNames has a resolver that does not answer, hosts whose names no node has
// and whose addresses have none, and then one host that does not know the other
// one's name any more.
func TestNames(t *testing.T) {
	prereq.Long(t)
	const silent = "192.168.10.250" // of the public link
	s := &story{Lab: start(t, 2, programs(t)...), watches: map[string]*Watch{}}
	s.host1, s.host2 = s.Host("host1"), s.Host("host2")
	began := time.Now()
	for _, h := range s.Hosts {
		for name, text := range map[string]string{
			"/etc/resolv.conf":   "nameserver " + silent + "\n",
			"/etc/nsswitch.conf": "passwd: files\ngroup: files\nshadow: files\nhosts: files dns\n",
			confFile:             Article{Version: 1, Services: true}.Text(s.Hosts),
		} {
			if err := h.WriteFile(name, text, 0o644); err != nil {
				t.Fatal(err)
			}
		}
		for _, net := range []int{122, 72, 17} { // bridges for machines and containers
			run(t, h, "ip", "addr", "add", fmt.Sprintf("192.168.%d.1/24", net), "dev", "lo")
		}
		run(t, h, "ip", "neigh", "add", silent, "lladdr", "52:54:00:ff:ff:ff", "dev", "eth0") // no ARP answer, and no error either
		if err := h.Start(t.Context(), "cmand"); err != nil {
			t.Fatal(err)
		}
	}
	s.awaitMembers(t, time.Minute, s.Hosts...)
	t.Logf("members %.1fs after the start", time.Since(began).Seconds())

	rings := func(h *Host) (formed, reloads int) {
		log, err := h.ReadFile("/var/log/cluster/corosync.log")
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(log, "not scheduled for") {
			t.Errorf("corosync of %s stood still:\n%s", h.Name, log)
		}
		return strings.Count(log, "A new membership"), strings.Count(log, "Config reload requested")
	}
	formed, reloads := rings(s.host1)

	comment := strings.Replace(Article{Version: 2, Services: true}.Text(s.Hosts), "<clusternodes>", "<!-- of a change -->\n    <clusternodes>", 1)
	if err := s.host1.WriteFile("/root/next.conf", comment, 0o640); err != nil {
		t.Fatal(err)
	}
	run(t, s.host1, "ccs_tool", "update", "/root/next.conf")
	time.Sleep(3 * time.Second) // each node has its hands free again, or stands still
	if f, r := rings(s.host1); f != formed || r != reloads {
		t.Errorf("a comment: %d rings formed and %d reloads; want %d and %d as before", f, r, formed, reloads)
	}
	s.awaitMembers(t, time.Minute, s.Hosts...)

	names, err := s.host1.ReadFile("/etc/hosts")
	if err != nil {
		t.Fatal(err)
	}
	var others []string
	for line := range strings.Lines(names) {
		if !strings.Contains(line, s.host2.ClusterName()) {
			others = append(others, line)
		}
	}
	if err := s.host1.WriteFile("/etc/hosts", strings.Join(others, ""), 0o644); err != nil {
		t.Fatal(err)
	}
	run(t, s.host1, "pkill", "-9", "-x", "cmand")
	back := time.Now()
	if err := s.host1.Start(t.Context(), "cmand"); err != nil {
		t.Fatal(err)
	}
	s.awaitMembers(t, time.Minute, s.Hosts...)
	t.Logf("back %.1fs after the start of cmand", time.Since(back).Seconds())
	if log := run(t, s.host1, "cat", "/var/log/cmand.log"); !strings.Contains(log, s.host2.ClusterName()) || !strings.Contains(log, "its last known address") {
		t.Errorf("host1 does not say that it misses a name:\n%s", log)
	}
	if f, r := rings(s.host1); f != formed || r != reloads {
		t.Errorf("a restart: %d rings formed and %d reloads; want %d and %d as before", f, r, formed, reloads)
	}

	// A node whose name resolves nowhere is not taken in.
	three := strings.NewReplacer(`config_version="2"`, `config_version="3"`, `expected_votes="1" two_node="1"`, ``,
		"</clusternodes>", `<clusternode name="host3-cluster.example.com" nodeid="3"/></clusternodes>`).Replace(comment)
	if err := s.host1.WriteFile("/root/next.conf", three, 0o640); err != nil {
		t.Fatal(err)
	}
	out := try(t, s.host1, "ccs_tool", "update", "/root/next.conf")
	if out.Exit != 1 || !strings.Contains(out.Stderr, "resolve") || !strings.Contains(out.Stderr, `"host3-cluster.example.com"`) {
		t.Errorf("update = %+v; want a refusal that names host3", out)
	}

	// Nor is what no node could start from, or only after a stop of all.
	host2 := fmt.Sprintf(`<clusternode name="%s" nodeid="2" votes="1">`, s.host2.ClusterName())
	for _, c := range []struct{ from, to, want string }{
		{host2, host2 + `<altname name="` + s.host2.FQDN() + `"/>`, "no node can start; all nodes need the same number"},
		{"<totem ", `<totem secauth="no" `, "takes effect only when all nodes have been stopped"},
	} {
		text := strings.NewReplacer(`config_version="2"`, `config_version="3"`, c.from, c.to).Replace(comment)
		if err := s.host1.WriteFile("/root/next.conf", text, 0o640); err != nil {
			t.Fatal(err)
		}
		if out := try(t, s.host1, "ccs_tool", "check", "/root/next.conf"); out.Exit != 1 || !strings.Contains(out.Stdout, c.want) {
			t.Errorf("check = %+v; want %q", out, c.want)
		}
		if out := try(t, s.host1, "ccs_tool", "update", "/root/next.conf"); out.Exit != 1 || !strings.Contains(out.Stderr, c.want) {
			t.Errorf("update = %+v; want %q", out, c.want)
		}
	}
	s.notFenced(t, began)
	s.sameFile(t, s.Hosts[1:])

	// A start without a name that never resolved: the node waits, and harms no
	// other.
	for _, h := range s.Hosts {
		run(t, h, "pkill", "-TERM", "-x", "cmand")
	}
	for _, h := range s.Hosts {
		eventually(t, 30*time.Second, "cmand and corosync have ended on "+h.Name, func() string {
			return try(t, h, "pgrep", "-l", "-x", "cmand|corosync").Stdout
		})
	}
	if err := s.host1.WriteFile("/etc/nsswitch.conf", "hosts: files\n", 0o644); err != nil { // there is no resolver at all
		t.Fatal(err)
	}
	run(t, s.host1, "rm", "/var/lib/cmand/addresses", "/run/cluster/addresses", "/var/log/cmand.log")
	if err := s.host1.Start(t.Context(), "cmand"); err != nil {
		t.Fatal(err)
	}
	eventually(t, time.Minute, "host1 waits for a name", func() string {
		log, st := try(t, s.host1, "cat", "/var/log/cmand.log").Stdout, clustat(t, s.host1)
		if st == nil || st.Quorum.Quorate != 0 || !strings.Contains(log, s.host2.ClusterName()+" is omitted from the corosync configuration") {
			return fmt.Sprintf("clustat %+v, log:\n%s", st, log)
		}
		return ""
	})
	if err := s.host1.WriteFile("/etc/hosts", names, 0o644); err != nil {
		t.Fatal(err)
	}
	eventually(t, 25*time.Second, "host1 has found it", func() string {
		if log := try(t, s.host1, "cat", "/var/log/cmand.log").Stdout; !strings.Contains(log, "all node names resolve") {
			return log
		}
		return ""
	})
	if err := s.host2.Start(t.Context(), "cmand"); err != nil {
		t.Fatal(err)
	}
	s.awaitMembers(t, time.Minute, s.Hosts...)
	s.notFenced(t, began)
}
