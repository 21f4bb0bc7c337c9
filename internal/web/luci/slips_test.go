package luci

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"fangnetz/internal/testing/prereq"
)

// The version is active before its push has cleared the draft.
func TestOwnVersionIsNoConcurrentUpdate(t *testing.T) {
	l := start(t)
	b := l.as(t, "configure")
	editor := b.form(editorPath, editorPath)
	b.submit(editor, "text", editor.replaced(t, `name="web"`, `name="web" max_restarts="2"`))
	l.pushed(t, version8(`name="web"`, `name="web" max_restarts="2"`))
	if got := b.sees("/configuration"); strings.Contains(got, "while you were editing") || strings.Contains(got, "Your draft") {
		t.Errorf("the page is %s", got)
	}
}

func TestOwnVersionInABrowser(t *testing.T) {
	prereq.Long(t)
	l := start(t)
	p := l.tab(t, chromium(t), "configure", true)
	p.open(editorPath)
	eval[string](p, `(e => e.value = e.value.replace('name="web"', 'name="web" max_restarts="2"'))(document.querySelector("textarea"))`)
	p.click("button.do")
	p.open("/configuration")
	p.shows("Your draft has 1 change")
	l.pushed(t, version8(`name="web"`, `name="web" max_restarts="2"`))
	p.open("/configuration")
	p.lacks("while you were editing", "Your draft")
}

func TestTypedPasswordIsNotSentBack(t *testing.T) {
	b := start(t).as(t, "configure")
	device := link(elementForm, "at", "fencedevices/fencedevice=bmc")
	for _, typed := range [][]string{
		{device, "is.passwd", "swordfish", "is.name", "bmc "},
		{device, "other", "snmp_priv_passwd", "other value", "swordfish", "is.name", "bmc "},
		{webForm, "is.status_program", "PW=swordfish check", "is.max_restarts", "abc"},
	} {
		if page := b.submit(b.form(typed[0], elementForm), typed[1:]...); strings.Contains(page, "swordfish") || !strings.Contains(page, retype) {
			t.Errorf("%v: the page is\n%s", typed, page)
		}
	}
}

func TestSlipsInABrowser(t *testing.T) {
	prereq.Long(t)
	l := start(t)
	l.pushed(t, scene)
	s := &screens{tab: l.tab(t, chromium(t), "configure", true)}
	device := link(elementForm, "at", "fencedevices/fencedevice=bmc1")
	for _, c := range []struct{ page, field, value, want string }{
		{webForm, "after", "vm:nope", "which does not exist"},
		{webForm, "name", "wiki", "defined twice"},
		{webForm, "name", "web ", "ends with a space"},
		{webForm, "max_restarts", "abc", "is not a number"},
		{link(elementForm, "at", "clusternodes/clusternode=node1.example.com"), "name", "node2.example.com", "duplicate clusternode"},
		{device, "cipher", "abc", "is not a number"},
	} {
		s.open(c.page)
		s.fill(c.field, c.value)
		if c.page == device {
			s.fill("passwd", "swordfish")
		}
		s.follow("Save")
		if got := eval[string](s.tab, fmt.Sprintf(`document.getElementById(%q)?.parentNode.innerText ?? ""`, c.field)); !strings.Contains(got, c.want) {
			t.Errorf("%s=%q: the field says %q; want %q", c.field, c.value, got, c.want)
		}
		s.lacks("Your draft", "using 0")
		if strings.Contains(s.text(), "swordfish") {
			t.Error("the page contains the typed password")
		}
	}
	for _, c := range [][3]string{
		{`passwd=`, `pasword=`, `cluster.conf:11: "***1***" hides a password, and cannot move to pasword`},
		{`name="bmc1" agent`, `name="bmc1 agent`, "cluster.conf:11:18: value of attribute name has no closing quote"},
	} {
		s.open(editorPath)
		eval[string](s.tab, fmt.Sprintf(`(e => e.value = e.value.replace(%q, %q))(document.querySelector("textarea"))`, c[0], c[1]))
		s.click("button.do")
		s.shows(c[2])
		s.lacks("cluster.conf:6")
	}
	for button, want := range map[string]string{"Preview for selected": "Select at least one managed VM", "Protect selected": "Select at least one unmanaged guest"} {
		s.open("/vms")
		s.do(chromedp.Evaluate[chromedp.Void](fmt.Sprintf(`[...document.querySelectorAll("button")].find(b => b.innerText.includes(%q)).click()`, button)))
		s.shows(want)
		s.shows(button)
	}
}
