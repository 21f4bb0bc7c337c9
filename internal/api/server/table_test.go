package server

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
)

// slow is a backend that takes longer to answer than a body may to arrive.
type slow struct {
	wire.Backend
	takes time.Duration
}

func (s slow) Act(ctx context.Context, a wire.Action) (wire.Answer, error) {
	select {
	case <-ctx.Done():
		return wire.Answer{}, ctx.Err()
	case <-time.After(s.takes):
		return wire.Answer{Owner: 1}, nil
	}
}

func (s slow) Examine(ctx context.Context) (wire.ExamineAnswer, error) {
	_, err := s.Act(ctx, wire.Action{})
	return wire.ExamineAnswer{}, err
}

func TestBodyTimeoutEndsNoRequest(t *testing.T) {
	l, err := Listen(filepath.Join(t.TempDir(), "s"))
	if err != nil {
		t.Fatal(err)
	}
	limit := 50 * time.Millisecond
	s := &Server{Backend: slow{takes: 6 * limit}, Permissions: func(uint32, []uint32) wire.Permission { return wire.Configure }, bodyTimeout: limit}
	ctx, cancel := context.WithCancel(t.Context())
	served := make(chan error)
	go func() { served <- s.Serve(ctx, l) }()
	if a, err := wire.New(l.Addr().String()).Act(t.Context(), wire.Action{Verb: cluster.Stop}); err != nil || a.Owner != 1 {
		t.Errorf("Act = %+v, %v; want its answer", a, err)
	}
	if _, err := wire.New(l.Addr().String()).Examine(t.Context()); err != nil {
		t.Errorf("Examine, which has no body: %v", err)
	}
	cancel()
	if err := <-served; err != nil {
		t.Error(err)
	}
}

func TestEveryRequestIsDocumented(t *testing.T) {
	text, err := os.ReadFile("../../../docs/api.md")
	if err != nil {
		t.Fatal(err)
	}
	_, sections, _ := strings.Cut(string(text), "\n## ")
	byHead := map[string]string{}
	for section := range strings.SplitSeq(sections, "\n## ") {
		head, rest, _ := strings.Cut(section, "\n")
		byHead[head] = rest
	}
	for _, q := range routes() {
		head := fmt.Sprintf("%s %s", q.method, q.path)
		section, ok := byHead[head]
		if !ok {
			t.Errorf("docs/api.md has no section %q", head)
			continue
		}
		if !strings.Contains(section, "\n> "+head) || !strings.Contains(section, "\n< 200 ") {
			t.Errorf("docs/api.md shows no exchange for %s", head)
		}
		if who := map[wire.Permission]string{wire.Inspect: "Anyone", wire.Operate: "Operators", wire.Configure: "Administrators"}[q.permission]; !strings.Contains(section, who+" may") {
			t.Errorf("docs/api.md does not say that %s may %s", who, head)
		}
	}
}

// readable is a backend that answers what is read; what is sent to it in these
// tests it cannot read.
type readable struct{ wire.Backend }

func (readable) Status(context.Context) (cluster.Status, error) { return cluster.Status{}, nil }
func (readable) Membership(context.Context) (cluster.VoteTable, error) {
	return cluster.VoteTable{}, nil
}
func (readable) Counters(context.Context) (cluster.Counters, error) { return cluster.Counters{}, nil }
func (readable) Examine(context.Context) (wire.ExamineAnswer, error) {
	return wire.ExamineAnswer{}, nil
}
func (readable) History(context.Context, string) ([]cluster.Entry, error) { return nil, nil }
func (readable) Candidates(context.Context, string) (map[string][]cluster.Candidate, error) {
	return nil, nil
}
func (readable) Config(context.Context, int) (wire.ConfigText, error)      { return wire.ConfigText{}, nil }
func (readable) ConfigHistory(context.Context) ([]wire.ConfigEntry, error) { return nil, nil }
func (readable) Objections(context.Context, []byte) ([]string, error)      { return nil, nil }
func (readable) Watch(context.Context, func(wire.Event) error) error       { return nil }
func (readable) Update(context.Context, string, string, []byte) (wire.UpdateAnswer, error) {
	return wire.UpdateAnswer{}, nil
}

func TestEachRequestTakesItsRight(t *testing.T) {
	takes := map[string]wire.Permission{
		"GET /v1/status": wire.Inspect, "GET /v1/right": wire.Inspect, "GET /v1/events": wire.Inspect, "GET /v1/membership": wire.Inspect, "GET /v1/history": wire.Inspect, "GET /v1/counters": wire.Inspect, "GET /v1/candidates": wire.Inspect, "GET /v1/config/history": wire.Inspect,
		"GET /v1/hard-stops": wire.Inspect, "POST /v1/deliveries": wire.Configure,
		"GET /v1/protection": wire.Inspect, "GET /v1/whatif": wire.Operate, "GET /v1/disks": wire.Inspect, "GET /v1/config/outline": wire.Inspect,
		"GET /v1/details": wire.Inspect, "GET /v1/addresses": wire.Operate, "POST /v1/services/release": wire.Configure, "POST /v1/rgmanager": wire.Configure,
		"GET /v1/console": wire.Operate, "GET /v1/console/viewers": wire.Operate, "GET /v1/reboot/log": wire.Configure,
		"GET /v1/usage": wire.Inspect, "GET /v1/screenshot": wire.Operate, "POST /v1/services/preview": wire.Operate,
		"POST /v1/services/act": wire.Operate, "POST /v1/migrations/abort": wire.Operate, "POST /v1/fence/rehearse": wire.Operate,
		"GET /v1/config": wire.Configure, "PUT /v1/config": wire.Configure, "POST /v1/config": wire.Configure, "POST /v1/config/check": wire.Configure, "POST /v1/config/forecast": wire.Configure,
		"POST /v1/expected": wire.Configure, "POST /v1/votes": wire.Configure, "POST /v1/kill": wire.Configure, "POST /v1/leave": wire.Configure,
		"POST /v1/reboot": wire.Configure, "POST /v1/storage": wire.Configure, "POST /v1/fence/dlm": wire.Configure, "POST /v1/fence/drbd": wire.Configure,
		"POST /v1/config/try": wire.Configure, "POST /v1/fence/prove": wire.Configure,
		"POST /v1/services/hold": wire.Operate, "POST /v1/services/backup": wire.Configure, "POST /v1/disks/move": wire.Configure, "POST /v1/guard/start": wire.Configure,
		"POST /v1/records/sync": wire.Operate, "POST /v1/records/restore": wire.Configure,
		"POST /v1/fence": wire.Configure, "POST /v1/fence/ack": wire.Configure, "POST /v1/key": wire.Configure, "POST /v1/examine": wire.Configure,
	}
	for _, caller := range []wire.Permission{wire.Inspect, wire.Operate, wire.Configure} {
		l, err := Listen(filepath.Join(t.TempDir(), "s"))
		if err != nil {
			t.Fatal(err)
		}
		s := &Server{Backend: readable{}, Permissions: func(uint32, []uint32) wire.Permission { return caller }}
		ctx, cancel := context.WithCancel(t.Context())
		served := make(chan error)
		go func() { served <- s.Serve(ctx, l) }()
		client := http.Client{Transport: &http.Transport{DisableKeepAlives: true,
			DialContext: func(context.Context, string, string) (net.Conn, error) { return net.Dial("unix", l.Addr().String()) }}}
		for _, q := range routes() {
			name := q.method + " " + q.path
			permission, ok := takes[name]
			if !ok {
				t.Fatalf("nobody has said which right %s takes", name)
			}
			req, err := http.NewRequest(q.method, "http://cmand"+q.path, strings.NewReader("?"))
			if err != nil {
				t.Fatal(err)
			}
			answer, err := client.Do(req)
			if err != nil {
				t.Errorf("%s: %v", name, err)
				continue
			}
			var said wire.PermissionAnswer
			if q.path == wire.PermissionPath && (json.NewDecoder(answer.Body).Decode(&said) != nil || said.Permission != caller.String()) {
				t.Errorf("who has right %s is told %q", caller, said.Permission)
			}
			answer.Body.Close()
			if denied := answer.StatusCode == http.StatusForbidden; denied != (caller < permission) {
				t.Errorf("%s by who has right %d: %s; it takes right %d", name, caller, answer.Status, permission)
			}
		}
		cancel()
		if err := <-served; err != nil {
			t.Error(err)
		}
	}
}

// SECURITY.md has the table of rights: each request once, in its row.
func TestRightsAreDocumented(t *testing.T) {
	text, err := os.ReadFile("../../../SECURITY.md")
	if err != nil {
		t.Fatal(err)
	}
	rows := map[string]wire.Permission{"| look |": wire.Inspect, "| operate |": wire.Operate, "| configure |": wire.Configure}
	documented := map[string]wire.Permission{}
	for line := range strings.Lines(string(text)) {
		for head, permission := range rows {
			if !strings.HasPrefix(line, head) {
				continue
			}
			for i, word := range strings.Split(line, "`") {
				if i%2 == 1 && strings.Contains(word, " /v1/") {
					if _, twice := documented[word]; twice {
						t.Errorf("%s stands there twice", word)
					}
					documented[word] = permission
				}
			}
		}
	}
	for _, q := range routes() {
		name := q.method + " " + q.path
		if permission, ok := documented[name]; !ok || permission != q.permission {
			t.Errorf("%s takes right %d; SECURITY.md says %d, %v", name, q.permission, permission, ok)
		}
		delete(documented, name)
	}
	for name := range documented {
		t.Errorf("SECURITY.md has a request that there is not: %s", name)
	}
}

func TestRightOfGroups(t *testing.T) {
	for _, c := range []struct {
		uid    uint32
		groups string
		admins string
		want   wire.Permission
	}{
		{0, "", "", wire.Configure},
		{0, "", "admins", wire.Configure},
		{1000, "", "", wire.Inspect},
		{1000, "", "admins", wire.Inspect},
		{1000, "cluster", "", wire.Operate},
		{1000, "cluster", "admins", wire.Operate},
		{1000, "admins", "admins", wire.Configure},
		{1000, "admins", "", wire.Inspect},
		{1000, "users cluster admins", "admins", wire.Configure},
		{1000, "cluster", "cluster", wire.Configure},
	} {
		in := func(group string) bool { return slices.Contains(strings.Fields(c.groups), group) }
		if got := permissionOf(c.uid, in, c.admins); got != c.want {
			t.Errorf("uid %d in groups %q, admin_group %q: right %d; want %d", c.uid, c.groups, c.admins, got, c.want)
		}
	}
}

func TestCallerName(t *testing.T) {
	for _, c := range []struct {
		uid      uint32
		loginuid string
		want     string
	}{
		{0, "", "root"},
		{0, "4294967295", "root"},
		{0, "0", "root"},
		{0, "65534", "root(nobody)"},
		{65534, "0\n", "nobody(root)"},
		{4294967001, "4294967002", "4294967001(4294967002)"},
		{0, "-1", "root"},
	} {
		if got := callerName(c.uid, c.loginuid); got != c.want {
			t.Errorf("uid %d, loginuid %q: %s; want %s", c.uid, c.loginuid, got, c.want)
		}
	}
}
