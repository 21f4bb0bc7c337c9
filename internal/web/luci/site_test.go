package luci

import (
	"context"
	"errors"
	"fmt"
	"html"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"fangnetz/internal/api/server"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/wiretest"
	"fangnetz/internal/web/login"
)

// fake is a cmand that remembers what was done.
type fake struct {
	wire.Backend
	wire.Auditor
	mu     sync.Mutex
	status cluster.Status
	done   []string
	config string // in force, as version 8; empty: it is running
	asked  atomic.Int32
	hangs  chan struct{} // nil: it answers; else until it is closed it does not

	deviceRuns []wire.FenceRun // the result of a test of the fence devices; nil: one failure
}

func (f *fake) wait(ctx context.Context) {
	f.asked.Add(1)
	f.mu.Lock()
	hangs := f.hangs
	f.mu.Unlock()
	if hangs != nil {
		select {
		case <-hangs:
		case <-ctx.Done():
		}
	}
}

func (f *fake) Status(ctx context.Context) (cluster.Status, error) {
	f.wait(ctx)
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.status, ctx.Err()
}

func (f *fake) Watch(ctx context.Context, emit func(wire.Event) error) error {
	st, err := f.Status(ctx)
	if err != nil {
		return err
	}
	if err := emit(wire.Event{Status: st, Migrations: []cluster.Migration{{Service: name("vm:web"), From: 1, To: 2,
		Progress: cluster.Progress{Total: 1 << 30, Processed: 1 << 29, Remaining: 1 << 29, Rate: 1 << 27}}}}); err != nil {
		return err
	}
	<-ctx.Done()
	return ctx.Err()
}

func (f *fake) Membership(ctx context.Context) (cluster.VoteTable, error) {
	f.wait(ctx)
	return cluster.VoteTable{Local: 1, Expected: 3, Total: 2, Quorum: 2, Quorate: true, Nodes: []cluster.Voter{
		{Name: name("node1"), ID: 1, Online: true, Votes: 1, Joined: 1262304000, Addresses: []string{name("192.0.2.1")}},
		{Name: name("node2"), ID: 2, Votes: 1}, {Name: name("node3"), ID: 3, Online: true, Votes: 1, Links: []bool{true, false}}}}, nil
}

func (f *fake) History(ctx context.Context, service string) ([]cluster.Entry, error) {
	f.wait(ctx)
	return []cluster.Entry{
		{Began: 1262304000000, Ended: 1262304001000, Service: name("vm:web"), What: cluster.EntryKind(name("start")), By: name("root@node1"), To: 1, Reason: name("why")},
		{Began: 1262304000000, Ended: 1262304001000, What: "fence", To: 2, Reason: name("gone")}}, nil
}

func (f *fake) Candidates(ctx context.Context, _ string) (map[string][]cluster.Candidate, error) {
	f.wait(ctx)
	return map[string][]cluster.Candidate{name("vm:web"): {{Node: 1, Score: "best"}, {Node: 2, Score: "illegal", Reason: name("offline")}, {Node: 3, Score: "better", Reason: name("not first")}}}, ctx.Err()
}

func (f *fake) Protection(context.Context) (cluster.Protection, error) {
	return cluster.Protection{Services: 1, Risks: []cluster.Risk{{Node: name("node1"), Services: []string{name("vm:web")}, Cause: name("no room")}}}, nil
}

func (f *fake) Disks(context.Context, string) ([]cluster.VMDisk, error) {
	return []cluster.VMDisk{{Target: "vda", Source: name("/vm/web")}}, nil
}

func (f *fake) Outline(ctx context.Context) (string, error) {
	active, err := f.Config(ctx, 0)
	return string(active.Text), err
}

func (f *fake) Fence(_ context.Context, q wire.FenceRequest) (wire.FenceAnswer, error) {
	f.do("fence", q.Node)
	return wire.FenceAnswer{Node: q.Node, Result: wire.FenceFailed, Runs: []wire.FenceRun{{Name: name("bmc"), Result: "failed", Error: name("no route")}}}, nil
}

func (f *fake) AbortMigration(_ context.Context, service string) error {
	f.do("abort", service)
	return nil
}

func (f *fake) do(what string, parts ...any) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.done = append(f.done, strings.Join(strings.Fields(fmt.Sprintln(append([]any{what}, parts...)...)), " "))
}

// take returns what was done since it was called last.
func (f *fake) take() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	done := strings.Join(f.done, "; ")
	f.done = nil
	return done
}

func (f *fake) Act(_ context.Context, a wire.Action) (wire.Answer, error) {
	if a.DryRun {
		return wire.Answer{Problem: name("mind"), DryRun: &cluster.DryRun{Steps: []string{name("stop it")}, Problem: name("careful"), Target: 3,
			Candidates: []cluster.Candidate{{Node: 2, Score: "best", Reason: name("preferred")}}}}, nil
	}
	f.do(string(a.Verb), a.Service, a.Target)
	if strings.Contains(a.Service, "stubborn") {
		return wire.Answer{Destroyed: true, Problem: a.Service + " was destroyed by a forced power-off"}, nil
	}
	return wire.Answer{Owner: a.Target, Problem: name("done so")}, nil
}

func (f *fake) AckFence(_ context.Context, node string) error {
	f.do("ack", node)
	return nil
}

func (f *fake) LeaveCluster(_ context.Context, l wire.Leaving) error {
	f.do("leave", l)
	return &wire.Refusal{Code: wire.Busy, Message: "Device or resource busy"}
}

func (f *fake) CheckFenceDevices(_ context.Context, q wire.FenceDeviceCheck) (wire.FenceDeviceCheckAnswer, error) {
	f.do("rehearse")
	if f.deviceRuns != nil {
		return wire.FenceDeviceCheckAnswer{Runs: f.deviceRuns}, nil
	}
	return wire.FenceDeviceCheckAnswer{Runs: []wire.FenceRun{{Node: name("node1"), From: name("node2"), Name: name("bmc"), Result: "failed", Error: name("no route")}}}, nil
}

// name is a name that a careless page would take for HTML.
func name(s string) string { return s + `<b>"&'` }

func sample() cluster.Status {
	return cluster.Status{
		Cluster: cluster.Info{Name: name("alpha"), ConfigVersion: 7}, Local: 1, Quorate: true, ConfigReadable: true, Manager: cluster.Manager{Running: true},
		Members: []cluster.Member{
			{Name: name("node1"), ID: 1, Configured: true, Known: true, Online: true, Local: true, Manager: true,
				Capacity: &cluster.Capacity{Unmanaged: []cluster.Guest{{Name: name("guest"), Running: true}}}},
			{Name: name("node2"), ID: 2, Configured: true, Known: true, Problem: name("unfencing"), Drained: true},
			{Name: name("node3"), ID: 3, Configured: true, Known: true, Online: true, Manager: true, Problem: name("unfencing")},
			{Name: name("/dev/sdb"), Online: true, QuorumDevice: true}},
		Services: []cluster.Service{
			{Name: name("vm:web"), NotReady: []cluster.NotReady{{Node: 3, Reason: name("no bridge")}},
				State: cluster.Started, Owner: 1, LastTransition: 1262304000},
			{Name: name("vm:db"), State: cluster.Failed, LastOwner: 2, Flags: cluster.Frozen, DuplicateOn: cluster.NodeIDs{1, 3}},
			{Name: "service:a", State: cluster.Disabled}},
		Fencing: []cluster.Fencing{{Node: 2, By: 1, Since: 1262304000, Attempts: 2, LastError: name("refused"),
			Tried: []cluster.Attempt{{Method: name("1"), Device: name("bmc2"), Agent: name("fence_x"), By: 1, At: 1262304000000, Error: name("refused")}}}},
	}
}

// lab is a site before a cmand. The user look may look, operate operate, and
// configure all; the password is secret.
type lab struct {
	*fake
	*site
	url    string
	server *httptest.Server
}

// serveSite serves a site until the test ends.
func serveSite(t testing.TB, s *site) *lab {
	ctx, cancel := context.WithCancel(context.Background())
	s.tasks.Go(func() { s.feed.run(ctx) })
	server := httptest.NewTLSServer(s.handler())
	t.Cleanup(func() {
		cancel()
		server.Close()
	})
	return &lab{site: s, server: server, url: server.URL}
}

// setStatus has cmand and the site go by another status.
func (l *lab) setStatus(t *testing.T, st cluster.Status) {
	t.Helper()
	l.mu.Lock()
	l.status = st
	l.mu.Unlock()
	l.site.feed.check(t.Context())
}

type dialer string

func (s dialer) Dial(ctx context.Context) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "unix", string(s))
}
func (dialer) Close() error { return nil }

func start(t *testing.T) *lab {
	t.Helper()
	l := &lab{fake: &fake{status: sample()}}
	ctx, cancel := context.WithCancel(context.Background())
	var served sync.WaitGroup
	sockets := map[string]dialer{}
	for _, permission := range []wire.Permission{wire.Inspect, wire.Operate, wire.Configure} {
		listener, err := server.Listen(filepath.Join(t.TempDir(), "s"))
		if err != nil {
			t.Fatal(err)
		}
		sockets[permission.String()] = dialer(listener.Addr().String())
		served.Go(func() {
			if err := (&server.Server{Backend: l.fake, Permissions: func(uint32, []uint32) wire.Permission { return permission }}).Serve(ctx, listener); err != nil {
				t.Error(err)
			}
		})
	}
	l.site = newSite(ctx, newFeed(wire.New(string(sockets["look"]))), slog.New(slog.DiscardHandler),
		func(_ context.Context, user, password, _, _ string) (string, account, error) {
			s, ok := sockets[user]
			if user == "broken" {
				return "", nil, errors.New("no helper")
			}
			if !ok || password != "secret" {
				return "", nil, login.ErrRefused
			}
			return user, s, nil
		})
	t.Cleanup(func() {
		cancel()
		served.Wait()
	})
	up := serveSite(t, l.site)
	l.url, l.server = up.url, up.server
	waitFor(t, func() bool { // for the first event
		l.site.feed.mu.Lock()
		defer l.site.feed.mu.Unlock()
		return l.site.feed.latest.Migrations != nil
	})
	return l
}

// browser is one, with its cookies.
type browser struct {
	t testing.TB
	*http.Client
	url string
}

func (l *lab) browser(t testing.TB) *browser {
	jar, err := cookiejar.New(nil)
	if err != nil {
		t.Fatal(err)
	}
	return &browser{t, &http.Client{Transport: l.server.Client().Transport, Jar: jar, Timeout: 30 * time.Second}, l.url}
}

// as is a browser whose user is logged in.
func (l *lab) as(t testing.TB, user string) *browser {
	b := l.browser(t)
	if status, text := b.post("/login", "user", user, "password", "secret"); status != 200 || strings.Contains(text, "Password") {
		t.Fatalf("login of %s: %d\n%s", user, status, text)
	}
	return b
}

func (b *browser) read(answer *http.Response, err error) (int, string) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err != nil {
		b.t.Fatal(err)
	}
	return answer.StatusCode, string(text)
}

func (b *browser) get(path string) (int, string) {
	b.t.Helper()
	return b.read(b.Get(b.url + path))
}

func (b *browser) post(path string, pairs ...string) (int, string) {
	b.t.Helper()
	form := url.Values{}
	for i := 0; i < len(pairs); i += 2 {
		form.Add(pairs[i], pairs[i+1])
	}
	return b.read(b.PostForm(b.url+path, form))
}

// ended is the page of the user's tasks once none is under way: they may take longer
// than the page that began them waits.
func (b *browser) ended() (text string) {
	b.t.Helper()
	waitFor(b.t, func() bool {
		_, text = b.get("/tasks")
		return !strings.Contains(text, "in progress")
	})
	return text
}

// token is that of the browser's session.
func (b *browser) token() string {
	b.t.Helper()
	_, text := b.get("/")
	m := regexp.MustCompile(`name="token" value="([^"]+)"`).FindStringSubmatch(text)
	if m == nil {
		b.t.Fatalf("no token in\n%s", text)
	}
	return m[1]
}

// links are the paths that a page leads to by links and forms without a change.
func links(text string) []string {
	var all []string
	for _, m := range regexp.MustCompile(`href="(/[^"]*)"`).FindAllStringSubmatch(text, -1) {
		all = append(all, html.UnescapeString(m[1]))
	}
	return all
}

func (f *fake) ConfigHistory(context.Context) ([]wire.ConfigEntry, error) {
	return []wire.ConfigEntry{{Version: 5, Since: 1}, {Version: 7, Since: 1262304000}}, nil
}

func (f *fake) WhatIf(context.Context, []string) (cluster.Forecast, error) {
	return cluster.Forecast{Quorate: true, Fates: []cluster.Fate{{Service: name("vm:web"), State: cluster.Stopped, Problem: name("no disk")}}}, nil
}

func (f *fake) Forecast(ctx context.Context, text []byte) ([]cluster.Impact, error) {
	active, _ := f.Config(ctx, 0)
	st, _ := f.Status(ctx)
	return wiretest.Forecast(string(active.Text), st.Services, text)
}
