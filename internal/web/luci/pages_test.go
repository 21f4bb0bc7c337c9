package luci

import (
	"html"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/model/cluster"
)

// Each page that can be reached is shown, and whatever a name holds is text.
func TestNamesAreText(t *testing.T) {
	l := start(t)
	l.pushed(t, marked())
	b := l.as(t, "configure")
	b.post("/act", "token", b.token(), "verb", "restart", "service", name("vm:web"))
	b.post("/rehearse", "token", b.token())
	seen := map[string]bool{}
	todo := []string{"/", "/shutdown", link("/try", "verb", "restart", "service", "service:a") + "&service=" + url.QueryEscape(name("vm:web")), link("/try", "verb", "migrate", "service", name("vm:web"), "node", name("node3")), link("/service", "name", "<b>"), link("/try", "verb", "<b>")}
	for len(todo) > 0 {
		path := todo[0]
		todo = todo[1:]
		if seen[path] || strings.HasPrefix(path, "/screenshot") {
			continue
		}
		seen[path] = true
		status, text := b.get(path)
		missing := path == "/service?name=%3Cb%3E" || path == "/try?verb=%3Cb%3E"
		if status != 200 && !missing {
			t.Errorf("%s: %d\n%s", path, status, text)
		}
		if strings.Contains(text, "<b>") || strings.Contains(text, "ZgotmplZ") {
			t.Errorf("%s takes a name for HTML:\n%s", path, text)
		}
		if !strings.HasPrefix(path, "/assets/") && !strings.Contains(text, "&lt;b&gt;") {
			t.Errorf("%s shows no name:\n%s", path, text)
		}
		todo = append(todo, links(text)...)
	}
	for _, path := range []string{link("/release", "service", name("vm:web")), link("/service", "name", name("vm:db")), link("/node", "name", name("node2")), "/vms", "/fencing", "/history", "/tasks", "/assets/luci.css"} {
		if !seen[path] {
			t.Errorf("nothing leads to %s", path)
		}
	}
}

// marked is the configuration of the sample, with its names.
func marked() string {
	quote := func(s string) string { return html.EscapeString(name(s)) }
	return `<cluster name="` + quote("alpha") + `" config_version="8"><clusternodes><clusternode name="` + quote("node1") + `" nodeid="1"/><clusternode name="` + quote("node2") +
		`" nodeid="2"/><clusternode name="` + quote("node3") + `" nodeid="3"/></clusternodes><rm><resources><ip address="` + quote("192.0.2.1") + `"/></resources><vm name="` + quote("web") + `"/><vm name="` + quote("db") +
		`"/><service name="a"><script name="` + quote("s") + `" file="` + quote("/f") + `"/></service></rm></cluster>`
}

// What each role is offered, and what it gets when it asks all the same.
func TestRolesAndButtons(t *testing.T) {
	l := start(t)
	web, node, victim := name("vm:web"), name("node1"), name("node2")
	buttons := []struct {
		page, offer string
		path        string
		form        []string
		done        string
		takes       string
	}{
		{link("/service", "name", web), `value="migrate"`, "/act", []string{"verb", "migrate", "service", web, "node", name("node3")}, "migrate " + web + " 3", "operate"},
		{link("/service", "name", web), `action="/abort"`, "/abort", []string{"service", web}, "abort " + web, "operate"},
		{link("/service", "name", web), `value="relocate"`, "/act", []string{"verb", "relocate", "service", web}, "relocate " + web + " 0", "operate"},
		{link("/service", "name", web), `value="restart"`, "/act", []string{"verb", "restart", "service", web}, "restart " + web + " 0", "operate"},
		{link("/service", "name", web), `value="stop"`, "/act", []string{"verb", "stop", "service", web}, "stop " + web + " 0", "operate"},
		{link("/service", "name", web), `value="disable"`, "/act", []string{"verb", "disable", "service", web}, "disable " + web + " 0", "operate"},
		{link("/service", "name", web), `value="freeze"`, "/act", []string{"verb", "freeze", "service", web}, "freeze " + web + " 0", "operate"},
		{link("/service", "name", name("vm:db")), `value="unfreeze"`, "/act", []string{"verb", "unfreeze", "service", name("vm:db")}, "unfreeze " + name("vm:db") + " 0", "operate"},
		{link("/service", "name", "service:a"), `value="enable"`, "/act", []string{"verb", "enable", "service", "service:a"}, "enable service:a 0", "operate"},
		{link("/node", "name", node), `value="drain"`, "/act", []string{"verb", "drain", "node", node}, "drain 1", "operate"},
		{link("/node", "name", victim), `value="undrain"`, "/act", []string{"verb", "undrain", "node", victim}, "undrain 2", "operate"},
		{"/vms", `name="service"`, "/act", []string{"verb", "freeze", "service", web, "service", "service:a"}, "freeze " + web + " 0; freeze service:a 0", "operate"},
		{"/", `value="lock"`, "/act", []string{"verb", "lock"}, "lock 0", "operate"},
		{"/fencing", `action="/rehearse"`, "/rehearse", nil, "rehearse", "operate"},
		{link("/node", "name", node), `action="/leave"`, "/leave", []string{"node", node, "typed", node}, "leave {false false false}", "configure"},
		{link("/node", "name", name("node3")), `action="/fence"`, "/fence", []string{"node", name("node3"), "typed", name("node3")}, "fence " + name("node3"), "configure"},
		{"/fencing", `action="/ack"`, "/ack", []string{"node", victim, "typed", victim}, "ack " + victim, "configure"},
	}
	rank := map[string]int{"look": 0, "operate": 1, "configure": 2}
	for role := range rank {
		b := l.as(t, role)
		token := b.token()
		for _, c := range buttons {
			may := rank[role] >= rank[c.takes]
			if _, text := b.get(c.page); strings.Contains(text, c.offer) != may {
				t.Errorf("%s is offered %s on %s: %v; want %v", role, c.offer, c.page, !may, may)
			}
			b.post(c.path, append([]string{"token", token}, c.form...)...)
			want := ""
			if may {
				want = c.done
			}
			text := b.ended()
			if got := l.take(); got != want {
				t.Errorf("%s sends %v: cmand has done %q; want %q", role, c.form, got, want)
			}
			if denied := strings.Contains(text, "ermission denied"); denied == may {
				t.Errorf("%s sends %v, and is denied it: %v", role, c.form, denied)
			}
		}
	}
}

// waitFor asks until it is so; the test's own time-out bounds that.
func waitFor(t testing.TB, so func() bool) {
	t.Helper()
	for began := time.Now(); !so(); {
		if time.Since(began) > 2*stepLimit {
			t.Fatal("the condition did not become true")
		}
		time.Sleep(20 * time.Millisecond)
	}
}

// The steps, the reasons and the button that confirms are on one page, and getting it
// changes nothing.
func TestNothingHappensBeforeItIsConfirmed(t *testing.T) {
	l := start(t)
	b := l.as(t, "operate")
	_, text := b.get(link("/try", "verb", "migrate", "service", name("vm:web"), "node", name("node3")))
	for _, want := range []string{"stop it", "mind", "preferred", `action="/act"`, "Migrate vm:web"} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is missing in\n%s", want, text)
		}
	}
	if done := l.take(); done != "" {
		t.Errorf("a look has done %q", done)
	}
	if status, text := l.as(t, "look").get(link("/try", "verb", "drain", "node", name("node1"))); status != 403 || !strings.Contains(text, "group cluster") {
		t.Errorf("who may look gets %d\n%s", status, text)
	}
}

func TestFencingIsAcknowledgedWithTheName(t *testing.T) {
	l := start(t)
	b := l.as(t, "configure")
	for _, c := range []struct{ node, typed string }{{name("node2"), ""}, {name("node2"), "node2"}, {name("node1"), name("node1")}, {"node9", "node9"}} {
		if status, _ := b.post("/ack", "token", b.token(), "node", c.node, "typed", c.typed); status < 400 || l.take() != "" {
			t.Errorf("%+v is taken: %d", c, status)
		}
		if status, _ := b.post("/leave", "token", b.token(), "node", c.node, "typed", c.typed); c.node != name("node1") && (status < 400 || l.take() != "") {
			t.Errorf("%+v leaves: %d", c, status)
		}
		l.take()
	}
}

// A cmand that hangs keeps no page waiting, and what is shown says how old it is.
func TestCmandHangs(t *testing.T) {
	l := start(t)
	b := l.as(t, "operate")
	b.get("/")
	hangs := make(chan struct{})
	l.mu.Lock()
	l.hangs = hangs
	l.mu.Unlock()
	defer close(hangs)
	l.site.feed.check(t.Context())
	for _, path := range []string{"/", link("/service", "name", name("vm:web")), link("/node", "name", name("node1")), "/fencing"} {
		status, text := b.get(path)
		if status != 200 || !containsAll(text, []string{"is not responding.", "This page shows the state at"}) || !strings.Contains(text, "node1") {
			t.Errorf("%s: %d\n%s", path, status, text)
		}
	}
}

func TestLoginLeadsToThePageThatWasAskedFor(t *testing.T) {
	l := start(t)
	path := link("/service", "name", name("vm:web"))
	b := l.browser(t)
	answer, err := b.Get(l.url + path)
	if err != nil {
		t.Fatal(err)
	}
	answer.Body.Close()
	to := answer.Request.URL.Query().Get("to")
	if answer.Request.URL.Path != "/login" || to != path {
		t.Fatalf("%s leads to %s", path, answer.Request.URL)
	}
	answer, err = b.PostForm(l.url+"/login", url.Values{"user": {"look"}, "password": {"secret"}, "to": {to}})
	if err != nil {
		t.Fatal(err)
	}
	answer.Body.Close()
	if got := answer.Request.URL.RequestURI(); got != path {
		t.Errorf("after the login comes %s; want %s", got, path)
	}
	for _, to := range []string{"", "//evil.example", `/\evil.example`, "https://evil.example/", "evil", "javascript:alert(1)", "/\t/evil.example", "/\r\nSet-Cookie: a=b"} {
		if got := localPath(to); got != "/" {
			t.Errorf("the login leads from %q to %q", to, got)
		}
	}
}

// What waits for a fencing says so wherever one looks, and was on its node until that was lost.
func TestServiceWaitsForFencing(t *testing.T) {
	l := start(t)
	lost := time.Now().Add(-10 * time.Second).Unix()
	l.setStatus(t, cluster.Status{Quorate: true, Local: 1,
		Members: []cluster.Member{{Name: "node1", ID: 1, Configured: true, Online: true, Manager: true}, {Name: "node2", ID: 2, Configured: true}},
		Services: []cluster.Service{{Name: "vm:web", State: cluster.Recoverable, LastOwner: 2, LastTransition: lost - 30,
			Failure: &cluster.ResourceFailure{Resource: "vm:web", Operation: "status", Node: 2}}, {Name: "vm:off", State: cluster.Disabled, LastOwner: 2}},
		Fencing: []cluster.Fencing{{Node: 2, Since: lost, Attempts: 1, LastError: "no route"}}})
	b := l.as(t, "look")
	for path, want := range map[string][]string{
		"/":                      {"may still be running on node2", `title="may still be running here"`, "node2 cannot be fenced: no route", "last seen here, may still be running"},
		"/service?name=vm%3Aweb": {"may still be running on node2", `href="/fencing"`},
		"/node?name=node2":       {`may still be running on this node, and cannot fail over until it is fenced: <a href="/service?name=vm%3Aweb">vm:web</a></p>`},
		"/fencing":               {"may still be running", "no route"},
	} {
		if _, text := b.get(path); !containsAll(text, want) {
			t.Errorf("%s lacks one of %q:\n%s", path, want, text)
		} else if claim := regexp.MustCompile(`nowhere|not running|is down`).FindString(text); claim != "" {
			t.Errorf("%s says %q although node2 is not fenced", path, claim)
		}
	}
	p, _ := l.site.feed.now(t.Context())
	stays, _ := p.stays([]cluster.Entry{{Service: "vm:web", What: "start", To: 2, Ended: (lost - 30) * 1000}}, 0, time.Now().UnixMilli())
	if len(stays) != 1 || stays[0].To != lost*1000 {
		t.Errorf("it was on %+v; want until %d", stays, lost*1000)
	}
}
