package luci

import (
	"context"
	"html"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"fangnetz/internal/testing/prereq"
	"fangnetz/internal/web/login"
)

// behindProxy serves the site through a proxy, which hangs while the result is set.
func (l *lab) behindProxy(t *testing.T) (down *atomic.Bool) {
	down = &atomic.Bool{}
	site := l.site.handler()
	l.server = httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for down.Load() && r.Context().Err() == nil {
			time.Sleep(20 * time.Millisecond)
		}
		site.ServeHTTP(w, r)
	}))
	l.url = l.server.URL
	t.Cleanup(func() {
		l.server.CloseClientConnections()
		l.server.Close()
	})
	return down
}

// shows waits for a text, also across a navigation.
func (p *tab) shows(text string) {
	p.t.Helper()
	var got string
	for began := time.Now(); !strings.Contains(got, text); time.Sleep(50 * time.Millisecond) {
		if time.Since(began) > stepLimit/3 {
			p.t.Fatalf("the page does not show %q:\n%s", text, got)
		}
		got, _ = chromedp.Run(p.ctx, chromedp.Evaluate[string](`document.body.innerText`))
	}
}

func TestStatusIsNeverSilentlyOldInABrowser(t *testing.T) {
	prereq.Long(t)
	c, l := playScene(t)
	down := l.behindProxy(t)
	p := l.tab(t, chromium(t), "root", true)
	p.open("/")
	p.shows("The cluster is healthy")

	down.Store(true)
	l.server.CloseClientConnections()
	p.shows("This page is not current since")
	if text := p.text(); strings.Contains(text, "healthy") || strings.Contains(text, "Protection") {
		t.Errorf("the page keeps its verdict:\n%s", text)
	}
	down.Store(false)
	p.shows("The cluster is healthy")
	p.await(`!document.body.innerText.includes("not current")`)

	l.setTime(time.Now().Add(idleTime))
	p.shows("log in to act")
	mustAct(t, c, "freeze", "vm:web", 0)
	p.shows("vm:web is frozen")

	l.endSessions()
	p.shows("Password")
}

func TestLogoutEmptiesEveryTabInABrowser(t *testing.T) {
	prereq.Long(t)
	l := start(t)
	browser := chromium(t)
	for _, path := range []string{"/", "/history", editorPath} {
		p := l.tab(t, browser, "configure", true)
		p.open(path)
		eval[int](p, `fetch("/logout", {method: "POST", body: new URLSearchParams(new FormData(document.querySelector(".who")))}), 0`)
		p.shows("Password")
	}
}

func TestTwelveTabsStayCurrentInABrowser(t *testing.T) {
	prereq.Long(t)
	l := start(t)
	p := l.tab(t, chromium(t), "look", true)
	p.open("/")
	eval[bool](p, `(window.tabs = Array.from({length: 11}, () => open("/"))).every(Boolean)`)
	p.await(`tabs.every(tab => tab.document.querySelector("footer"))`)
	st := sample()
	st.Cluster.ConfigVersion = 99
	l.setStatus(t, st)
	l.feed.set(func() {})
	p.await(`tabs.every(tab => tab.document.querySelector("footer").textContent.includes("version 99"))`)
}

func TestIdleSessionOnlyWatchesStatus(t *testing.T) {
	l := start(t)
	b := l.as(t, "configure")
	b.submit(b.form(webForm, elementForm), "is.max_restarts", "2")
	token := b.token()
	_, page := b.get("/")
	again := regexp.MustCompile(`http-equiv="refresh" content="\d+; url=([^"]*)"`).FindStringSubmatch(page)
	if again == nil {
		t.Fatalf("without JavaScript, the reload counts as a click:\n%s", page)
	}
	now := time.Now()
	for _, passed := range []time.Duration{idleTime / 2, idleTime + time.Second, login.Lifetime - time.Minute} {
		l.setTime(now.Add(passed))
		if _, page = b.get(html.UnescapeString(again[1])); !strings.Contains(page, "vm:web") || strings.Contains(page, "Cluster actions") != (passed < idleTime) {
			t.Fatalf("after %v:\n%s", passed, page)
		}
	}
	for _, path := range []string{"/", "/configuration?auto=1", "/screenshot?auto=1"} {
		if _, page := b.get(path); !strings.Contains(page, "Password") {
			t.Errorf("an idle session opens %s:\n%s", path, page)
		}
	}
	if b.post("/act?auto=1", "token", token, "verb", "lock"); l.take() != "" {
		t.Error("an idle session acts")
	}
	b.post("/login", "user", "configure", "password", "secret")
	if _, page := b.get("/configuration"); !strings.Contains(page, "Your draft has 1 change") {
		t.Errorf("the new login has lost the draft:\n%s", page)
	}
}

// twice submits a form from two goroutines, and once more after both have finished.
func (b *browser) twice(s sheet) (pages [3]string) {
	var clicks sync.WaitGroup
	for i := range 2 {
		clicks.Go(func() { pages[i] = b.submit(s) })
	}
	clicks.Wait()
	pages[2] = b.submit(s)
	return pages
}

func TestFormActsOnce(t *testing.T) {
	l := start(t)
	b := l.as(t, "configure")
	b.submit(b.form(webForm, elementForm), "is.max_restarts", "2")
	for action, page := range map[string]string{
		"/configuration/push": "/configuration/review",
		"/act":                link("/try", "verb", "restart", "service", name("vm:web")),
		"/abort":              link("/service", "name", name("vm:web")),
		"/rehearse":           "/fencing",
	} {
		b.twice(b.form(page, action))
		b.ended()
		if done := l.take(); done == "" || strings.Count(done, strings.Fields(done)[0]+" ") > 1 || strings.Contains(done, "; rehearse") {
			t.Errorf("%s does %q", action, done)
		}
	}
	if b.submit(b.form("/fencing", "/rehearse")); !strings.Contains(b.ended()+l.take(), "rehearse") {
		t.Error("a new page cannot repeat the action")
	}
}

// acceptCodeOnce makes the login slow, and has it require the one-time code 123456.
func (l *lab) acceptCodeOnce() {
	open, used := l.open, &atomic.Bool{}
	l.open = func(ctx context.Context, user, password, code, address string) (string, account, error) {
		if code != "123456" || used.Swap(true) {
			return "", nil, login.ErrRefused
		}
		if time.Sleep(300 * time.Millisecond); ctx.Err() != nil {
			return "", nil, ctx.Err()
		}
		return open(ctx, user, password, code, address)
	}
}

func TestLoginActsOnce(t *testing.T) {
	l := start(t)
	l.acceptCodeOnce()
	b := l.browser(t)
	form := formIn(t, b.submit(b.form("/login", "/login"), "user", "look", "password", "secret", "code", "1"), "/login")
	if got := form.fields.Get("user"); got != "look" {
		t.Errorf("after a failed login, the name is %q", got)
	}
	form.fields.Set("user", "look")
	form.fields.Set("password", "secret")
	form.fields.Set("code", "123 456")
	for _, page := range b.twice(form) {
		if !strings.Contains(page, "Log out") {
			t.Fatalf("a repeated login gets\n%s", page)
		}
	}
	if page := b.submit(b.form("/login", "/login"), "user", "look", "password", "secret", "code", "123456"); !strings.Contains(page, "is incorrect") {
		t.Errorf("another form uses the code again:\n%s", page)
	}
}

func TestHangingPAMIsNamed(t *testing.T) {
	l := start(t)
	l.bodyTime = 200 * time.Millisecond
	l.open = func(ctx context.Context, _, _, _, _ string) (string, account, error) {
		<-ctx.Done()
		return "", nil, os.ErrDeadlineExceeded
	}
	if _, page := l.browser(t).post("/login", "user", "look"); !strings.Contains(page, "PAM has not answered") || strings.Contains(page, "i/o timeout") {
		t.Errorf("the page is\n%s", page)
	}
}

func TestDoubleClickInABrowser(t *testing.T) {
	prereq.Long(t)
	l := start(t)
	p := l.tab(t, chromium(t), "configure", true)
	doubleClick := func() {
		eval[int](p, `(button => (button.click(), setTimeout(() => button.click(), 100)))(document.querySelector("button.do"))`)
	}
	l.acceptCodeOnce()
	p.open("/login")
	eval[string](p, `document.forms[0].user.value = "configure"; document.forms[0].password.value = "secret"; document.forms[0].code.value = "123456"`)
	doubleClick()
	p.shows("Log out")
}
