package main

import (
	"bytes"
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/host/alert"
	"fangnetz/internal/model/alarm"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/prereq"
	"fangnetz/internal/testing/wiretest"
)

// statuses is a cmand with one change after the other.
type statuses struct {
	wire.Backend
	all []cluster.Status
}

func (s statuses) Watch(ctx context.Context, emit func(wire.Event) error) error {
	for _, st := range s.all {
		if err := emit(wire.Event{Status: st}); err != nil {
			return err
		}
	}
	<-ctx.Done()
	return ctx.Err()
}

func (s statuses) Status(context.Context) (cluster.Status, error) { return s.all[0], nil }

func story() []cluster.Status {
	all := make([]cluster.Status, 5)
	for i := range all {
		all[i] = cluster.Status{Quorate: true, Cluster: cluster.Info{ConfigVersion: 7},
			Members:  []cluster.Member{{Name: "node1", ID: 1, Online: true}, {Name: "node2", ID: 2, Online: i == 0}},
			Services: []cluster.Service{{Name: "vm:web", State: cluster.Started, Owner: 2}}}
	}
	all[1].Quorate = false
	all[2].Fencing = []cluster.Fencing{{Node: 2}}
	all[2].Services[0] = cluster.Service{Name: "vm:web", State: cluster.Recoverable, LastOwner: 2}
	all[3].Services[0] = cluster.Service{Name: "vm:web", State: cluster.Starting, Owner: 1}
	all[4].Services[0] = cluster.Service{Name: "vm:web", State: cluster.Started, Owner: 1}
	all[4].Cluster.ConfigVersion = 8
	return all
}

func write(t *testing.T, path, text string, mode os.FileMode) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), mode); err != nil {
		t.Fatal(err)
	}
}

// What happens reaches the scripts, in its order, with their variables; one that hangs
// is ended.
func TestScriptsAreRun(t *testing.T) {
	dir := t.TempDir()
	output := filepath.Join(dir, "said")
	wiretest.Serve(t, statuses{all: story()}, false)
	write(t, dir+"/cman/10-first", "#!/bin/sh\necho \"cman $CMAN_NOTIFICATION $CMAN_NOTIFICATION_QUORUM\" >>"+output+"\nexit 1\n", 0o755)
	write(t, dir+"/cman/20-hangs", "#!/bin/sh\n[ $CMAN_NOTIFICATION = CMAN_REASON_STATECHANGE ] || sleep 600\n", 0o755)
	write(t, dir+"/cman/30-last~", "#!/bin/sh\necho backup >>"+output+"\n", 0o755)
	write(t, dir+"/cman/40-off", "#!/bin/sh\necho off >>"+output+"\n", 0o644)
	write(t, dir+"/alert/fencing/note", "#!/bin/sh\necho \"fencing alone: $ALERT_STATE $ALERT_JSON\" >>"+output+"\n", 0o755)
	write(t, dir+"/alert/all", "#!/bin/sh\necho \"$ALERT: $ALERT_TEXT\" >>"+output+"\n", 0o755)
	var log bytes.Buffer
	d := &daemon{client: wire.New(""), results: alert.Results{StateDir: dir}, dirs: scriptDirs{dir + "/cman", dir + "/alert"}, log: slog.New(slog.NewTextHandler(&log, nil)),
		outboxFile: dir + "/outbox", limit: 3 * time.Second, pause: time.Millisecond}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan bool)
	go func() { d.follow(ctx); close(ended) }()
	const want = `cman CMAN_REASON_STATECHANGE 0
quorum: this partition has lost quorum
node: node2 is offline
cman CMAN_REASON_STATECHANGE 1
quorum: the cluster has quorum
fencing: node2 is waiting to be fenced
fencing alone: waiting {"alert":"fencing","node":"node2","quorum":"1","state":"waiting","text":"node2 is waiting to be fenced"}
service: vm:web is recoverable
fencing: node2 is no longer waiting to be fenced
fencing alone: over {"alert":"fencing","node":"node2","quorum":"1","state":"over","text":"node2 is no longer waiting to be fenced"}
cman CMAN_REASON_CONFIG_UPDATE 
configuration: configuration 8 is active
service: vm:web is started on node1
`
	var text []byte
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline) && len(text) < len(want); time.Sleep(20 * time.Millisecond) {
		text, _ = os.ReadFile(output) // there is none before the first script has run
	}
	cancel()
	<-ended
	if string(text) != want {
		t.Errorf("the scripts were told\n%s\nwant\n%s", text, want)
	}
	if !strings.Contains(log.String(), "20-hangs") {
		t.Errorf("the log says\n%s", log.String())
	}
}

func TestFencingThatFails(t *testing.T) {
	before := cluster.Status{Members: []cluster.Member{{Name: "node2", ID: 2}}, Fencing: []cluster.Fencing{{Node: 2}}}
	now := before
	now.Fencing = []cluster.Fencing{{Node: 2, Attempts: 1, LastError: "no route"}}
	if got := compare(before, now); len(got) != 1 || got[0].text != "fencing node2 failed (attempt 1): no route" || got[0].environment["STATE"] != "failed" {
		t.Errorf("%+v", got)
	}
	if got := compare(now, now); len(got) > 0 {
		t.Errorf("without a change: %+v", got)
	}
}

func found(t *testing.T, text, pattern string) []string {
	t.Helper()
	var all []string
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		all = append(all, m[1])
	}
	slices.Sort(all)
	return slices.Compact(all)
}

func TestOptionsAreTheSameEverywhere(t *testing.T) {
	want := found(t, usage, `(?m)^  -(\w)\b`)
	for path, pattern := range map[string]string{
		"../../man/cmannotifyd.8":                   `(?m)^\.It Fl (\w)$`,
		"../../contrib/completion/_cmannotifyd":     `'-(\w)\[`,
		"../../contrib/completion/cmannotifyd.bash": `[' ]-([dfhV])\b`,
	} {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if got := found(t, string(text), pattern); !slices.Equal(got, want) {
			t.Errorf("%s has %v; want %v", path, got, want)
		}
	}
	for _, c := range []struct {
		arg    string
		status int
	}{{"-h", 0}, {"--help", 0}, {"-V", 0}, {"-x", 1}, {"now", 1}} {
		var out, errs bytes.Buffer
		if got := run([]string{"cmannotifyd", c.arg}, &out, &errs); got != c.status || (errs.Len() > 0) != (c.status > 0) {
			t.Errorf("%s: exit status %d, %q, %q", c.arg, got, &out, &errs)
		}
	}
}

// TestWebhook runs the example with curl and a web server.
func TestWebhook(t *testing.T) {
	prereq.Programs(t, "curl")
	dir := t.TempDir()
	posted := make(chan map[string]string, 2)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		lines, _ := filepath.Glob("/proc/[0-9]*/cmdline")
		for _, file := range lines {
			if line, _ := os.ReadFile(file); bytes.Contains(line, []byte(r.Host)) || bytes.Contains(line, []byte(`"text":"fencing node2`)) {
				t.Errorf("every user can see %q", line)
			}
		}
		var got map[string]string
		if err := json.NewDecoder(r.Body).Decode(&got); err != nil || r.Header.Get("Content-Type") != "application/json" {
			t.Errorf("posted as %q: %v", r.Header.Get("Content-Type"), err)
		}
		posted <- got
	}))
	defer server.Close()
	t.Setenv("ALERT_URL", server.URL)
	var log bytes.Buffer
	d := &daemon{dirs: scriptDirs{dir + "/none", "../../contrib/alert"}, results: alert.Results{StateDir: dir}, log: slog.New(slog.NewTextHandler(&log, nil)), limit: time.Minute}
	before := cluster.Status{Local: 1, Members: []cluster.Member{{ID: 1, Manager: true}, {Name: "node2", ID: 2}}, Fencing: []cluster.Fencing{{Node: 2}}}
	now := before
	now.Fencing = []cluster.Fencing{{Node: 2, Attempts: 1, LastError: `no "route"`}}
	now.Services = []cluster.Service{{Name: "vm:web", State: cluster.Started, Owner: 2}}
	o := newObserver(func(alarm.Facts, time.Time) {})
	o.statusChanged(before, false, time.Now())
	for _, ev := range o.statusChanged(now, false, time.Now()) {
		d.notify(t.Context(), ev)
	}
	if len(posted) != 2 {
		t.Fatalf("%d messages posted; want 2\n%s", len(posted), &log)
	}
	if got := <-posted; got["text"] != `fencing node2 failed (attempt 1): no "route"` || got["state"] != "failed" {
		t.Errorf("posted %v", got)
	}
	if got := <-posted; got["service"] != "vm:web" || got["node"] != "node2" {
		t.Errorf("posted %v", got)
	}
}
