package luci

import (
	"cmp"
	"strings"
	"testing"
)

func TestTextWithoutPasswords(t *testing.T) {
	for typed, want := range map[string]string{
		`<a passwd="sword fish" b="1"/>`:              `<a passwd="***" b="1"/>`,
		`<a passwd = 'sw"o>r<d x=y'/><b c="d"/>`:      `<a passwd = "***"/><b c="d"/>`,
		`<a passwd="sword fish b="1"/>`:               `<a passwd="***" b="1"/>`,
		"<a passwd=\"sword>fish/>\n<b c=\"d\"/>":      "<a passwd=\"***\"/>\n<b c=\"d\"/>",
		`<a passwd=c3dvcmQ=" b="1"/>`:                 `<a passwd="***" b="1"/>`,
		`<a passwd="sw"ord" b="1"/>`:                  `<a passwd="***" b="1"/>`,
		`<a passwd="sw" ord" b="1"/>`:                 `<a passwd="***" b="1"/>`,
		`<a b="1 passwd="swordfish"/>`:                `<a b="1 passwd="***"/>`,
		`<a b="1"passwd="swordfish"/>`:                `<a b="1"passwd="***"/>`,
		"<a b=1 passwd=swordfish\r\n c='2'>":          "<a b=1 passwd=\"***\"\r\n c='2'>",
		`<a passwd="***1***swordfish"/>`:              `<a passwd="***"/>`,
		`<vm status_program="PW=swordfish check"/>`:   `<vm status_program="***"/>`,
		`<totem token="1"/><!-- passwd="secret" -->`:  `<totem token="1"/><!-- passwd="***" -->`,
		`<a passwd="***1***" key="" login="admin"/>`:  "",
		`<totem join="60" token="3000"/><a b="c/>`:    "",
		`<!-- passwd="***1***" is the former one -->`: "",
	} {
		if got, want := textWithoutPasswords(typed), cmp.Or(want, typed); got != want {
			t.Errorf("textWithoutPasswords(%q) = %q; want %q", typed, got, want)
		}
	}
}

func TestEditorSendsNoTypedPasswordBack(t *testing.T) {
	l := start(t)
	b := l.as(t, "configure")
	for _, change := range [][]string{
		{`***2***`, "swordfish", "</rm>", "</r>"},
		{`***2***"`, "swordfish"},
		{`***2***`, "***2***swordfish"},
	} {
		editor := b.form(editorPath, editorPath)
		page := b.submit(editor, "text", editor.replaced(t, change...))
		if strings.Contains(page, "swordfish") || !strings.Contains(page, retypeText) {
			t.Errorf("%v: the page is\n%s", change, page)
		}
		editor = formIn(t, page, editorPath)
		page = b.submit(editor, "text", strings.Replace(editor.fields.Get("text"), "</r>", "</rm>", 1))
		if !strings.Contains(page, "not a valid password placeholder") {
			t.Errorf("%v: the mark of the password is not refused:\n%s", change, page)
		}
	}
}

func TestLoginSendsNoTypedPasswordBack(t *testing.T) {
	l := start(t)
	device := link(elementForm, "at", "fencedevices/fencedevice=bmc")
	for _, c := range []struct {
		page, action, notice string
		typed                []string
	}{
		{device, elementForm, retype, []string{"is.passwd", "swordfish", "is.login", "kept"}},
		{device, elementForm, retype, []string{"other", "snmp_priv_passwd", "other value", "swordfish", "is.login", "kept"}},
		{webForm, elementForm, retype, []string{"is.status_program", "PW=swordfish check", "is.domain", "kept"}},
		{editorPath, editorPath, retypeText, []string{"text", `<fencedevice login="kept" passwd="swordfish"/>`}},
	} {
		b := l.as(t, "configure")
		form := b.form(c.page, c.action)
		l.endSessions()
		login := b.submit(form, c.typed...)
		editor := b.submit(formIn(t, login, "/login"), "user", "configure", "password", "secret")
		if strings.Contains(login+editor, "swordfish") || !containsAll(editor, []string{c.notice, "kept"}) {
			t.Errorf("%v: the pages are\n%s\n%s", c.typed, login, editor)
		}
	}
}
