package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"

	"fangnetz/internal/admin/confcheck"
	"fangnetz/internal/host/fence"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/testing/wiretest"
)

// differences are the cases that are answered otherwise here, and why. What alter
// leaves is what is wanted.
var differences = []struct {
	names string // a pattern of whole names
	why   string
	alter func(g *golden)
}{
	{"lsfenceopts", "what is installed here is listed: here, nothing", func(g *golden) { g.stdout = "" }},
	{"lsserviceopts", "the descriptions are ours, and the types of other RHEL releases are listed too", func(g *golden) {
		names := []string{"bind-mount", "drbd", "smb", "tomcat-5"}
		for line := range strings.Lines(g.stdout) {
			if name, _, ok := strings.Cut(line, " - "); ok && name != "service" && name != "vm" {
				names = append(names, name)
			}
		}
		slices.Sort(names)
		g.stdout = "service - " + describeGroup("service").about + "\n"
		for _, name := range names {
			g.stdout += name + " - " + builtIn().Find(name).About + "\n"
		}
		g.stdout += "vm - " + describeGroup("vm").about + "\n"
	}},
	{"h_.*activate", "what ccs_tool check warns of is said on stderr", func(g *golden) {
		g.stderr = "warning: no node has a fence method: when one fails, its services stay down\n"
	}},
	{"other_root_addnode", "another document is not replaced", func(g *golden) {
		g.stdout, g.exit = "This file is no cluster.conf, because its root element is not <cluster>. Nothing was changed.\n", 1
		g.files["cluster.conf"] = "0644\n" + g.in["cluster.conf"]
	}},
	{"h_stop_fails", "the reason is told, on stderr", func(g *golden) { g.stderr = "ccs: gfs2 is mounted\n" }},
	{"h_stopall_one_fails", "the reason is told, on stderr", func(g *golden) { g.stderr = "ccs: no\n" }},
	{"h_password_.*", "there is no ricci: ssh's keys and the socket's group say who may do what", func(g *golden) {
		g.stdout, g.exit = "n1: nodeid=1\nn2: nodeid=2\nn3: nodeid=3\n", 0
	}},
}

type result struct {
	stdout, stderr string
	exit           int
}

// hostCase is what a host was like.
type hostCase struct {
	Reachable *bool
	Start     string `json:"start_node"` // the words with which it refuses
	Stop      string `json:"stop_node"`
}

// golden is one case.
type golden struct {
	args          []string
	in            map[string]string
	hosts         map[string]*hostCase
	before, after map[string]string // each host's cluster.conf
	result
	files map[string]string // afterwards, in the working directory and below ~, their modes before the text
}

func TestSameAsTheOriginal(t *testing.T) {
	cases := wiretest.Cases(t, "ccs")
	if len(cases) < 180 {
		t.Fatalf("%d cases; want all", len(cases))
	}
	used := map[string]bool{}
	for name, texts := range cases {
		g := read(t, texts)
		t.Run(name, func(t *testing.T) {
			for _, d := range differences {
				if regexp.MustCompile("^(" + d.names + ")$").MatchString(name) {
					before := g.result
					if d.alter(g); before == g.result {
						t.Errorf("the difference %q is none", d.why)
					}
					used[d.why] = true
				}
			}
			wiretest.Private(g.files, g.in)
			check(t, g)
		})
	}
	for _, d := range differences {
		if !used[d.why] {
			t.Errorf("the difference %q is seen in no case", d.why)
		}
	}
}

func read(t *testing.T, texts map[string]string) *golden {
	t.Helper()
	g := &golden{in: map[string]string{}, before: map[string]string{}, after: map[string]string{}, files: map[string]string{}}
	modes := map[string]string{}
	for name, text := range texts {
		dir, rest, _ := strings.Cut(name, "/")
		switch dir {
		case "args":
			for line := range strings.Lines(text) {
				g.args = append(g.args, strings.TrimSuffix(line, "\n"))
			}
		case "in":
			g.in[rest] = text
		case "out":
			g.files[rest] = text
		case "home":
			g.files["~/"+rest] = text
		case "modes":
			for line := range strings.Lines(text) {
				mode, name, _ := strings.Cut(strings.TrimSpace(line), " ")
				modes[name] = mode
			}
		case "cluster.json":
			if err := json.Unmarshal([]byte(text), &struct{ Hosts any }{&g.hosts}); err != nil {
				t.Fatal(err)
			}
		case "hosts.before":
			g.before[strings.TrimSuffix(rest, ".conf")] = text
		case "hosts.after":
			g.after[strings.TrimSuffix(rest, ".conf")] = text
		case "stdout":
			g.stdout = text
		case "stderr":
			g.stderr = text
		case "exit":
			var err error
			if g.exit, err = strconv.Atoi(strings.TrimSpace(text)); err != nil {
				t.Fatal(err)
			}
		default:
			t.Fatalf("a case holds %s", name)
		}
	}
	for name, text := range g.files {
		if modes[name] == "" { // of the cases with hosts
			modes[name] = "0644"
		}
		g.files[name] = modes[name] + "\n" + text
	}
	return g
}

func check(t *testing.T, g *golden) {
	t.Chdir(t.TempDir())
	for name, text := range g.in {
		if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	w := &world{g: g, confs: maps.Clone(g.before)}
	var stdout, stderr bytes.Buffer
	home := t.TempDir()
	c := &command{stdout: &stdout, stderr: &stderr, home: home, host: w.host, fence: &fence.Fencer{Path: home}, agents: home}
	exit := c.run(context.Background(), g.args)
	got := result{stdout.String(), stderr.String(), exit}
	if diff := cmp.Diff(g.result, got, cmp.AllowUnexported(result{})); diff != "" {
		t.Errorf("ccs %q differs (-original +ours):\n%s", g.args, diff)
	}
	files := readTree(t, ".", "")
	maps.Copy(files, readTree(t, home, "~/"))
	if diff := cmp.Diff(g.files, files); diff != "" {
		t.Errorf("files after ccs %q differ (-original +ours):\n%s", g.args, diff)
	}
	if diff := cmp.Diff(g.after, w.confs); diff != "" {
		t.Errorf("hosts after ccs %q differ (-original +ours):\n%s", g.args, diff)
	}
}

var stamp = regexp.MustCompile(`\d{8}-\d{6}-\d{6}$`)

// readTree is what lies below dir: each file's mode, a line break and its text.
func readTree(t *testing.T, dir, prefix string) map[string]string {
	t.Helper()
	files := map[string]string{}
	err := fs.WalkDir(os.DirFS(dir), ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		text, err := os.ReadFile(filepath.Join(dir, path))
		if err != nil {
			return err
		}
		fi, err := d.Info()
		if err == nil {
			files[prefix+stamp.ReplaceAllString(path, "@TIME@")] = fmt.Sprintf("%04o\n%s", fi.Mode().Perm(), text)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// world is the hosts of a case.
type world struct {
	g       *golden
	mu      sync.Mutex
	confs   map[string]string
	down    []string // where no cmand runs
	refuses error    // what cmand answers to an update
	active  string
	now     cluster.Status
}

// fakeHost is one of them.
type fakeHost struct {
	*world
	name string
}

func (w *world) host(_ context.Context, name string) (host, error) {
	known := w.g.hosts[name]
	switch {
	case known == nil:
		return nil, refuse("Unable to resolve %s, does that host exist?", name)
	case known.Reachable != nil && !*known.Reachable:
		return nil, &unreachable{errors.New("no answer")}
	}
	return &fakeHost{w, name}, nil
}

func (h *fakeHost) lock(context.Context) (func(), error) { return func() {}, nil }

func (h *fakeHost) read(context.Context) (string, error) {
	text, ok := h.confs[h.name]
	if !ok {
		return "", fs.ErrNotExist
	}
	return text, nil
}

func (h *fakeHost) stage(_ context.Context, text, _ string, _ bool) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.confs[h.name] = text
	return nil
}

func (h *fakeHost) install(ctx context.Context, text string) error {
	return h.stage(ctx, text, "", false)
}

func (h *fakeHost) validate(ctx context.Context, text string) conf.Faults {
	next, err := conf.Parse("cluster.conf", []byte(text))
	if err != nil {
		return nil
	}
	p := confcheck.Proposal{Next: next, Status: &h.now}
	if !slices.Contains(h.down, h.name) {
		p.Active, _ = conf.Parse("active", []byte(h.active))
		p.Forecast, _ = wiretest.Forecast(h.active, h.now.Services, next.Bytes())
	}
	findings, effects := confcheck.Remote.Check(ctx, p)
	return append(findings, effects...)
}

func (h *fakeHost) push(_ context.Context, text, _ string) ([]string, error) {
	if slices.Contains(h.down, h.name) {
		return nil, errDown
	}
	if h.refuses != nil {
		return nil, h.refuses
	}
	var members []string
	for name := range h.g.hosts {
		if !slices.Contains(h.down, name) {
			h.confs[name] = text
			members = append(members, name)
		}
	}
	return members, nil
}

func (h *fakeHost) status(context.Context) (cluster.Status, cluster.VoteTable, error) {
	if h.active == "" {
		return cluster.Status{}, cluster.VoteTable{}, errDown
	}
	return h.now, cluster.VoteTable{}, nil
}

func refusedWith(text string) error {
	if text == "" {
		return nil
	}
	return errors.New(text)
}

func (h *fakeHost) leaveAll(context.Context) error { return errDown }

func (h *fakeHost) start(context.Context, bool) error { return refusedWith(h.g.hosts[h.name].Start) }
func (h *fakeHost) stop(context.Context, bool) error  { return refusedWith(h.g.hosts[h.name].Stop) }
