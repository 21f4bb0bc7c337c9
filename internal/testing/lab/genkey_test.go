package lab

import (
	"regexp"
	"strings"
	"testing"
	"time"
)

const authkey = "/etc/cluster/authkey"

// keys returns the corosync authentication key. It must be identical on the hosts and
// accessible only to root.
func (s *story) keys(t *testing.T, hosts ...*Host) string {
	t.Helper()
	first := ""
	for _, h := range hosts {
		if mode := strings.TrimSpace(run(t, h, "stat", "-c", "%a %U %s", authkey)); mode != "400 root 256" {
			t.Errorf("%s's key is %s; want 400 root 256", h.Name, mode)
		}
		key, err := h.ReadFile(authkey)
		if err != nil {
			t.Fatal(err)
		}
		lies, err := h.ReadFile("/run/cluster/authkey")
		if err != nil || lies != key {
			t.Errorf("%s's corosync has another key than the file, %v", h.Name, err)
		}
		if first == "" {
			first = key
		}
		if key != first {
			t.Errorf("%s has another key than %s", h.Name, hosts[0].Name)
		}
	}
	return first
}

// awaitRandomKey waits until cmand has replaced a derived key and left maintenance mode, and returns the new key.
func (s *story) awaitRandomKey(t *testing.T) string {
	t.Helper()
	eventually(t, 60*time.Second, "cmand replaces the derived key", func() string {
		for _, h := range s.Hosts {
			if try(t, h, "test", "-e", authkey).Exit != 0 || strings.Contains(run(t, h, "clustat"), "aintenance") {
				return "not on " + h.Name
			}
		}
		return ""
	})
	return s.keys(t, s.Hosts...)
}

var incarnation = regexp.MustCompile(`Cluster Generation: (\d+)`)

// TestGenkey sees cmand replace a derived key, changes the key under a running guest, and admits a host that missed the change
// once it has the file. It also activates a key that was only stored, as by release 0.3.
func TestGenkey(t *testing.T) {
	s := &story{Lab: start(t, 3, programs(t)...), watches: map[string]*Watch{}}
	s.host1, s.host2 = s.Host("host1"), s.Host("host2")
	s.DerivedKey = true
	host3, began := s.Host("host3"), time.Now()
	boot := func() {
		t.Helper()
		for _, h := range s.Hosts {
			if err := h.Start(t.Context(), "cmand"); err != nil {
				t.Fatal(err)
			}
		}
	}
	for _, h := range s.Hosts {
		if err := h.WriteFile(confFile, Article{Version: 1, Services: true}.Text(s.Hosts), 0o640); err != nil {
			t.Fatal(err)
		}
	}
	boot()
	s.version = 1
	const all, votes = "host1 host2 host3", "votes 3 of 3, quorum 2, Quorate"
	awaitNodes(t, s.Hosts, all, votes)
	stop := func(hosts ...*Host) {
		t.Helper()
		for _, h := range hosts {
			run(t, h, "pkill", "-TERM", "-x", "cmand")
		}
		for _, h := range hosts {
			eventually(t, 60*time.Second, h.Name+" is stopped", func() string {
				if len(h.Processes(Named("cmand"))) > 0 || len(h.Processes(Named("corosync"))) > 0 {
					return "it runs"
				}
				return ""
			})
		}
	}
	log := func(h *Host) string {
		t.Helper()
		text, err := h.ReadFile("/var/log/cmand.log")
		if err != nil {
			t.Fatal(err)
		}
		return text
	}
	const nameIsKey = "derived from the cluster name"
	if n := strings.Count(log(s.host1), nameIsKey); n != 1 {
		t.Errorf("the log says %d times that the key is the name; want once", n)
	}
	check := func(message string) {
		t.Helper()
		if output := run(t, s.host1, "ccs_tool", "check", "-v"); strings.Contains(output, nameIsKey) != (message != "") || !strings.Contains(output, message) {
			t.Errorf("check says\n%s\nwant %q", output, message)
		}
	}
	check(nameIsKey + ": ")

	must(t, s.host1.Define(t.Context(), Guest{Name: "vm1", Unit: 1}))
	enable(t, s.host1, "vm1")
	eventually(t, 60*time.Second, "vm1 counts", counts(t, s.host1, "vm1"))
	watch := s.Watch("vm1")
	key := s.awaitRandomKey(t)
	change := func(hosts []*Host, args ...string) {
		t.Helper()
		ring := incarnation.FindString(run(t, s.host1, "cman_tool", "status"))
		started := time.Now()
		if output := run(t, s.host2, append([]string{"ccs_tool", "genkey"}, args...)...); !strings.Contains(output, "key is active on") {
			t.Fatalf("genkey says %q", output)
		}
		t.Logf("changed in %v; %s, then %s", time.Since(started), ring, incarnation.FindString(run(t, s.host1, "cman_tool", "status")))
		old := key
		if key = s.keys(t, hosts...); key == old {
			t.Error("the key is unchanged")
		}
	}
	for range 4 {
		change(s.Hosts)
	}
	check("")
	s.push(t, s.Hosts, "ccs_tool", "update", confFile)

	// A host that missed a change is not let in, and says why. This shows that corosync has switched.
	stop(host3)
	awaitNodes(t, s.Hosts[:2], "host1 host2 (host3)", "votes 2 of 3, quorum 2, Quorate")
	if out := try(t, s.host2, "ccs_tool", "genkey"); out.Exit == 0 || !strings.Contains(out.Stderr, host3.ClusterName()+" is not a member") {
		t.Errorf("genkey without host3: %+v", out)
	}
	change(s.Hosts[:2], "--force")
	if err := host3.Start(t.Context(), "cmand"); err != nil {
		t.Log(err) // it may say so at once
	}
	eventually(t, 60*time.Second, "cmand of host3 says what is wrong", func() string {
		if text := log(host3); !strings.Contains(text, "uses a different corosync authentication key: copy "+authkey+" from there") {
			return text
		}
		return ""
	})
	must(t, host3.Remove(authkey))
	eventually(t, 60*time.Second, "cmand of host3 names the command for a host without a key", func() string {
		host3.Ensure(t.Context(), "cmand") // it fails
		if text := log(host3); !strings.Contains(text, "this host has no key file; run ccs_sync on a member") {
			return text
		}
		return ""
	})
	if err := host3.WriteFile(authkey, key, 0o644); err != nil { // as by an scp that keeps no mode
		t.Fatal(err)
	}
	eventually(t, 60*time.Second, "host3 is back", func() string {
		if err := host3.Ensure(t.Context(), "cmand"); err != nil {
			return err.Error()
		}
		if st := clustat(t, host3); st == nil || st.Quorum.Quorate != 1 {
			return "no quorum"
		}
		return ""
	})
	awaitNodes(t, s.Hosts, all, votes)
	s.keys(t, s.Hosts...)
	seen, err := watch.Stop()
	must(t, err)
	checkOneRun(t, seen)
	run(t, s.host1, "clusvcadm", "-d", "vm:vm1")

	key = strings.Repeat("0123456789abcdef", 16)
	for _, h := range s.Hosts {
		must(t, h.WriteFile(authkey+"-new", key, 0o400))
	}
	stop(host3)
	must(t, host3.Start(t.Context(), "cmand"))
	awaitNodes(t, s.Hosts, all, votes)
	if !strings.Contains(log(host3), "using the old corosync key") {
		t.Errorf("host3's log does not say that it goes on with the old key:\n%s", log(host3))
	}

	// All are stopped.
	stop(s.Hosts...)
	boot()
	awaitNodes(t, s.Hosts, all, votes)
	s.push(t, s.Hosts, "ccs_tool", "update", confFile) // whether it is kept already or not
	eventually(t, 60*time.Second, "the key is kept", func() string {
		for _, h := range s.Hosts {
			if out := try(t, h, "test", "-e", authkey, "-a", "!", "-e", authkey+"-new"); out.Exit != 0 {
				return h.Name + " does not keep it"
			}
		}
		return ""
	})
	if s.keys(t, s.Hosts...) != key {
		t.Error("it is another key")
	}
	s.notFenced(t, began)
}
