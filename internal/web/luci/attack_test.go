package luci

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"fangnetz/internal/web/login"
)

func TestForgedForms(t *testing.T) {
	l := start(t)
	b, other := l.as(t, "configure"), l.as(t, "configure")
	form := url.Values{"verb": {"disable"}, "service": {"service:a"}}
	for what, c := range map[string]struct {
		method, token string
		header        http.Header
	}{
		"without a token":                {"POST", "", nil},
		"with another session's token":   {"POST", other.token(), nil},
		"by GET":                         {"GET", b.token(), nil},
		"from another site":              {"POST", b.token(), http.Header{"Sec-Fetch-Site": {"cross-site"}}},
		"from a neighbour":               {"POST", b.token(), http.Header{"Sec-Fetch-Site": {"same-site"}}},
		"from another site, old browser": {"POST", b.token(), http.Header{"Origin": {"https://evil.example"}}},
	} {
		form.Set("token", c.token)
		req, err := http.NewRequest(c.method, l.url+"/act?"+form.Encode(), strings.NewReader(form.Encode()))
		if err != nil {
			t.Fatal(err)
		}
		req.Header = c.header.Clone()
		if req.Header == nil {
			req.Header = http.Header{}
		}
		req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		if status, text := b.read(b.Do(req)); status < 400 || l.take() != "" {
			t.Errorf("a form %s is taken: %d\n%s", what, status, text)
		}
	}
	// A token in the address alone is none: addresses are logged.
	if status, _ := b.post("/act?token="+b.token(), "verb", "disable", "service", "service:a"); status != 403 || l.take() != "" {
		t.Errorf("a token in the address is taken: %d", status)
	}
}

func cookieOf(b *browser) string {
	at, err := url.Parse(b.url)
	if err != nil {
		b.t.Fatal(err)
	}
	for _, c := range b.Jar.Cookies(at) {
		if c.Name == cookieName {
			return c.Value
		}
	}
	return ""
}

// with asks for a page with a cookie that was stolen or planted.
func (l *lab) with(t *testing.T, id string) (loggedIn bool) {
	b := l.browser(t)
	at, err := url.Parse(l.url)
	if err != nil {
		t.Fatal(err)
	}
	b.Jar.SetCookies(at, []*http.Cookie{{Name: cookieName, Value: id, Path: "/", Secure: true}})
	_, text := b.get("/")
	return strings.Contains(text, "Log out")
}

func TestSessions(t *testing.T) {
	l := start(t)
	b := l.browser(t)
	at, _ := url.Parse(l.url)
	b.Jar.SetCookies(at, []*http.Cookie{{Name: cookieName, Value: "planted", Path: "/", Secure: true}})
	b.post("/login", "user", "look", "password", "secret")
	first := cookieOf(b)
	if first == "planted" || len(first) < 26 || l.with(t, "planted") || !l.with(t, first) {
		t.Errorf("after the login the session is %q", first)
	}
	b.post("/login", "user", "look", "password", "secret")
	second := cookieOf(b)
	if second == first || l.with(t, first) {
		t.Error("a second login keeps the first session")
	}
	b.post("/logout", "token", b.token())
	if l.with(t, second) {
		t.Error("a stolen cookie outlives the logout")
	}
	for what, c := range map[string]struct{ step, end time.Duration }{
		"30 minutes without use": {idleTime, idleTime},
		"12 hours of use":        {idleTime / 2, login.Lifetime},
	} {
		b := l.as(t, "look")
		now := time.Now()
		passed := c.step
		for ; passed < c.end; passed += c.step {
			l.setTime(now.Add(passed))
			if !l.with(t, cookieOf(b)) {
				t.Fatalf("the session ends after %v; want %s", passed, what)
			}
		}
		l.setTime(now.Add(passed + time.Second))
		if l.with(t, cookieOf(b)) {
			t.Errorf("the session outlives %s", what)
		}
		l.setTime(now)
	}
}

func (l *lab) setTime(now time.Time) {
	l.site.sessions.mu.Lock()
	defer l.site.sessions.mu.Unlock()
	l.site.sessions.now = func() time.Time { return now }
}

func TestManyLogins(t *testing.T) {
	now := time.Unix(1262304000, 0)
	d := delays{failed: map[string]*failures{}, now: func() time.Time { return now }}
	checked := 0
	for range 1000 { // in a row, within 1000 s
		if d.begin("192.0.2.1", "root") == 0 {
			checked++
		}
		now = now.Add(time.Second)
	}
	if checked > 15 {
		t.Errorf("of 1000 passwords for one user %d are looked at", checked)
	}
	if wait := d.begin("192.0.2.2", "root"); wait != 0 {
		t.Errorf("root at another address waits for %v", wait)
	}
	d.succeed("192.0.2.2", "root")
	checked = 0
	for i := range 1000 {
		if d.begin("192.0.2.3", fmt.Sprint("user", i)) == 0 {
			checked++
		}
	}
	if checked > 14 {
		t.Errorf("of 1000 users from one address %d are looked at", checked)
	}
}

// The words do not tell a wrong name from a wrong password, and what is said carries no
// password.
func TestRefusedLogins(t *testing.T) {
	l := start(t)
	b := l.browser(t)
	status, wrongPassword := b.post("/login", "user", "look", "password", "guess")
	other, wrongName := b.post("/login", "user", "nobody", "password", "guess")
	if status != 403 || other != 403 || strings.Replace(wrongName, `value="nobody"`, `value="look"`, 1) != wrongPassword || strings.Contains(wrongName, "guess") {
		t.Errorf("%d\n%s\n%d\n%s", status, wrongPassword, other, wrongName)
	}
	if status, text := b.post("/login", "user", "broken", "password", "guess"); status != 503 || !strings.Contains(text, "no helper") {
		t.Errorf("without the helper: %d\n%s", status, text)
	}
	if status, _ := b.post("/login", "user", "look", "password", strings.Repeat("x", maxForm)); status < 400 {
		t.Errorf("a password of 64 KiB: %d", status)
	}
}

func TestHeaders(t *testing.T) {
	l := start(t)
	b := l.as(t, "look")
	for _, path := range []string{"/", "/login", "/assets/luci.js", "/assets/../main.go", "/assets/..%2fmain.go", "/assets/%2e%2e/main.go", "/assets/", "/nothing"} {
		answer, err := b.Get(l.url + path)
		if err != nil {
			t.Fatal(err)
		}
		if _, text := b.read(answer, nil); strings.Contains(text, "package main") || strings.Contains(text, "luci.svg\">luci") {
			t.Errorf("%s shows what is not a page:\n%s", path, text)
		}
		if h := answer.Header; !strings.Contains(h.Get("Content-Security-Policy"), "default-src 'self'") || !strings.Contains(h.Get("Content-Security-Policy"), "frame-ancestors 'none'") ||
			answer.StatusCode == 200 && h.Get("Cache-Control") != "no-store" || h.Get("Access-Control-Allow-Origin") != "" {
			t.Errorf("%s has the headers %v", path, h)
		}
	}
}

// No line that a form or an address brings along becomes one of the answer's header.
func TestHeaderInjection(t *testing.T) {
	l := start(t)
	const line = "/x\r\nSet-Cookie: planted=1\r\nLocation: https://evil.example/"
	b := l.as(t, "configure")
	token := b.token()
	b.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	for path, form := range map[string]url.Values{
		"/login":  {"user": {"look"}, "password": {"secret"}, "to": {line}},
		"/act":    {"token": {token}, "verb": {"drain"}, "node": {name("node1")}, "next": {line}},
		"/abort":  {"token": {token}, "service": {line}},
		"/logout": {"token": {token}, "to": {line}},
	} {
		answer, err := b.PostForm(l.url+path+"?to="+url.QueryEscape(line), form)
		if err != nil {
			t.Fatal(err)
		}
		answer.Body.Close()
		to := answer.Header.Get("Location")
		if strings.Contains(fmt.Sprint(answer.Header["Set-Cookie"]), "planted") || to != "" && (to[0] != '/' || strings.HasPrefix(to, "//")) {
			t.Errorf("%s has the header %v", path, answer.Header)
		}
	}
	req, err := http.NewRequest("GET", l.url+"/history", nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Host = "evil.example"
	answer, err := l.browser(t).Transport.RoundTrip(req)
	if err != nil {
		t.Fatal(err)
	}
	answer.Body.Close()
	if to := answer.Header.Get("Location"); to != "/login?to=%2Fhistory" {
		t.Errorf("another host's name leads to %s", to)
	}
}

// Of 1000 wrong passwords that come at once, few are looked at; who has the right one logs
// in from elsewhere, and as often as he likes.
func TestThousandLogins(t *testing.T) {
	l := start(t)
	var checked atomic.Int32
	open := l.open
	l.open = func(ctx context.Context, user, password, code, address string) (string, account, error) {
		checked.Add(1)
		return open(ctx, user, password, code, address)
	}
	var all sync.WaitGroup
	for range 20 {
		b := l.browser(t)
		all.Go(func() {
			for i := range 50 {
				if status, _ := b.post("/login", "user", "configure", "password", fmt.Sprint("guess", i)); status != 403 && status != 429 {
					t.Errorf("a wrong password gets %d", status)
				}
			}
		})
	}
	all.Wait()
	if n := checked.Load(); n > 15 {
		t.Errorf("%d of 1000 passwords are looked at", n)
	}
	first := ""
	for range maxForUser + 5 {
		id, ok := l.sessions.add("script", "192.0.2.1", dialer(""))
		if !ok {
			t.Fatal("a user who never logs out is locked out")
		}
		if first == "" {
			first = id
		}
	}
	if l.with(t, first) {
		t.Error("all sessions of a user are kept")
	}
}

// Who sends slowly is cut off, and nothing is done.
func TestSlowBody(t *testing.T) {
	l := start(t)
	b := l.as(t, "configure")
	token := b.token()
	l.bodyTime = 200 * time.Millisecond
	body, send := io.Pipe()
	defer send.Close()
	go fmt.Fprintf(send, "token=%s&verb=disable&service=service:a", token)
	req, err := http.NewRequest("POST", l.url+"/act", body)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	answer, err := b.Do(req)
	if err == nil {
		answer.Body.Close()
		if answer.StatusCode < 400 {
			t.Errorf("half a form gets %d", answer.StatusCode)
		}
	}
	if done := l.take(); done != "" {
		t.Errorf("half a form does %q", done)
	}
}

// 50 open pages cost cmand what one does.
func TestOpenPagesCostCmandNothing(t *testing.T) {
	l := start(t)
	b := l.as(t, "look")
	b.get("/")
	l.site.feed.set(func() {})
	before := l.asked.Load()
	var all sync.WaitGroup
	for range 50 {
		all.Go(func() {
			if status, text := b.get("/"); status != 200 || !strings.Contains(text, "vm:web") {
				t.Errorf("%d\n%s", status, text)
			}
		})
	}
	all.Wait()
	if n := l.asked.Load() - before; n > 2 { // where services may run, and whether cmand answers
		t.Errorf("after a change 50 pages have asked cmand %d times", n)
	}
}
