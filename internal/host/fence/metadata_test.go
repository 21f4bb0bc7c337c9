package fence_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"

	"fangnetz/internal/host/fence"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// strips is a folder with the agent fence_strip and two strips, on whose plug 1
// a host hangs.
func strips(t *testing.T) (*fence.Fencer, string, *conf.Config) {
	t.Helper()
	dir := t.TempDir()
	text, err := os.ReadFile("testdata/bin/fence_strip")
	if err != nil {
		t.Fatal(err)
	}
	files := map[string]string{"fence_strip": string(text), "pdu1-1": "on\n", "pdu2-1": "on\n"}
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	cfg := config()
	for _, pdu := range []string{"pdu1", "pdu2"} {
		cfg.FenceDevices = append(cfg.FenceDevices, conf.FenceDevice{Name: pdu, Agent: "fence_strip",
			Attrs: attrs("agent=fence_strip", "ipaddr="+filepath.Join(dir, pdu))})
	}
	return &fence.Fencer{Path: dir + ":/usr/bin:/bin"}, dir, cfg
}

// Two supplies, off, off, on, on in the words of RHEL 5: the host is dark once.
func TestOptionIsTheOldAction(t *testing.T) {
	for _, c := range []struct {
		fact, key string
		order     string
		dark      bool
	}{
		{"in today's word", "action", "off off on on", true},
		{"in RHEL 5's word", "option", "off off on on", true},
		{"one after the other", "option", "off on off on", false},
		{"each rebooted", "colour", "off off on on", false},
	} {
		t.Run(c.fact, func(t *testing.T) {
			f, dir, cfg := strips(t)
			var devices []conf.Device
			order := strings.Fields(c.order)
			pdus := []string{"pdu1", "pdu2", "pdu1", "pdu2"}
			if order[1] == "on" {
				pdus = []string{"pdu1", "pdu1", "pdu2", "pdu2"}
			}
			for i, word := range order {
				devices = append(devices, device(pdus[i], "port=1", c.key+"="+word))
			}
			cfg.Nodes[0].Fence = []conf.FenceMethod{method("dual", devices...)}
			attempts, err := f.Method(t.Context(), cfg, 1, 0, 0)
			if err != nil || len(attempts) != 4 {
				t.Fatalf("Method = %+v, %v", attempts, err)
			}
			if _, err := os.Stat(filepath.Join(dir, "DARK-1")); (err == nil) != c.dark {
				t.Errorf("dark = %v; want %v", err == nil, c.dark)
			}
			for _, pdu := range []string{"pdu1-1", "pdu2-1"} {
				if b, _ := os.ReadFile(filepath.Join(dir, pdu)); string(b) != "on\n" {
					t.Errorf("%s = %q; want on", pdu, b)
				}
			}
		})
	}
}

func TestOldNamesAreTranslated(t *testing.T) {
	for _, c := range []struct{ fact, device, want string }{
		{"today's", "plug=4", "plug=4\n"},
		{"deprecated", "port=4", "plug=4\n"},
		{"lost", "blade=4", "plug=4\n"},
		{"lost, with today's besides", "blade=4 port=5", "blade=4\nplug=5\n"},
		{"unknown", "colour=red port=1", "colour=red\nplug=1\n"},
		{"option beside an action", "port=1 option=on action=off", "plug=1\naction=off\n"},
		{"a node's name is kept", "port=1 nodename=x", "plug=1\nnodename=x\n"},
		{"what is off without a word", "port=1 help=0 help=No", "plug=1\n"},
		{"what is on without a word", "port=1 ssl=0", "plug=1\nssl=0\n"},
	} {
		t.Run(c.fact, func(t *testing.T) {
			f, dir, cfg := strips(t)
			agent := filepath.Join(dir, "fence_strip")
			text, _ := os.ReadFile(agent)
			text = []byte(strings.Replace(string(text), "action=reboot\n", "exec cat >"+dir+"/input\n", 1))
			if err := os.WriteFile(agent, text, 0o755); err != nil {
				t.Fatal(err)
			}
			cfg.Nodes[0].Fence = []conf.FenceMethod{method("1", device("pdu1", strings.Fields(c.device)...))}
			if _, err := f.Method(t.Context(), cfg, 1, 0, 0); err != nil {
				t.Fatal(err)
			}
			if !strings.Contains(c.want, "nodename") {
				c.want += "nodename=node1.example.com\n"
			}
			b, _ := os.ReadFile(dir + "/input")
			if got, want := string(b), c.want+"agent=fence_strip\nip="+dir+"/pdu1\n"; got != want {
				t.Errorf("agent read (-want +got):\n%s", cmp.Diff(want, got))
			}
		})
	}
}

// An agent is asked once, by all callers together, and again when it has changed.
func TestMetadataIsAskedForOnce(t *testing.T) {
	f, dir, _ := strips(t)
	var wg sync.WaitGroup
	for range 8 {
		wg.Go(func() {
			if m, err := f.Metadata(t.Context(), "fence_strip"); err != nil || m.Default != "reboot" || m.Fabric() || len(m.Parameters) != 10 || len(m.Actions) != 4 {
				t.Errorf("Metadata = %+v, %v", m, err)
			}
		})
	}
	wg.Wait()
	asked := func() int {
		b, _ := os.ReadFile(dir + "/asked")
		return strings.Count(string(b), "asked")
	}
	if asked() != 1 {
		t.Errorf("it was asked %d times", asked())
	}
	file, _ := os.OpenFile(dir+"/fence_strip", os.O_APPEND|os.O_WRONLY, 0)
	file.WriteString("# changed\n")
	file.Close()
	if _, err := f.Metadata(t.Context(), "fence_strip"); err != nil || asked() != 2 {
		t.Errorf("after a change: %v, asked %d times", err, asked())
	}
}

// An agent without metadata is fenced with all the same; a program that knows
// nothing of them is not even asked, for it might act.
func TestAgentWithoutMetadata(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"fence_simple": "#!/bin/sh\ncat >>" + dir + "/simple\n",
		"fence_broken": "#!/bin/sh\n[ $1 ] && echo '<metadata' || cat >>" + dir + "/broken\n",
		"fence_fails":  "#!/bin/sh\n# metadata\n[ $1 ] && exit 1\ncat >>" + dir + "/fails\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o755); err != nil {
			t.Fatal(err)
		}
		f := &fence.Fencer{Path: dir + ":/usr/bin:/bin"}
		if m, err := f.Metadata(t.Context(), name); err == nil || m != nil {
			t.Errorf("%s: Metadata = %+v, %v; want an error", name, m, err)
		}
		cfg := config(method("1", device("d", "port=1", "option=off")))
		cfg.FenceDevices = []conf.FenceDevice{{Name: "d", Agent: name, Attrs: attrs("agent=" + name)}}
		if _, err := f.Method(t.Context(), cfg, 1, 0, 0); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		b, _ := os.ReadFile(filepath.Join(dir, strings.TrimPrefix(name, "fence_")))
		if want := "port=1\naction=off\nnodename=node1.example.com\nagent=" + name + "\n"; string(b) != want {
			t.Errorf("%s read %q; want %q", name, b, want)
		}
	}
	if _, err := (&fence.Fencer{Path: dir}).Metadata(t.Context(), "fence_none"); !errors.Is(err, fence.ErrNotInstalled) {
		t.Errorf("Metadata of no agent = %v; want ErrNotInstalled", err)
	}
}

// An agent that fails when it is asked first, as in an upgrade, gets the names that
// it knows as soon as it answers.
func TestAgentMendedLater(t *testing.T) {
	f, dir, cfg := strips(t)
	agent := filepath.Join(dir, "fence_strip")
	text, _ := os.ReadFile(agent)
	text = []byte(strings.Replace(string(text), "\n", "\n[ -e "+dir+"/library ] || exit 1\n", 1))
	if err := os.WriteFile(agent, text, 0o755); err != nil {
		t.Fatal(err)
	}
	cfg.Nodes[0].Fence = []conf.FenceMethod{method("1", device("pdu1", "blade=1"))}
	if _, err := f.Method(t.Context(), cfg, 1, 0, 0); err == nil {
		t.Error("Method = nil without the agent's library")
	}
	os.WriteFile(filepath.Join(dir, "library"), nil, 0o644)
	if _, err := f.Method(t.Context(), cfg, 1, 0, 0); err != nil {
		t.Error(err)
	}
}

// A node's own devices are run at its start, in RHEL 5's words as well; a
// failure keeps none of them from being run.
func TestUnfenceInOldWords(t *testing.T) {
	f, dir, cfg := strips(t)
	for _, plug := range []string{"pdu1-1", "pdu2-1"} {
		os.WriteFile(filepath.Join(dir, plug), []byte("off\n"), 0o600)
	}
	cfg.Nodes[0].Unfence = []conf.Device{device("pdu1", "port=1", "option=on"), device("human"), device("pdu2", "port=1", "option=on")}
	attempts, err := f.Unfence(t.Context(), cfg, 1)
	if err == nil || len(attempts) != 3 || attempts[0].Error != "" || attempts[1].Error != "this built-in agent supports neither status nor unfencing" || attempts[2].Error != "" || attempts[0].Method != "" {
		t.Errorf("Unfence = %+v, %v", attempts, err)
	}
	for _, plug := range []string{"pdu1-1", "pdu2-1"} {
		if b, _ := os.ReadFile(filepath.Join(dir, plug)); string(b) != "on\n" {
			t.Errorf("%s = %q; want on", plug, b)
		}
	}
}

// action=status never switches, and only an agent's own words make it off.
func TestStatus(t *testing.T) {
	f, dir, cfg := strips(t)
	os.WriteFile(dir+"/pdu2-1", []byte("off\n"), 0o600)
	cfg.Nodes[0].Fence = []conf.FenceMethod{
		method("dual", device("pdu1", "port=1", "option=off"), device("pdu2", "port=1", "action=off"), device("pdu1")),
		method("odd", device("human"), device("itself"), device("x"), device("absent"))}
	for index, want := range []string{
		`method "dual", device "pdu1": on; method "dual", device "pdu2": off; method "dual", device "pdu1": exit status 1: Failed: You have to enter plug number or machine identification`,
		`method "odd", device "human": this built-in agent supports neither status nor unfencing; method "odd", device "itself": no status; method "odd", device "x": fencedevice "x" is not defined; ` +
			`method "odd", device "absent": not found in ` + dir + `:/usr/bin:/bin`,
	} {
		all, err := f.Status(t.Context(), cfg, 1, index)
		var got []string
		for _, s := range all {
			got = append(got, fmt.Sprintf("method %q, device %q: %s", s.Method, s.Device, stateOf(s)))
		}
		if strings.Join(got, "; ") != want || err != nil {
			t.Errorf("Status %d = %s, %v; want %s", index, strings.Join(got, "; "), err, want)
		}
	}
	if _, err := f.Status(t.Context(), cfg, 1, 2); !errors.Is(err, fence.ErrUndefined) {
		t.Errorf("Status of no method = %v; want ErrUndefined", err)
	}
	for _, c := range []struct{ print, status, power string }{
		{"Status: ON", "0", "on"}, {"Status: OFF", "2", "off"}, {"Status: OFF", "0", "off"}, {"", "0", "on"}, {"", "2", ""}, {"Status: OFF", "1", ""},
	} {
		all, err := fencer(t).Status(t.Context(), config(method("a", device("fake", "print="+c.print, "status="+c.status))), 1, 0)
		if err != nil || len(all) != 1 || (all[0].Error == "") != (c.power != "") || c.power != "" && stateOf(all[0]) != c.power {
			t.Errorf("%q with exit status %s = %+v, %v; want %q", c.print, c.status, all, err, c.power)
		}
	}
}

// stateOf is what a device said, in a word, or why it did not.
func stateOf(s cluster.DeviceState) string {
	switch {
	case s.Error != "":
		return s.Error
	case s.NoStatus:
		return "no status"
	case s.On:
		return "on"
	}
	return "off"
}

// A cmand without descriptors says that, and does not take the agent for one
// that knows no names: old words would lose their meaning for good.
func TestNoDescriptorsForAnAgent(t *testing.T) {
	f, dir, cfg := strips(t)
	cfg.Nodes[0].Fence = []conf.FenceMethod{method("1", device("pdu1", "port=1", "option=off"))}
	held := hog(t)
	for range 3 { // it fails at more than one step of a start
		tried, err := f.Method(t.Context(), cfg, 1, 0, 0)
		if err == nil || !strings.Contains(err.Error(), "too many open files") || !strings.Contains(tried[0].Error, "too many open files") {
			t.Errorf("Method = %+v, %v; want the reason", tried, err)
		}
		held()
	}
	for i := 0; i < 100; i++ {
		held()
	}
	if _, err := f.Method(t.Context(), cfg, 1, 0, 0); err != nil {
		t.Error(err)
	}
	if text, err := os.ReadFile(filepath.Join(dir, "pdu1-1")); err != nil || string(text) != "off\n" {
		t.Errorf("the plug is %q, %v; want off", text, err)
	}
}

// hog takes all descriptors; each call gives one back.
func hog(t *testing.T) (give func()) {
	t.Helper()
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		t.Fatal(err)
	}
	low := limit
	low.Cur = 64
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &low); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit) })
	var held []*os.File
	for {
		f, err := os.Open("/dev/null")
		if err != nil {
			break
		}
		held = append(held, f)
	}
	t.Cleanup(func() {
		for _, f := range held {
			f.Close()
		}
	})
	return func() {
		if len(held) > 0 {
			held[0].Close()
			held = held[1:]
		}
	}
}
