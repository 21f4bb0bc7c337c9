package luci

import (
	"html"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"fangnetz/internal/testing/prereq"
)

// sheet is a form as a browser holds it.
type sheet struct {
	action string
	fields url.Values
}

// formIn returns the first form of a page that posts to `action`.
func formIn(t testing.TB, page, action string) sheet {
	t.Helper()
	m := regexp.MustCompile(`(?s)method="post" action="` + action + `">(.*?)</form>`).FindStringSubmatch(page)
	if m == nil {
		t.Fatalf("no form for %s in\n%s", action, page)
	}
	s := sheet{action, url.Values{}}
	for _, kind := range []string{
		`<input (?:type="(?:hidden|password)" )?(?:id="[^"]*" )?name="([^"]*)"(?: value="([^"]*)")?`,
		`(?s)<textarea name="([^"]*)"[^>]*>\n(.*)</textarea>`,
		`<select id="[^"]*" name="([^"]*)"(?:.*?<option selected>([^<]*))?`,
	} {
		for _, field := range regexp.MustCompile(kind).FindAllStringSubmatch(m[1], -1) {
			s.fields.Add(html.UnescapeString(field[1]), html.UnescapeString(field[2]))
		}
	}
	return s
}

// form opens a page and returns one of its forms.
func (b *browser) form(path, action string) sheet {
	b.t.Helper()
	_, page := b.get(path)
	return formIn(b.t, page, action)
}

// submit fills in pairs of name and value, sends the form, and returns the resulting page.
func (b *browser) submit(s sheet, pairs ...string) string {
	b.t.Helper()
	for i := 0; i < len(pairs); i += 2 {
		s.fields.Set(pairs[i], pairs[i+1])
	}
	_, page := b.read(b.PostForm(b.url+s.action, s.fields))
	return page
}

// replaced returns the editor's text after pairs of old and new text have each been replaced once.
func (s sheet) replaced(t testing.TB, pairs ...string) string {
	t.Helper()
	text := s.fields.Get("text")
	for i := 0; i < len(pairs); i += 2 {
		if !strings.Contains(text, pairs[i]) {
			t.Fatalf("no %s in\n%s", pairs[i], text)
		}
		text = strings.Replace(text, pairs[i], pairs[i+1], 1)
	}
	return text
}

// pushDraft pushes the draft, and returns the text that cmand has received.
func (l *lab) pushDraft(b *browser) string {
	b.t.Helper()
	b.submit(b.form("/configuration/review", "/configuration/push"))
	b.ended()
	return l.take()
}

const editorPath, elementForm = "/configuration/text", "/configuration/element"

var webForm = link(elementForm, "at", "rm/vm=web")

// version8 returns the configuration `running` after an update that has made the given replacements.
func version8(pairs ...string) string {
	return strings.NewReplacer(append(pairs, `"7"`, `"8"`)...).Replace(running)
}

func TestErrorInTheEditorKeepsTextAndBase(t *testing.T) {
	for what, typo := range map[string][]string{
		"a missing quote":       {`name="node1"`, `name="node1`},
		"a damaged placeholder": {`***1***`, `***1***x`},
		"half a placeholder":    {`***2***`, `***2*`},
		"another root":          {"<cluster ", "<clutser ", "</cluster>", "</clutser>"},
	} {
		t.Run(what, func(t *testing.T) {
			l := start(t)
			b := l.as(t, "configure")
			editor := b.form(editorPath, editorPath)
			right := editor.replaced(t, `name="web"`, `name="web" max_restarts="2"`)
			wrong := editor.replaced(t, typo...)
			l.pushed(t, version8(`name="db"`, `name="db" max_restarts="6"`))
			for range 2 {
				editor = formIn(t, b.submit(editor, "text", wrong), editorPath)
				if got := editor.fields.Get("text"); got != wrong {
					t.Fatalf("the editor returns\n%s\nwant\n%s", got, wrong)
				}
				b.get(editorPath) // in another tab
			}
			if page := b.submit(editor, "text", right); !strings.Contains(page, "Version 8 was activated") {
				t.Errorf("the review does not name the update:\n%s", page)
			}
			if got := l.pushDraft(b); !containsAll(got, []string{`max_restarts="2"`, `max_restarts="6"`, "hunter2", "opensesame"}) {
				t.Errorf("pushed\n%s", got)
			}
		})
	}
}

func TestNoTextRevealsAPassword(t *testing.T) {
	const vm = `<vm name="web" status_program="PW=swordfish check"/>`
	for what, change := range map[string][]string{
		"no quote before it":     {`login="admin"`, `login="admin`},
		"an error elsewhere":     {`</rm>`, `</r>`},
		"moved to a name":        {`name="db"`, `name="***2***"`},
		"moved to an address":    {`"192.0.2.9"`, `"***2***"`, ` passwd="***2***"`, ""},
		"a renamed attribute":    {` passwd=`, ` pasword=`},
		"moved to totem":         {`<rm>`, `<totem token="***2***"/><rm>`},
		"in a comment":           {`<rm>`, `<!-- "***2***" --><rm>`},
		"inside another value":   {`<rm>`, `<!-- a=' --><rm><vm name='x passwd="***2***"'/><!-- ' -->`},
		"commented out":          {`<vm name="web"`, `<!-- <vm name="web"`, `<vm name="db"`, `--><vm name="db"`},
		"a removed fence device": {` passwd="***2***"`, ""},
		"a changed URI":          {`hypervisor_uri=`, `migration_uri="x" ignored=`},
		"a removed URI":          {` hypervisor_uri="***4***"`, ""},
		"a conflict":             {`"***3***"`, `"true"`},
	} {
		t.Run(what, func(t *testing.T) {
			l := start(t)
			active := version8(`<vm name="web"/>`, vm, `autostart="0"`, `hypervisor_uri="qemu+ssh://u:letmein99@h/system"`, `</rm>`, `<!-- try hunter2"< --></rm>`)
			l.pushed(t, active)
			b := l.as(t, "configure")
			editor := b.form(editorPath, editorPath)
			if what == "a conflict" {
				l.pushed(t, strings.Replace(active, "swordfish", "swordfish2", 1))
			}
			pages := b.submit(editor, "text", editor.replaced(t, change...))
			for _, path := range []string{"/configuration", editorPath, "/configuration/review", webForm, link(elementForm, "at", "fencedevices/fencedevice=bmc")} {
				_, page := b.get(path)
				pages += page
			}
			if leak := regexp.MustCompile(`.*(hunter2|opensesame|swordfish|letmein99).*`).FindString(pages); leak != "" {
				t.Errorf("a page shows %s", leak)
			}
		})
	}
}

func TestMaskingRoundTrip(t *testing.T) {
	const text = `<cluster name="a" config_version="1"><!-- a=' --><fencedevices><fencedevice name="x" agent="y" passwd="hunter2" note="a***b"/></fencedevices>
<!-- ' was hunter2 --><!--***1***--><!-- <vm name="old" status_program="PW=abc check"/> --></cluster>`
	var m masker
	masked := m.mask(text)
	if got, err := m.unmask(masked); got != text || err != nil || strings.Contains(masked, "hunter2") || strings.Contains(masked, "abc") {
		t.Errorf("masked\n%s\nrestored, %v\n%s", masked, err, got)
	}
}

func TestRollbackAsksBeforeItDiscards(t *testing.T) {
	b := start(t).as(t, "configure")
	b.submit(b.form(webForm, elementForm), "is.max_restarts", "2")
	question := b.submit(b.form("/configuration", "/configuration/back"))
	if _, page := b.get("/configuration/review"); !strings.Contains(question, "max_restarts 0") || !strings.Contains(page, "max_restarts 0") {
		t.Fatalf("the question is\n%s\nand the draft\n%s", question, page)
	}
	b.submit(b.form(webForm, elementForm), "is.max_restarts", "3")
	question = b.submit(formIn(t, question, "/configuration/back")) // the answer was about another draft
	if page := b.submit(formIn(t, question, "/configuration/back")); !strings.Contains(page, "restores version 5") || strings.Contains(page, "max_restarts") {
		t.Errorf("the rollback is\n%s", page)
	}
}

func TestStaleFormNamesItsConflict(t *testing.T) {
	for what, c := range map[string]struct {
		page, action  string
		update, typed []string
	}{
		"an attribute":      {webForm, elementForm, []string{`name="web"`, `name="web" max_restarts="6"`}, []string{"is.max_restarts", "2"}},
		"a password":        {link(elementForm, "at", "fencedevices/fencedevice=bmc"), elementForm, []string{"hunter2", "hunter3"}, []string{"is.passwd", "mine"}},
		"a removed element": {webForm, elementForm, []string{`<vm name="web"/>`, ""}, []string{"is.max_restarts", "2"}},
		"a removal":         {webForm, "/configuration/remove", []string{`name="web"`, `name="web" max_restarts="6"`}, nil},
	} {
		l := start(t)
		b := l.as(t, "configure")
		form := b.form(c.page, c.action)
		l.pushed(t, version8(c.update...))
		b.submit(form, c.typed...)
		if _, page := b.get("/configuration/review"); !strings.Contains(page, "Review this conflict") {
			t.Errorf("%s:\n%s", what, page)
		}
	}
}

// endSessions ends all sessions, as a restart of luci does.
func (l *lab) endSessions() {
	l.sessions.mu.Lock()
	defer l.sessions.mu.Unlock()
	for id := range l.sessions.all {
		l.sessions.remove(id)
	}
}

func TestTypedTextOutlivesItsSession(t *testing.T) {
	l := start(t)
	b := l.as(t, "configure")
	editor, form := b.form(editorPath, editorPath), b.form(webForm, elementForm)
	typed := editor.replaced(t, `name="db"`, `name="db" max_restarts="2"`)
	l.endSessions()
	l.pushed(t, version8(`<device name="bmc" options`, `<device name="bmc" passwd="first" options`))
	page := b.submit(editor, "text", typed)
	page = b.submit(formIn(t, page, "/login"), "user", "configure", "password", "mistyped")
	editor = formIn(t, b.submit(formIn(t, page, "/login"), "user", "configure", "password", "secret"), editorPath)
	if got := editor.fields.Get("text"); got != typed {
		t.Fatalf("after the login the editor holds\n%s", got)
	}
	b.get(editorPath) // numbers the passwords of version 8
	b.submit(editor)
	b.submit(formIn(t, b.submit(form, "is.max_restarts", "4"), elementForm))
	want := []string{`max_restarts="2"`, `max_restarts="4"`, `passwd="first" options="--password=opensesame -x"`, `passwd="hunter2`}
	if got := l.pushDraft(b); !containsAll(got, want) {
		t.Errorf("pushed\n%s", got)
	}
}

// A session that has seen version 7 numbers the passwords of version 8 unlike a new session.
func TestPlaceholdersOfAnEndedSessionAreNotSwapped(t *testing.T) {
	l := start(t)
	b := l.as(t, "configure")
	b.get(editorPath)
	l.pushed(t, version8(`options="--password=opensesame -x"`, `passwd="first"`))
	editor := b.form(editorPath, editorPath)
	l.endSessions()
	b = l.as(t, "configure")
	if page := b.submit(formIn(t, b.submit(editor), editorPath)); !strings.Contains(page, "not a valid password placeholder") {
		t.Errorf("the page is\n%s", page)
	}
}

func TestLogoutInAnOlderTab(t *testing.T) {
	l := start(t)
	b := l.as(t, "look")
	older := b.form("/", "/logout")
	b.post("/login", "user", "look", "password", "secret")
	id := cookieOf(b)
	if page := b.submit(older); l.with(t, id) {
		t.Errorf("the session is still open:\n%s", page)
	}
}

// logIn fills in the login form that the tab shows.
func (p *tab) logIn(user string) {
	p.t.Helper()
	p.do(chromedp.SetValue(chromedp.CSS("[name=user]"), user), chromedp.SetValue(chromedp.CSS("[name=password]"), "secret"), chromedp.Click(chromedp.CSS("button.do")))
}

func TestEditorLosesNothingInABrowser(t *testing.T) {
	prereq.Long(t)
	l := start(t)
	p := l.tab(t, chromium(t), "configure", true)
	const text = `document.querySelector("textarea").value`
	p.open(editorPath)
	l.pushed(t, version8(`name="db"`, `name="db" max_restarts="6"`))
	typed := eval[string](p, text+` = `+text+`.replace('login="admin"', 'login="root')`)
	p.click("button.do")
	l.endSessions()
	p.click("button.do")
	p.logIn("configure")
	if got := eval[string](p, text); got != typed {
		t.Fatalf("the editor holds\n%s\nwant\n%s", got, typed)
	}
	eval[string](p, text+` = `+text+`.replace('login="root', 'login="root"')`)
	p.click("button.do")
	p.click("button.do")
	var done string
	waitFor(t, func() bool { done += l.take(); return done != "" })
	if !containsAll(done, []string{`login="root"`, `max_restarts="6"`, "hunter2"}) {
		t.Errorf("pushed is %s", done)
	}
}
