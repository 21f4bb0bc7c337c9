package corosync

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// faulty gives the clients of a host libraries whose calls can be made to fail
// (testdata/fault.c), and returns what says which: a line of that file.
func (h *host) faulty(lib string) func(format string, args ...any) {
	file := filepath.Join(h.t.TempDir(), "fault")
	h.env = append(h.env, "LD_PRELOAD="+lib, "MEMBER_FAULT="+file)
	return func(format string, args ...any) {
		if err := os.WriteFile(file+".new", fmt.Appendf(nil, format, args...), 0o644); err != nil {
			h.t.Fatal(err)
		}
		if err := os.Rename(file+".new", file); err != nil {
			h.t.Fatal(err)
		}
	}
}

func faultLibrary(t *testing.T) string {
	lib := filepath.Join(t.TempDir(), "fault.so")
	if out, err := exec.Command("cc", "-shared", "-fPIC", "-o", lib, "testdata/fault.c").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return lib
}

// Errors of corosync's libraries.
const (
	hangs    = 0
	broken   = 2
	tryAgain = 6
)

// end waits for the end of an order.
func (c *client) end() report {
	c.t.Helper()
	for {
		if r := c.next(); r.Done {
			return r
		}
	}
}

// takesOver waits for a Start that adopts a running corosync, which must not run into a timeout.
func (c *client) takesOver() {
	c.t.Helper()
	notes := strings.Join(c.done("Start"), "; ")
	if strings.Contains(notes, "in time") || strings.Contains(notes, "deadline exceeded") {
		c.t.Errorf("the takeover timed out: %s", notes)
	}
}

// Every call that a start makes fails, hangs, and comes back.
func TestStartFaults(t *testing.T) {
	prereq.Long(t)
	lib := faultLibrary(t)
	const bound = 700 * time.Millisecond
	calls := []string{"cpg_model_initialize", "quorum_model_initialize", "cpg_local_get", "cpg_fd_get", "quorum_fd_get",
		"cmap_initialize", "cmap_get_string", "quorum_trackstart", "cpg_join"}
	for _, call := range calls {
		t.Run(call, func(t *testing.T) {
			t.Parallel()
			net := newNetwork(t, 1)
			h, s := net.hosts[0], settings(2)
			before := h.start(s) // its corosync is taken over
			before.view(1)
			before.kill()
			fault := h.faulty(lib)
			for _, code := range []int{broken, tryAgain, hangs} {
				fault("%s %d 0", call, code)
				c := h.tryStart(s, bound)
				r := c.end()
				if !strings.HasPrefix(r.Err, "cannot ") && !strings.HasPrefix(r.Err, "corosync is not responding") {
					t.Errorf("code %d: Start = %q; want an error in words", code, r.Err)
				}
				if code != hangs && (r.Goroutines > 0 || r.Files > 0) {
					t.Errorf("code %d: %d goroutines and %d files are left", code, r.Goroutines, r.Files)
				}
				c.kill()
			}
			fault("%s %d 2", call, tryAgain)
			c := h.tryStart(s, 20*time.Second)
			r := c.end()
			if r.Err != "" {
				t.Errorf("after two failures: Start = %q", r.Err)
			}
		})
	}
}

// A corosync that has just been started, and is busy with its ring, is asked again who
// is there.
func TestStartBusy(t *testing.T) {
	net := newNetwork(t, 1)
	h := net.hosts[0]
	h.faulty(faultLibrary(t))("cmap_initialize_map %d 3", tryAgain)
	h.start(settings(1)).view(1)
}

// Calls of a channel that is up fail, hang, and come back.
func TestChannelFaults(t *testing.T) {
	prereq.Long(t)
	lib := faultLibrary(t)
	const bound = 500 * time.Millisecond
	for fact, tc := range map[string]struct {
		fault string
		order order
		text  string // of the error
		lost  string // how the channel ends
		again bool   // the same works when the fault is over
	}{
		"a full queue":                {"cpg_mcast_joined 6 0", order{Send: "x"}, "cannot send to the cluster: context deadline exceeded: CS_ERR_TRY_AGAIN", "", true},
		"a refused message":           {"cpg_mcast_joined 2 0", order{Send: "x"}, "cannot send to the cluster: ", "", true},
		"a queue that is full twice":  {"cpg_mcast_joined 6 2", order{Send: "x"}, "", "", true},
		"nobody counts":               {"votequorum_initialize 2 0", order{Ask: &question{Call: "Votes"}}, "cannot read the votes from corosync", "", true},
		"somebody counts later":       {"votequorum_initialize 6 0", order{Ask: &question{Call: "Votes"}}, "corosync is not responding", "", true},
		"a count without an end":      {"votequorum_getinfo 0 0", order{Ask: &question{Call: "Votes"}}, "corosync is not responding", "", false},
		"votes that are not set":      {"votequorum_setexpected 2 0", order{Ask: &question{Call: "SetExpected", N: 2}}, "cannot set expected votes to 2", "", false},
		"nobody knows who is there":   {"cmap_initialize 2 0", order{Ask: &question{Call: "Reaches", Node: 2}}, "cannot read the state of node 2", "", true},
		"nobody knows who is heard":   {"cmap_initialize_map 6 0", order{Ask: &question{Call: "Reaches", Node: 2}}, "corosync is not responding", "", true},
		"the connection breaks":       {"cpg_dispatch 2 0", order{}, "", "corosync exited", false},
		"the other one does":          {"quorum_dispatch 2 0", order{}, "", "corosync exited", false},
		"nothing to read after all":   {"cpg_dispatch 6 1", order{Send: "x"}, "", "", true},
		"a departure that is refused": {"cpg_leave 2 0", order{Close: true}, "cannot leave the corosync process group", "", false},
		"a departure that hangs":      {"cpg_leave 0 0", order{Close: true}, "cannot leave the corosync process group: context deadline exceeded", "", false},
		"a farewell that hangs":       {"cpg_finalize 0 0", order{Close: true}, "", "", false},
	} {
		t.Run(fact, func(t *testing.T) {
			t.Parallel()
			net := newNetwork(t, 1)
			h, s := net.hosts[0], settings(2)
			fault := h.faulty(lib)
			fault("")
			c := h.start(s)
			c.view(1)
			fault("%s", tc.fault)
			if tc.lost != "" {
				c.order(order{Send: "x", Within: bound}) // which comes back, and wakes it
				for {
					r := c.next()
					if r.Ended {
						if !r.Lost || !strings.Contains(r.Err, tc.lost) {
							t.Errorf("the channel ended with %+v; want a loss: %s", r, tc.lost)
						}
						return
					}
				}
			}
			tc.order.Within = bound
			if tc.order.Ask != nil {
				tc.order.Ask.Within = bound
			}
			c.order(tc.order)
			r := c.end()
			if (tc.text == "") != (r.Err == "") || !strings.Contains(r.Err, tc.text) {
				t.Errorf("error %q; want %q", r.Err, tc.text)
			}
			if tc.again {
				fault("")
				tc.order.Within = 10 * time.Second
				if tc.order.Ask != nil {
					tc.order.Ask.Within = 10 * time.Second
				}
				c.order(tc.order)
				if r := c.end(); r.Err != "" {
					t.Errorf("when the fault was over: %q", r.Err)
				}
			}
			if !tc.order.Close {
				c.order(order{Close: true, Stop: true, Within: 10 * time.Second})
				if r := c.end(); r.Err != "" {
					t.Errorf("at the end: %q", r.Err)
				}
			}
		})
	}
}

// A corosync that cannot be started, ends, or comes to nothing.
func TestNoCorosync(t *testing.T) {
	prereq.Long(t)
	t.Parallel()
	net := newNetwork(t, 1)
	h, s := net.hosts[0], settings(2)
	dir := t.TempDir()
	script := func(name, text string) string {
		file := filepath.Join(dir, name)
		if err := os.WriteFile(file, []byte("#!/bin/sh\n"+text+"\n"), 0o755); err != nil {
			t.Fatal(err)
		}
		return file
	}
	for fact, tc := range map[string]struct {
		program, text string
	}{
		"there is none":               {filepath.Join(dir, "none"), "cannot start corosync: "},
		"it is no program":            {"/etc/passwd", "cannot start corosync: "},
		"it ends at once":             {script("ends", "echo cannot read this; exit 3"), "corosync did not start: exit status 3: cannot read this"},
		"it ends as if all were well": {script("well", "exit 0"), "corosync did not start: exit status 0: no log output"},
		"it is killed":                {script("killed", "kill -9 $$"), "corosync did not start: signal: killed: no log output"},
		"it hangs":                    {script("hangs", "exec sleep 1000"), "corosync is not responding: context deadline exceeded"},
		"it does not even end":        {script("deaf", "trap '' TERM; while :; do sleep 1; done"), "corosync is not responding: context deadline exceeded"},
	} {
		h.adjust = func(o *Options) { o.Corosync = tc.program }
		c := h.tryStart(s, time.Second)
		r := c.end()
		if !strings.Contains(r.Err, tc.text) || r.Goroutines > 0 || r.Files > 0 {
			t.Errorf("%s: %+v; want %q, and nothing left", fact, r, tc.text)
		}
		c.kill()
	}
	h.adjust = nil
	h.start(s).view(1) // none of them is in the way
}

// Folders that take nothing.
func TestFilesThatCannotBeWritten(t *testing.T) {
	prereq.Long(t)
	t.Parallel()
	net := newNetwork(t, 1)
	h, s := net.hosts[0], settings(2)
	readOnly := func(dir string) {
		h.run("sh", "-c", "mkdir -p "+dir+" && mount --bind "+dir+" "+dir+" && mount -o remount,bind,ro "+dir)
	}
	fails := func(fact, text string) {
		t.Helper()
		c := h.tryStart(s, 10*time.Second)
		if r := c.end(); !strings.HasPrefix(r.Err, "cannot ") || !strings.Contains(r.Err, text) || r.Goroutines > 0 || r.Files > 0 {
			t.Errorf("%s: %+v; want an error with %q", fact, r, text)
		}
		c.kill()
	}
	readOnly("/run/cluster")
	fails("a run folder that is read-only", "read-only file system")
	h.run("umount", "/run/cluster")
	h.run("mount", "-t", "tmpfs", "-o", "size=4k,nr_inodes=2", "none", "/run/cluster")
	h.run("sh", "-c", "echo >/run/cluster/fill")
	fails("a run folder that is full", "no space left on device")
	h.run("umount", "/run/cluster")
	h.run("rm", "-rf", "/run/cluster")
	h.run("touch", "/run/cluster")
	fails("a file in its place", "not a directory")
	h.run("rm", "/run/cluster")
	h.adjust = func(o *Options) { o.LogFile = "/proc/none/corosync.log" }
	fails("a log that cannot be", "/proc/none")
	h.adjust = func(o *Options) { o.Ring.KeyFile = "/none" }
	fails("no key", "cannot read the cluster key")
	h.adjust = nil

	// It goes without the state folder, and says so; and a corosync that runs is
	// taken over with nothing that can be written.
	readOnly(h.state)
	c := h.tryStart(s, time.Minute)
	if notes := strings.Join(c.done("Start"), "; "); !strings.Contains(notes, "cannot save the node addresses") || !strings.Contains(notes, "read-only") {
		t.Errorf("a state folder that is read-only: notes %q", notes)
	}
	c.view(1)
	c.kill()
	readOnly("/run/cluster")
	c = h.tryStart(s, time.Minute)
	c.takesOver()
	c.view(1)
	if n := h.reloads(); n != 0 {
		t.Errorf("%d reloads", n)
	}
	c.kill()
	s.Token = 2 * time.Second
	c = h.tryStart(s, time.Minute)
	if notes := strings.Join(c.done("Start"), "; "); !strings.Contains(notes, "read-only") {
		t.Errorf("what cannot be written: notes %q", notes)
	}
	c.view(1)
	h.run("umount", "/run/cluster")
	if !waitFor(func() bool { return h.reloads() == 1 }) {
		t.Error("corosync was not told when it could be written")
	}
	if got := h.run("corosync-cmapctl", "-g", "runtime.config.totem.token"); !strings.Contains(got, "= 2000") {
		t.Errorf("when it could be written: %s", got)
	}
}

// A reload that fails or hangs is bounded, and tried again.
func TestReloadFaults(t *testing.T) {
	prereq.Long(t)
	t.Parallel()
	net := newNetwork(t, 1)
	h, s := net.hosts[0], settings(2)
	dir := t.TempDir()
	tool := filepath.Join(dir, "corosync-cfgtool")
	h.env = append(h.env, "PATH="+dir+":"+os.Getenv("PATH"))
	c := h.start(s)
	c.view(1)
	s.Local = 1
	for i, tc := range []struct{ script, text string }{
		{"echo not now; exit 7", "cannot reload corosync: exit status 7: not now"},
		{"kill -9 $$", "cannot reload corosync: signal: killed"},
		{"exec sleep 1234", "cannot reload corosync: corosync did not respond in time"}, // the last: it is tried again at once, and then delays the next caller
	} {
		if err := os.WriteFile(tool, []byte("#!/bin/sh\n"+tc.script+"\n"), 0o755); err != nil {
			t.Fatal(err)
		}
		next := s
		next.Token = time.Duration(i+2) * time.Second
		c.order(order{Reload: &next, Within: 2 * time.Second})
		if r := c.end(); !strings.Contains(r.Err, tc.text) {
			t.Errorf("Reload = %q; want %q", r.Err, tc.text)
		}
	}
	if err := os.Remove(tool); err != nil {
		t.Fatal(err)
	}
	h.run("sh", "-c", "pkill -f 'sleep 123[4]'; true") // a second try of it may hang already
	if !waitFor(func() bool { return h.reloads() > 0 }) {
		t.Error("it was not tried again")
	}
	if !waitFor(func() bool {
		return strings.Contains(h.run("corosync-cmapctl", "-g", "runtime.config.totem.token"), "= 4000")
	}) {
		t.Error("the latest settings did not come into force")
	}
}

// waitFor waits up to half a minute for what is to come.
func waitFor(holds func() bool) bool {
	for range 300 {
		if holds() {
			return true
		}
		time.Sleep(100 * time.Millisecond)
	}
	return false
}
