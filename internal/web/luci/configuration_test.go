package luci

import (
	"context"
	"html"
	"regexp"
	"strings"
	"testing"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
)

const running = `<?xml version="1.0"?>
<!-- ours & "theirs" -->
<cluster name="alpha" config_version="7">
	<clusternodes>
		<clusternode name="node1" nodeid="1"><fence><method name="1"><device name="bmc" options="--password=opensesame -x"/></method></fence></clusternode>
		<clusternode name="node2" nodeid="2"><fence><method name="1"><device name="bmc"/></method></fence></clusternode>
		<clusternode name="node3" nodeid="3"><fence><method name="1"><device name="bmc"/></method></fence></clusternode>
	</clusternodes>
	<fencedevices>
		<fencedevice name="bmc" agent="fence_ipmilan" ipaddr="192.0.2.9" login="admin" passwd='hunter2"&lt;'/>
	</fencedevices>
	<rm><vm name="web"/><vm name="db" autostart="0"/></rm>
</cluster>
`

func (f *fake) Config(_ context.Context, version int) (wire.ConfigText, error) {
	if version == 6 {
		return wire.ConfigText{Version: 6, Text: []byte(strings.NewReplacer("hunter2", "longgone", `"7"`, `"6"`).Replace(running))}, nil
	}
	if version == 5 {
		return wire.ConfigText{Version: 5, Text: []byte(strings.NewReplacer(`<vm name="web"/>`, `<vm name="old"/>`, `"7"`, `"5"`).Replace(running))}, nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.config != "" && version != 7 {
		return wire.ConfigText{Version: 8, Text: []byte(f.config)}, nil
	}
	return wire.ConfigText{Version: 7, Text: []byte(running)}, nil
}

func (f *fake) Update(_ context.Context, _, _ string, text []byte) (wire.UpdateAnswer, error) {
	f.do("update", string(text))
	return wire.UpdateAnswer{From: 7, To: 8, Nodes: []wire.NodeProblem{{Node: "node2", Problem: "it is away"}}}, nil
}

func (f *fake) Examine(context.Context) (wire.ExamineAnswer, error) {
	return wire.ExamineAnswer{Nodes: []cluster.Examination{{Node: sample().Members[0].Name, Findings: []cluster.Finding{
		{Severity: cluster.FoundWarning, Node: "node1", Check: "old code", Text: "corosync runs old code"},
		{Severity: cluster.FoundAdvice, Node: "node1", Text: "could be better"},
		{Severity: cluster.FoundError, Node: "node1", Text: "is broken", Command: "mend it"}}}}}, nil
}

// edited is the text in a page's form, as a browser sends it, and what tells of which
// draft it is.
func edited(t *testing.T, page string) (text, seen string) {
	t.Helper()
	m := regexp.MustCompile(`(?s)name="seen" value="([^"]*)".*<textarea[^>]*>\n(.*)</textarea>`).FindStringSubmatch(page)
	if m == nil {
		t.Fatalf("no text in\n%s", page)
	}
	return strings.ReplaceAll(html.UnescapeString(m[2]), "\n", "\r\n"), m[1]
}

// seen is what tells a push what was reviewed.
func seen(t *testing.T, page string) string {
	t.Helper()
	m := regexp.MustCompile(`action="/configuration/push".*name="seen" value="([^"]*)"`).FindStringSubmatch(page)
	if m == nil {
		t.Fatalf("nothing to push in\n%s", page)
	}
	return m[1]
}

// plain is a text without the blanks that ccs_tool, too, writes otherwise.
func plain(text string) string {
	return strings.NewReplacer("> <", "><", `"hunter2&quot;&lt;"`, `'hunter2"&lt;'`).Replace(strings.Join(strings.Fields(text), " "))
}

func TestConfigurationAsAText(t *testing.T) {
	l := start(t)
	b := l.as(t, "configure")
	_, page := b.get("/configuration/text")
	text, was := edited(t, page)
	if strings.Contains(page, "hunter2") || strings.Contains(page, "opensesame") || !strings.Contains(text, `passwd="***2***"`) {
		t.Errorf("passwords are shown:\n%s", page)
	}
	write := func(text string) string {
		_, page := b.post("/configuration/text", "token", b.token(), "seen", was, "text", text)
		return page
	}
	for what, c := range map[string]struct{ text, message string }{
		"nothing":                 {text, "<p>No changes.</p>"},
		"what is no XML":          {"<cluster", "cluster.conf:1"},
		"an unknown placeholder":  {strings.Replace(text, "***2***", "***9***", 1), "is not a valid password placeholder"},
		"a placeholder with more": {strings.Replace(text, "***2***", "***2***x", 1), "is not a valid password placeholder"},
		"no cluster":              {"", "cluster.conf"},
	} {
		if page := write(c.text); !strings.Contains(page, c.message) || strings.Contains(page, "hunter2") || l.take() != "" {
			t.Errorf("%s:\n%s", what, page)
		}
	}
	page = write(strings.Replace(text, `<vm name="web"/>`, `<vm name="web"/><vm name="mail"/>`, 1))
	if !strings.Contains(page, "vm:mail added") || !strings.Contains(page, "will be started") || l.take() != "" {
		t.Errorf("a review shows\n%s", page)
	}
	if _, other := b.post("/configuration/push", "token", b.token(), "seen", "7-00"); !strings.Contains(other, "Nothing was pushed") || l.take() != "" {
		t.Errorf("what was not seen is pushed:\n%s", other)
	}
	b.post("/configuration/push", "token", b.token(), "seen", seen(t, page))
	page = b.ended()
	want := "update " + strings.Join(strings.Fields(strings.NewReplacer(`"7"`, `"8"`, `<vm name="web"/>`, `<vm name="web"/><vm name="mail"/>`).Replace(running)), " ")
	if got := l.take(); got != want || !strings.Contains(page, "node2 rejected the configuration: it is away") {
		t.Errorf("pushed\n%s\nwant\n%s\nthe page:\n%s", got, want, page)
	}
	if _, page := b.get("/configuration"); strings.Contains(page, "not pushed yet") {
		t.Errorf("what was pushed is still to be pushed:\n%s", page)
	}
}

// Each kind of element has a form, and only what was changed in it is changed.
func TestConfigurationSpeaksPlainly(t *testing.T) {
	b := start(t).as(t, "configure")
	if _, page := b.get("/configuration"); !strings.Contains(page, "membership protocol (totem)") {
		t.Errorf("the settings have only their tags:\n%s", page)
	}
	if _, page := b.get(link("/configuration/element", "at", "rm/vm=web")); !strings.Contains(page, "max_restarts") || strings.Contains(page, "apache") {
		t.Errorf("the form of a VM:\n%s", page)
	}
}

func TestForms(t *testing.T) {
	l := start(t)
	b := l.as(t, "configure")
	device := link("/configuration/element", "at", "fencedevices/fencedevice=bmc")
	if _, page := b.get(device); strings.Contains(page, "hunter2") || !strings.Contains(page, `type="password" id="passwd"`) || !strings.Contains(page, `value="192.0.2.9"`) {
		t.Errorf("the form of a device:\n%s", page)
	}
	save := func(pairs ...string) {
		t.Helper()
		if status, page := b.post("/configuration/element", append([]string{"token", b.token()}, pairs...)...); status != 200 || strings.Contains(page, "hunter2") {
			t.Fatalf("%v: %d\n%s", pairs, status, page)
		}
	}
	save("at", "fencedevices/fencedevice=bmc", "field", "ipaddr", "was.ipaddr", "192.0.2.9", "is.ipaddr", "192.0.2.10")
	save("at", "fencedevices/fencedevice=bmc", "field", "passwd", "is.passwd", "")
	save("at", "fencedevices/fencedevice=bmc", "other", "lanplus", "other value", name("1"))
	save("at", "rm/vm=db", "field", "autostart", "was.autostart", "0", "is.autostart", "")
	save("at", "rm/failoverdomains", "new", "failoverdomain", "field", "name", "is.name", "front")
	save("at", "rm/failoverdomains/failoverdomain=front", "new", "failoverdomainnode", "field", "name", "is.name", "node1")
	save("at", "clusternodes/clusternode=node2", "new", "method", "in", "fence", "field", "name", "is.name", "2")
	save("at", "totem", "field", "token", "is.token", "3000")
	if status, page := b.post("/configuration/remove", "token", b.token(), "at", "rm/vm=web"); status != 200 || !strings.Contains(page, "Your draft has 7 changes.") || l.take() != "" {
		t.Errorf("a removal: %d\n%s", status, page)
	}
	_, page := b.get("/configuration/review")
	if !strings.Contains(page, "vm:web removed") {
		t.Errorf("the review:\n%s", page)
	}
	b.post("/configuration/push", "token", b.token(), "seen", seen(t, page))
	b.ended()
	got := plain(l.take())
	for _, want := range []string{`ipaddr="192.0.2.10" login="admin" passwd='hunter2"&lt;' lanplus="1&lt;b&gt;&quot;&amp;'"/>`, `<vm name="db"/>`, `<failoverdomain name="front"><failoverdomainnode name="node1"/></failoverdomain>`,
		`<method name="1"><device name="bmc"/></method><method name="2"/>`, `<totem token="3000"/>`, `<!-- ours & "theirs" -->`, `config_version="8"`} {
		if !strings.Contains(got, want) {
			t.Errorf("%s is missing in\n%s", want, got)
		}
	}
	for _, at := range []string{"rm/vm=none", "", "rm/vm=db,7", "%zz=1", "../x=y"} {
		if status, _ := b.post("/configuration/remove", "token", b.token(), "at", at); status != 404 && status != 400 {
			t.Errorf("%q is removed: %d", at, status)
		}
	}
}

// Another administrator pushes while one edits: nothing of either is lost, and what is
// pushed then was seen.
func TestTwoAdministrators(t *testing.T) {
	l := start(t)
	a, b := l.as(t, "configure"), l.as(t, "configure")
	a.post("/configuration/element", "token", a.token(), "at", "rm/vm=web", "field", "domain", "is.domain", "mine")
	_, page := b.get("/configuration/text")
	text, was := edited(t, page)
	_, page = a.get("/configuration/review")
	before := seen(t, page)
	l.pushed(t, strings.NewReplacer(`"7"`, `"8"`, `<vm name="db" autostart="0"/>`, `<vm name="theirs"/>`).Replace(running))
	_, page = a.post("/configuration/push", "token", a.token(), "seen", before)
	if !strings.Contains(page, "Version 8 was activated while you were editing") || !strings.Contains(page, "Nothing was pushed") || l.take() != "" {
		t.Errorf("a push over another one:\n%s", page)
	}
	a.post("/configuration/push", "token", a.token(), "seen", seen(t, page))
	a.ended()
	if got := plain(l.take()); !strings.Contains(got, `config_version="9"`) || !strings.Contains(got, `<vm name="web" domain="mine"/><vm name="theirs"/>`) {
		t.Errorf("pushed\n%s", got)
	}
	_, page = b.post("/configuration/text", "token", b.token(), "seen", was, "text", strings.Replace(text, `name="web"`, `name="web" domain="text"`, 1))
	if !strings.Contains(page, "vm:web: domain") || strings.Contains(page, "theirs removed") {
		t.Errorf("a text made from an older version:\n%s", page)
	}
}

// pushed has another version be in force.
func (f *fake) pushed(t *testing.T, text string) {
	t.Helper()
	f.mu.Lock()
	defer f.mu.Unlock()
	f.config = text
}

func TestGoBack(t *testing.T) {
	l := start(t)
	b := l.as(t, "configure")
	for version, want := range map[string]string{"5": "vm:old added", "6": "passwd"} { // 6 has other passwords
		b.post("/configuration/discard", "token", b.token())
		_, page := b.post("/configuration/back", "token", b.token(), "version", version)
		if !strings.Contains(page, "restores version "+version) || !strings.Contains(page, want) || strings.Contains(page, "longgone") || strings.Contains(page, "hunter2") {
			t.Errorf("version %s:\n%s", version, page)
		}
	}
	if _, page := b.get("/configuration/text"); strings.Contains(page, "longgone") {
		t.Errorf("an old password is shown:\n%s", page)
	}
	for _, version := range []string{"", "-1", "x"} {
		if status, _ := b.post("/configuration/back", "token", b.token(), "version", version); status != 400 {
			t.Errorf("version %q: %d", version, status)
		}
	}
}

func TestConfigurationIsForAdministrators(t *testing.T) {
	l := start(t)
	b := l.as(t, "operate")
	for _, path := range []string{"/configuration", "/configuration/text", "/configuration/review", "/configuration/element?at=rm/vm=web"} {
		if status, page := b.get(path); status != 403 || strings.Contains(page, "bmc") {
			t.Errorf("an operator gets %s: %d\n%s", path, status, page)
		}
	}
	for _, path := range []string{"element", "remove", "text", "back", "push"} {
		if status, page := b.post("/configuration/"+path, "token", b.token(), "at", "rm/vm=web", "version", "5", "text", running); status != 403 || strings.Contains(page, "hunter2") || l.take() != "" {
			t.Errorf("%s by an operator: %d\n%s", path, status, page)
		}
	}
}

func TestExamineShowsTheWorstFirst(t *testing.T) {
	l := start(t)
	b := l.as(t, "configure")
	if _, page := b.get("/doctor"); strings.Contains(page, "nothing is wrong") {
		t.Error("nothing is wrong, and nothing was examined")
	}
	b.post("/examine", "token", b.token())
	b.ended()
	_, page := b.get("/doctor")
	broken, better := strings.Index(page, "is broken"), strings.Index(page, "could be better")
	if broken < 0 || better < broken || !strings.Contains(page, "<code>mend it</code>") {
		t.Errorf("findings:\n%s", page)
	}
}

// A token of totem is a time, and one of a fence device a secret.
func TestTokensThatAreSecrets(t *testing.T) {
	var m masker
	const text = `<cluster name="a" config_version="1"><totem consensus='>' token="3000"/><cman keyfile="/k"/><fencedevices><fencedevice name="x" agent="y" token="tok"/></fencedevices></cluster>`
	if got, want := m.mask(text), strings.Replace(text, `"tok"`, `"***1***"`, 1); got != want {
		t.Errorf("shown is\n%s\nwant\n%s", got, want)
	}
}

func TestReviewAndReleaseNameEveryStart(t *testing.T) {
	l := start(t)
	st := sample()
	st.Services = []cluster.Service{{Name: "vm:web", State: cluster.Started, Owner: 1}, {Name: "vm:db", State: cluster.Stopped}}
	l.setStatus(t, st)
	l.pushed(t, version8(` autostart="0"`, ""))
	b := l.as(t, "configure")
	_, page := b.post("/protect", "token", b.token(), "guest", name("guest"))
	if !strings.Contains(page, `<td>vm:db is stopped</td><td class="bad">WILL BE STARTED`) {
		t.Errorf("the review does not name the start:\n%s", page)
	}
	if _, page := b.get("/configuration"); !strings.Contains(page, "Your draft has 1 change.") {
		t.Errorf("the start counts as a change:\n%s", page)
	}
	for service, want := range map[string]bool{"vm:web": true, "vm:db": false} {
		if status, page := b.get("/release?service=" + service); status != 200 || strings.Contains(page, "vm:db is stopped (WILL BE STARTED") != want {
			t.Errorf("the release of %s names the start of vm:db: %v\n%s", service, !want, page)
		}
	}
}

func TestSummaryCountsHiddenAttributes(t *testing.T) {
	l := start(t)
	l.pushed(t, strings.Replace(running, `<vm name="web"/>`, `<vm name="web" autostart="1" exclusive="0" recovery="restart" migrate="live" max_restarts="3"/>`, 1))
	_, page := l.as(t, "configure").get("/configuration")
	if !containsAll(page, []string{"migrate live, and 1 more", "login admin, and 1 more"}) || strings.Contains(page, "hunter2") {
		t.Errorf("the page is\n%s", page)
	}
}

func (f *fake) TryConfig(_ context.Context, text []byte) (a wire.TryAnswer, err error) {
	if strings.Contains(string(text), "mistyped") {
		a.Problems = []string{"the BMC rejects the password"}
	}
	return a, nil
}

func TestPushIsTestedFirst(t *testing.T) {
	l := start(t)
	b := l.as(t, "configure")
	_, page := b.get("/configuration/text")
	text, was := edited(t, page)
	_, page = b.post("/configuration/text", "token", b.token(), "seen", was, "text", strings.Replace(text, "***2***", "mistyped", 1))
	for i, accept := range []string{"1", "", "1"} { // only a failure that was shown can be accepted
		b.post("/configuration/push", "token", b.token(), "seen", seen(t, page), "accept", accept)
		if result := b.ended(); !strings.Contains(result, "rejects the password") || (l.take() != "") != (i == 2) {
			t.Fatalf("push %d:\n%s", i, result)
		}
		if _, page = b.get("/configuration/review"); strings.Contains(page, "Accept the failed tests") != (i < 2) {
			t.Fatalf("review after push %d:\n%s", i, page)
		}
	}
}
