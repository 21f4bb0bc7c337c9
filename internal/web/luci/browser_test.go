package luci

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/prereq"
)

// chromium starts a browser.
func chromium(t *testing.T) context.Context {
	t.Helper()
	prereq.System(t)
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.NoSandbox, chromedp.IgnoreCertErrors, chromedp.DisableGPU,
		chromedp.Flag("lang", "en-GB"), chromedp.StartTimeout(2*time.Minute))
	ctx, cancel := chromedp.NewExecAllocator(context.Background(), options...)
	t.Cleanup(cancel)
	ctx, cancel = chromedp.NewContext(ctx)
	t.Cleanup(cancel)
	if err := chromedp.Do(ctx); err != nil {
		t.Fatalf("chromium does not start (make deps installs it): %v", err)
	}
	return ctx
}

// tab is a page of a user who is logged in, with cookies of its own. What the browser
// complains of fails the test: an error in the script, or something that the page's own
// policy forbids.
type tab struct {
	t   *testing.T
	ctx context.Context
	url string
}

// stepLimit bounds a step in a browser, on a machine with much else to do.
const stepLimit = time.Minute

func (l *lab) tab(t *testing.T, chromium context.Context, user string, scripts bool) *tab {
	t.Helper()
	ctx, cancel := chromedp.NewContext(chromium, chromedp.WithNewBrowserContext())
	t.Cleanup(cancel)
	p := &tab{t, ctx, l.url}
	p.check(chromedp.Listen(ctx, func(ev any) {
		switch ev := ev.(type) {
		case *log.EventEntryAdded:
			if ev.Entry.Level == log.EntryLevelError && !strings.Contains(ev.Entry.Text, "the server responded with a status of") {
				t.Errorf("the browser says: %s %s", ev.Entry.Text, ev.Entry.URL)
			}
		case *runtime.EventExceptionThrown:
			t.Errorf("the script fails: %s", ev.ExceptionDetails.Text)
		}
	}))
	_, err := chromedp.Call(ctx, log.Enable, struct{}{})
	p.check(err)
	yes := true
	_, err = chromedp.Call(ctx, network.SetCookie, network.SetCookieParams{Name: cookieName, Value: cookieOf(l.as(t, user)), URL: l.url, Path: "/", Secure: &yes, HTTPOnly: &yes})
	p.check(err)
	_, err = chromedp.Call(ctx, emulation.SetScriptExecutionDisabled, emulation.SetScriptExecutionDisabledParams{Value: !scripts})
	p.check(err)
	return p
}

func (p *tab) check(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

// do takes steps that lead to another page, or to the same one again.
func (p *tab) do(steps ...chromedp.Action[chromedp.Void]) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.ctx, stepLimit)
	defer cancel()
	_, err := chromedp.RunResponse(ctx, steps...)
	if err != nil {
		p.t.Fatalf("%v on\n%s", err, p.text())
	}
}

func (p *tab) open(path string) { p.t.Helper(); p.do(chromedp.Navigate(p.url + path)) }

func (p *tab) click(css string) { p.t.Helper(); p.do(chromedp.Click(chromedp.CSS(css))) }

func (p *tab) text() string {
	text, _ := chromedp.Run(p.ctx, chromedp.InnerHTML(chromedp.CSS("main")))
	return text
}

// eval is the value of an expression in the page.
func eval[T any](p *tab, expression string) T {
	p.t.Helper()
	v, err := chromedp.Run(p.ctx, chromedp.Evaluate[T](expression))
	p.check(err)
	return v
}

// await waits until an expression is true.
func (p *tab) await(expression string) {
	p.t.Helper()
	for began := time.Now(); !eval[bool](p, expression); time.Sleep(20 * time.Millisecond) {
		if time.Since(began) > stepLimit {
			p.t.Fatalf("it does not become true that %s on\n%s", expression, p.text())
		}
	}
}

// press is what a person does to have something done: open a page, press a button, and
// then the one that confirms. Where a name has to be typed it is.
type press struct{ page, button, confirm, typed, done, takes string }

func presses() []press {
	web, node1, node2, node3 := name("vm:web"), name("node1"), name("node2"), name("node3")
	service := link("/service", "name", web)
	const confirm = `form[action="/act"] button`
	all := []press{
		{service, `table button[value=migrate]`, confirm, "", "migrate " + web + " 3", "operate"},
		{service, `form[action="/abort"] button`, "", "", "abort " + web, "operate"},
		{link("/service", "name", name("vm:db")), `.ways button[value=unfreeze]`, confirm, "", "unfreeze " + name("vm:db") + " 0", "operate"},
		{link("/service", "name", "service:a"), `.ways button[value=enable]`, confirm, "", "enable service:a 0", "operate"},
		{link("/node", "name", node1), `button[value=drain]`, confirm, "", "drain 1", "operate"},
		{link("/node", "name", node2), `button[value=undrain]`, confirm, "", "undrain 2", "operate"},
		{"/", `button[value=lock]`, confirm, "", "lock 0", "operate"},
		{"/fencing", `form[action="/rehearse"] button`, "", "", "rehearse", "operate"},
		{link("/node", "name", node1), `form[action="/leave"] button`, "", node1, "leave {false false false}", "configure"},
		{link("/node", "name", node3), `form[action="/fence"] button`, "", node3, "fence " + node3, "configure"},
		{service, `.ways a[href^="/release"]`, `form[action="/release"] button`, "", "release " + web, "configure"},
		{"/fencing", `form[action="/ack"] button`, "", node2, "ack " + node2, "configure"},
	}
	for _, verb := range []string{"relocate", "restart", "stop", "disable", "freeze", "pause", "reset", "force-off"} {
		all = append(all, press{service, `.ways button[value=` + verb + `]`, confirm, "", verb + " " + web + " 0", "operate"})
	}
	return all
}

// Each role presses each button that it sees, and that is all that it may do. No name is
// taken for HTML, and no page is wider than a phone.
func TestButtonsInABrowser(t *testing.T) {
	browser := chromium(t)
	rank := map[string]int{"look": 0, "operate": 1, "configure": 2}
	for role := range rank {
		for _, scripts := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s, scripts %v", role, scripts), func(t *testing.T) {
				if role != "configure" || !scripts {
					prereq.Long(t)
				}
				t.Parallel()
				l := start(t)
				l.pushed(t, marked())
				p := l.tab(t, browser, role, scripts)
				p.check(chromedp.Do(p.ctx, chromedp.EmulateViewport(360, 740)))
				for _, c := range presses() {
					p.open(c.page)
					if eval[int](p, `document.querySelectorAll("main b:not(.count)").length`) > 0 {
						t.Errorf("%s takes a name for HTML", c.page)
					}
					if w := eval[int](p, `document.documentElement.scrollWidth`); w > 360 {
						t.Errorf("%s is %d pixels wide on a phone", c.page, w)
					}
					there := eval[int](p, "document.querySelectorAll(`"+c.button+"`).length") > 0
					if may := rank[role] >= rank[c.takes]; there != may {
						t.Errorf("%s sees %s on %s: %v; want %v", role, c.button, c.page, there, may)
					}
					if !there {
						continue
					}
					if c.typed != "" {
						form, _, _ := strings.Cut(c.button, " button")
						p.check(chromedp.Do(p.ctx, chromedp.Click(chromedp.CSS("details:has("+form+") summary")), chromedp.SendKeys(chromedp.CSS(form+" [name=typed]"), c.typed)))
					}
					if eval[bool](p, "document.querySelector(`"+c.button+"`).closest(`.more`) != null") {
						p.check(chromedp.Do(p.ctx, chromedp.Click(chromedp.CSS(".more summary"))))
					}
					p.click(c.button)
					if c.confirm != "" {
						if done := l.take(); done != "" {
							t.Errorf("%s does %q before it is confirmed", c.button, done)
						}
						p.click(c.confirm)
					}
					var done string
					waitFor(t, func() bool { done += l.take(); return done != "" })
					if done != c.done {
						t.Errorf("%s on %s does %q; want %q", c.button, c.page, done, c.done)
					}
				}
				p.configures(l, role == "configure")
				p.open("/")
				p.click(`form[action="/logout"] button`)
				if p.open("/"); !eval[bool](p, `document.querySelector("[name=password]") != null`) {
					t.Errorf("after the logout there is\n%s", p.text())
				}
			})
		}
	}
}

// configures presses each button of the pages that configure, which nobody else sees.
func (p *tab) configures(l *lab, may bool) {
	p.t.Helper()
	there := func(css string) bool { return eval[int](p, "document.querySelectorAll(`"+css+"`).length") > 0 }
	for _, page := range []string{"/configuration", "/configuration/text", "/configuration/review", "/doctor"} {
		if p.open(page); there("main form") != may && page != "/doctor" {
			p.t.Errorf("%s has forms: %v; want %v", page, !may, may)
		}
	}
	if !may {
		return
	}
	p.open("/doctor")
	p.click(`form[action="/examine"] button`)
	p.await(`document.body.innerText.includes("is broken")`)

	const element, discard = `a[href*="vm%3Dweb"]`, `form[action="/configuration/discard"] button`
	change := func() {
		p.open("/configuration")
		p.click(element)
		p.do(chromedp.SetValue(chromedp.CSS("#max_restarts"), "7"), chromedp.Click(chromedp.CSS("button.do")))
		p.open("/configuration")
	}
	remove := func() {
		p.open("/configuration")
		p.click(element)
		p.click(`form[action="/configuration/remove"] button`)
		p.open("/configuration")
	}
	for what, do := range map[string]func(){"a change": change, "a removal": remove} {
		if do(); !there(discard) {
			p.t.Errorf("%s is not kept:\n%s", what, p.text())
			continue
		}
		if p.click(discard); there(discard) {
			p.t.Errorf("%s cannot be thrown away:\n%s", what, p.text())
		}
	}
	p.open("/configuration/text")
	if p.click("button.do"); !there(`form[action="/configuration/push"]`) {
		p.t.Errorf("a text leads to\n%s", p.text())
	}
	change()
	if p.open("/configuration/review"); l.take() != "" {
		p.t.Error("something is pushed before the button for it")
	}
	p.click("button.do")
	var done string
	waitFor(p.t, func() bool { done += l.take(); return done != "" })
	if !strings.HasPrefix(done, "update ") || !strings.Contains(done, `max_restarts="7"`) {
		p.t.Errorf("pushed is %s", done)
	}
}

// An event changes the row that it is about, and leaves the others, and what is typed or
// open, alone.
func TestEventChangesOneRow(t *testing.T) {
	prereq.Long(t)
	c, l := playScene(t)
	p := l.tab(t, chromium(t), "root", true)
	p.open("/")
	eval[bool](p, `(() => {
		window.touched = new Set();
		window.table = document.querySelector("tbody");
		new MutationObserver(all => all.forEach(m => {
			const moved = m.target == window.table ? [...m.addedNodes].filter(n => n.id) : [m.target.closest?.("tr") ?? m.target.parentElement?.closest("tr")];
			moved.forEach(row => window.touched.add(row?.id ?? ""));
		}))
			.observe(window.table, {subtree: true, childList: true, characterData: true, attributes: true});
		return true;
	})()`)
	if _, err := c.Node(2).Act(t.Context(), wire.Action{Verb: cluster.Disable, Service: "vm:mail"}); err != nil {
		t.Fatal(err)
	}
	p.await(`document.getElementById("vm:mail").innerText.includes("disabled")`)
	if rows := eval[string](p, `[...window.touched].join()`); rows != "vm:mail" {
		t.Errorf("when vm:mail is disabled, the rows %s are drawn", rows)
	}
	c.World.Fail("stop", "service:db", true)
	if _, err := c.Node(2).Act(t.Context(), wire.Action{Verb: cluster.Stop, Service: "service:db"}); err != nil {
		t.Fatal(err)
	}
	p.await(`document.getElementById("said").innerText.includes("service:db failed to stop") && document.getElementById("service:db").innerText.includes("failed")`)
	if rows := eval[string](p, `[...window.touched].join()`); rows != "vm:mail,service:db" || !eval[bool](p, `window.table.isConnected`) {
		t.Errorf("when service:db fails, which a banner tells, the rows %s are drawn", rows)
	}
}

// Two administrators edit at once, with forms and without scripts; both changes come into
// force.
func TestTwoAdministratorsInABrowser(t *testing.T) {
	prereq.Long(t)
	c, l := playScene(t)
	browser := chromium(t)
	a, b := l.tab(t, browser, "alice", false), l.tab(t, browser, "bob", false)
	set := func(p *tab, service, value string) {
		p.open(link("/configuration/element", "at", "rm/vm="+service))
		p.do(chromedp.SetValue(chromedp.CSS("#max_restarts"), value), chromedp.Click(chromedp.CSS("button.do")))
		p.click(`a[href="/configuration/review"]`)
	}
	set(a, "wiki", "7")
	set(b, "web", "8")
	a.click("button.do")
	waitFor(t, func() bool {
		st, err := c.Node(1).Status(t.Context())
		return err == nil && st.Cluster.ConfigVersion == 2
	})
	b.click("button.do")
	if text := b.text(); !strings.Contains(text, "Version 2 was activated while you were editing") {
		t.Errorf("the second one is not told of the first:\n%s", text)
	}
	b.click("button.do")
	waitFor(t, func() bool {
		st, err := c.Node(1).Status(t.Context())
		return err == nil && st.Cluster.ConfigVersion == 3
	})
	now, err := c.Node(3).Config(t.Context(), 0)
	if text := string(now.Text); err != nil || !strings.Contains(text, `name="wiki" max_restarts="7"`) || !strings.Contains(text, `max_restarts="8"`) || !strings.Contains(text, "secret-one") {
		t.Errorf("in force is, %v\n%s", err, text)
	}
}

// A cmand that hangs is shown at once, and so is that it answers again.
func TestHungNodeInABrowser(t *testing.T) {
	prereq.Long(t)
	l := start(t)
	p := l.tab(t, chromium(t), "operate", true)
	hangs := make(chan struct{})
	resume := sync.OnceFunc(func() { close(hangs) })
	defer resume()
	l.mu.Lock()
	l.hangs = hangs
	l.mu.Unlock()
	p.open("/")
	p.await(`document.body.innerText.includes("is not responding.\nThis page shows the state at")`)
	l.mu.Lock()
	l.hangs = nil
	l.mu.Unlock()
	resume()
	p.await(`!document.body.innerText.includes("is not responding")`)
}
