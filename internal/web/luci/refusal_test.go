package luci

import (
	"html"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"fangnetz/internal/testing/prereq"
)

func TestIgnoredValueIsRefusedAtItsField(t *testing.T) {
	l := start(t)
	l.pushed(t, version8("<rm>", `<rm><failoverdomains><failoverdomain name="front"/></failoverdomains>`))
	b := l.as(t, "configure")
	at := func(path string, more ...string) string {
		return link(elementForm, append([]string{"at", path}, more...)...)
	}
	for _, c := range []struct {
		page, want string
		typed      []string
	}{
		{webForm, `"abc" is not a number`, []string{"is.max_restarts", "abc", "is.after", "vm:db"}},
		{webForm, "-3 is treated as no limit", []string{"is.max_restarts", "-3"}},
		{webForm, "-1 is treated as 0", []string{"is.exclusive", "-1"}},
		{webForm, "is read as 3630 seconds", []string{"is.restart_expire_time", "1h30"}},
		{webForm, "not a valid attribute name", []string{"other", "a b", "other value", "c", "is.max_restarts", "4", "is.ready_delay", "5"}},
		{at("totem"), `"5s" is ignored`, []string{"is.token", "5s"}},
		{at("totem"), "unknown attribute tokken", []string{"other", "tokken", "other value", "3000"}},
		{at("rm"), "0 is ignored", []string{"is.max_starts", "0"}},
		{at("rm/failoverdomains", "new", "failoverdomain"), "duplicate failoverdomain", []string{"is.name", "Front", "is.ordered", "1"}},
		{at("rm", "new", "vm"), "defined twice", []string{"is.name", "web"}},
		{at("rm/resources", "new", "ip"), "192.0.2.511", []string{"is.address", "192.0.2.511"}},
		{at("fencedevices", "new", "fencedevice", "agent", "fence_x"), "duplicate fencedevice", []string{"is.name", "bmc", "other", "login", "other value", "me"}},
	} {
		page := b.submit(b.form(c.page, elementForm), c.typed...)
		if !strings.Contains(html.UnescapeString(page), c.want) || strings.Contains(page, "Your draft") {
			t.Errorf("%v: the page lacks %q, or has saved it:\n%s", c.typed, c.want, page)
			b.post("/configuration/discard", "token", b.token())
			continue
		}
		form := formIn(t, page, elementForm)
		for i := 0; i < len(c.typed); i += 2 {
			if got := form.fields.Get(c.typed[i]); got != c.typed[i+1] {
				t.Errorf("%v: the field %s holds %q", c.typed, c.typed[i], got)
			}
		}
	}
	refused := formIn(t, b.submit(b.form(webForm, elementForm), "is.max_restarts", "abc", "is.ready_delay", "5"), elementForm)
	b.submit(refused, "is.max_restarts", "4")
	if got := l.pushDraft(b); !containsAll(got, []string{`max_restarts="4"`, `ready_delay="5"`}) {
		t.Errorf("after the correction, pushed is %s", got)
	}
}

func TestIgnoredEntryIsNotCalledFormatting(t *testing.T) {
	b := start(t).as(t, "configure")
	editor := b.form(editorPath, editorPath)
	if page := b.submit(editor, "text", editor.replaced(t, "</rm>", `<vm name="web"/></rm>`)); !strings.Contains(page, "only entries that the cluster ignores") {
		t.Errorf("the review is\n%s", page)
	}
}

func TestAddedElementsGetTheirOwnLines(t *testing.T) {
	l := start(t)
	l.pushed(t, scene)
	b := l.as(t, "configure")
	for _, add := range [][3]string{{"rm/failoverdomains", "failoverdomain", "back"}, {"rm/failoverdomains/failoverdomain=back", "failoverdomainnode", "node1.example.com"}} {
		b.submit(b.form(link(elementForm, "at", add[0], "new", add[1]), elementForm), "is.name", add[2])
	}
	const want = "</failoverdomain>\n      <failoverdomain name=\"back\">\n      \t<failoverdomainnode name=\"node1.example.com\"/>\n      </failoverdomain>\n    </failoverdomains>"
	if got := b.form(editorPath, editorPath).fields.Get("text"); !strings.Contains(got, want) {
		t.Errorf("the text is\n%s", got)
	}
}

func TestRefusedValueAndLineNumbersInABrowser(t *testing.T) {
	prereq.Long(t)
	l := start(t)
	p := l.tab(t, chromium(t), "configure", true)
	p.open(webForm)
	p.do(chromedp.SetValue(chromedp.CSS("#max_restarts"), "abc"), chromedp.SetValue(chromedp.CSS("#after"), "vm:db"), chromedp.Click(chromedp.CSS("button.do")))
	if !eval[bool](p, `document.querySelector("#max_restarts")?.parentNode.innerText.includes("not a number") && document.querySelector("#after").value == "vm:db"`) {
		t.Errorf("the form is\n%s", p.text())
	}
	p.open(editorPath)
	const aligned = `(numbers => numbers != null && Math.abs(numbers.offsetHeight - numbers.nextSibling.offsetHeight) < 18 && numbers.offsetTop == numbers.nextSibling.offsetTop)(document.querySelector(".editor pre"))`
	if !eval[bool](p, aligned) {
		t.Error("the line numbers do not match the text")
	}
}

func TestWrongRootLeavesAWayOut(t *testing.T) {
	b := start(t).as(t, "configure")
	b.submit(b.form(editorPath, editorPath), "text", `<clustre name="alpha" config_version="7"/>`)
	if got := b.sees("/configuration"); !strings.Contains(got, "Discard draft") && !strings.Contains(got, "VM web") {
		t.Errorf("the draft is kept, and cannot be discarded: %s", got)
	}
}
