package luci

import (
	"context"
	"errors"
	"html"
	"io"
	"net"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/hardstop"
	"fangnetz/internal/testing/daemontest"
	"fangnetz/internal/testing/prereq"
)

// visible returns the text of a page.
func visible(page string) string {
	return html.UnescapeString(strings.Join(strings.Fields(regexp.MustCompile(`<[^>]*>`).ReplaceAllString(page, " ")), " "))
}

func (b *browser) sees(path string) string {
	b.t.Helper()
	_, page := b.get(path)
	return visible(page)
}

func TestUnknownStateIsCalledSo(t *testing.T) {
	for what, lose := range map[string]func(*feed){
		"cmand has left":      func(f *feed) { f.latest.Left = true },
		"cmand has crashed":   func(f *feed) { f.err = errors.New("gone") },
		"the node is cut off": func(f *feed) { f.latest.Status.Quorate = false },
	} {
		l := start(t)
		st := sample()
		st.Fencing, st.Services = nil, []cluster.Service{{Name: "vm:a", State: cluster.Stopped}}
		if what == "the node is cut off" {
			st.Services[0].State = cluster.Uninitialized
		}
		l.setStatus(t, st)
		b := l.as(t, "operate")
		l.feed.set(func() { lose(l.feed) })
		for path, want := range map[string]string{
			"/": "vm:a unknown", "/vms": " a unknown", "/service?name=vm:a": " unknown ", "/fencing": "to be fenced is unknown",
			link("/node", "name", name("node3")): "services of this node are unknown",
		} {
			if got := b.sees(path); !strings.Contains(got, want) || strings.Contains(got, "No node is waiting") {
				t.Errorf("%s: %s lacks %q: %s", what, path, want, got)
			}
		}
	}
}

func TestGapsAreMarked(t *testing.T) {
	past := []cluster.Entry{{What: "start", Service: "vm:a", To: 1, Ended: 1000}, {What: cluster.EntryQuorum, Result: cluster.NoQuorum, Ended: 2000},
		{What: cluster.EntryQuorum, Ended: 3000}, {What: "lock", Ended: 9000}}
	var kinds []string
	for _, e := range withGaps(past, cluster.VoteTable{Local: 1, Nodes: []cluster.Voter{{ID: 1, Joined: 5}, {ID: 2, Joined: 20}}}) {
		kinds = append(kinds, string(e.What))
	}
	if got := strings.Join(kinds, " "); got != "start quorum gap quorum gap lock" {
		t.Errorf("the history is %s", got)
	}
}

// node1 leaves, and misses the start of its VM on another node.
func TestAbsenceInABrowser(t *testing.T) {
	prereq.Long(t)
	c, l := playConfig(t, strings.Replace(scene, `ordered="1"`, `ordered="1" nofailback="1"`, 1))
	p := l.tab(t, chromium(t), "root", true)
	p.open("/")
	c.Node(1).Leave()
	p.shows("this luci cannot show the cluster")
	p.await(`document.getElementById("vm:web").innerText.includes("unknown")`)
	p.open("/fencing")
	p.shows("to be fenced is unknown")

	time.Sleep(2 * time.Second) // the time of a join has whole seconds
	c.Start(1)
	p = inFrontOf(t, c, wire.Configure).tab(t, p.ctx, "root", true)
	p.open("/service?name=vm:web")
	p.shows("Reason: unknown, because this node was away")
	p.shows("Gap in the history")
	p.open("/history")
	p.shows("Gap in the history")
}

func TestStopNamesItsDeadline(t *testing.T) {
	l := start(t)
	st := sample()
	st.Services = []cluster.Service{{Name: "vm:web", State: cluster.Started, Owner: 1}, {Name: "vm:db", State: cluster.Started, Owner: 1}}
	l.setStatus(t, st)
	l.pushed(t, version8(`autostart="0"/>`, `no_kill="yes"><action name="stop" timeout="5m"/></vm>`))
	b := l.as(t, "configure")
	const web, db = "after 120 s without a write to its disks is destroyed: vm:web.", "after 300 s keeps running, and its stop fails: vm:db."
	for path, want := range map[string][]string{
		"/try?verb=disable&service=vm:web":               {web},
		"/try?verb=relocate&service=vm:db":               {db},
		"/try?verb=restart&service=vm:web&service=vm:db": {web, db},
		"/shutdown": {"after 120 s is destroyed: vm:web.", db},
	} {
		if got := b.sees(path); !containsAll(got, want) {
			t.Errorf("%s lacks %q: %s", path, want, got)
		}
	}
}

func TestDestroyedGuestIsNoSuccess(t *testing.T) {
	l := start(t)
	st := sample()
	st.Services = []cluster.Service{{Name: "vm:stubborn1", State: cluster.Started, Owner: 1}, {Name: "vm:stubborn2", State: cluster.Started, Owner: 1}}
	l.setStatus(t, st)
	for _, services := range [][]string{{"service", "vm:stubborn1"}, {"service", "vm:stubborn1", "service", "vm:stubborn2"}} {
		b := l.as(t, "operate")
		b.post("/act", append([]string{"token", b.token(), "verb", "disable"}, services...)...)
		if got := visible(b.ended()); strings.Contains(got, "Success") || strings.Count(got, "was destroyed") != len(services)/2 {
			t.Errorf("%v: %s", services, got)
		}
	}
}

// destroyingHost reports each stop of vm:wiki as a forced power-off.
type destroyingHost struct {
	daemon.Hypervisor
	node func() *daemontest.Node
}

func (h destroyingHost) Stop(ctx context.Context, svc conf.Service) error {
	if svc.Name == "wiki" {
		h.node().ReportPowerOff(ctx, "vm:wiki", errors.New("no shutdown in time"))
	}
	return h.Hypervisor.Stop(ctx, svc)
}

func TestShutdownNamesDestroyedGuestsInABrowser(t *testing.T) {
	prereq.Long(t)
	_, l := playConfig(t, scene, func(c *daemontest.Cluster, id cluster.NodeID, o *daemon.Options) {
		o.Hypervisor = destroyingHost{o.Hypervisor, func() *daemontest.Node { return c.Node(id) }}
	})
	p := l.tab(t, chromium(t), "root", true)
	p.open("/try?verb=restart&service=vm:wiki")
	p.shows("is destroyed: vm:wiki")
	p.click("button.do")
	p.shows(destroyedText)
	p.open("/shutdown")
	p.shows("after 120 s is destroyed")
	p.do(chromedp.SetValue(chromedp.CSS("[name=typed]"), "alpha"), chromedp.Click(chromedp.CSS("button.harm")))
	p.shows("Continue with step 3")
	p.shows("vm:wiki was destroyed by a forced power-off: no shutdown in time.")
	if text := p.text(); strings.Count(text, "was destroyed") != 1 {
		t.Errorf("the page also names an earlier stop:\n%s", text)
	}
}

// blankDisplay completes the handshake of VNC, and discards all input.
func blankDisplay(context.Context, string) (cluster.Display, error) {
	near, far := net.Pipe()
	go func() {
		const serverInit = "\x00\x10\x00\x10\x20\x18\x00\x01\x00\xff\x00\xff\x00\xff\x10\x08\x00\x00\x00\x00\x00\x00\x00\x00"
		for _, step := range []struct {
			send   string
			expect int64
		}{{"RFB 003.008\n", 12}, {"\x01\x01", 1}, {"\x00\x00\x00\x00", 1}, {serverInit, 1 << 40}} {
			io.WriteString(far, step.send)
			io.CopyN(io.Discard, far, step.expect)
		}
	}()
	return cluster.Display{ReadWriteCloser: near}, nil
}

func TestConsoleKeyboardInABrowser(t *testing.T) {
	prereq.Long(t)
	c, l := playConfig(t, scene, func(_ *daemontest.Cluster, _ cluster.NodeID, o *daemon.Options) { o.OpenDisplay = blankDisplay })
	p := l.tab(t, chromium(t), "root", true)
	p.open("/console?service=vm:web")
	p.await(`document.activeElement.tagName == "CANVAS"`)
	eval[bool](p, `document.activeElement.dispatchEvent(new KeyboardEvent("keydown", {key: "Shift", code: "ShiftLeft", ctrlKey: true, altKey: true, shiftKey: true, bubbles: true}))`)
	if !eval[bool](p, `document.activeElement.matches("#typing input")`) {
		t.Error("Ctrl+Alt+Shift does not release the keyboard")
	}
	p.check(chromedp.Do(p.ctx, chromedp.SetValue(chromedp.CSS("#typing input"), strings.Repeat("x", 1000)), chromedp.Click(chromedp.CSS("#typing button"))))
	mustAct(t, c, cluster.Migrate, "vm:web", 2)
	p.shows("of 1000 characters. The rest was not typed.")
}

func TestTimesCarryTheirZone(t *testing.T) {
	l := start(t)
	st, soon := sample(), time.Now().Unix()+60
	st.Fencing = []cluster.Fencing{{Node: 2, Since: soon - 90, Wait: &cluster.FencingWait{Until: soon, FencedAt: soon, KeptUntil: soon}}}
	l.setStatus(t, st)
	sees := l.as(t, "look").sees
	if prereq.InLongTier() {
		p := l.tab(t, chromium(t), "look", true)
		sees = func(path string) string {
			p.open(path)
			return strings.Join(strings.Fields(eval[string](p, "document.body.innerText")), " ")
		}
	}
	for _, path := range []string{"/", "/fencing", "/history"} {
		for _, m := range regexp.MustCompile(`.{20}\d\d:\d\d:\d\d(.{6})`).FindAllStringSubmatch(sees(path), -1) {
			if !regexp.MustCompile(`^ [A-Z+-][A-Z\d]{2}`).MatchString(m[1]) {
				t.Errorf("%s shows %q", path, m[0])
			}
		}
	}
}

func TestBatchPreviewCountsWhatChanges(t *testing.T) {
	l := start(t)
	st := sample()
	st.Services = []cluster.Service{{Name: "vm:a", State: cluster.Started, Owner: 1}, {Name: "vm:b", State: cluster.Disabled}}
	l.setStatus(t, st)
	got := l.as(t, "configure").sees("/try?verb=enable&service=vm:a&service=vm:b&guest=other")
	if !containsAll(got, []string{"does not manage them: other.", "vm:a Will be skipped: it needs no change", "Start 1 VM Cancel"}) {
		t.Errorf("the preview is %s", got)
	}
}

func TestRefusedDrainSaysWhy(t *testing.T) {
	prereq.Long(t)
	c, l := playScene(t)
	mustAct(t, c, cluster.Drain, "", 2)
	if got := l.as(t, "root").sees("/try?verb=drain&node=node3.example.com"); !strings.Contains(got, "would be refused: service:") {
		t.Errorf("the preview is %s", got)
	}
}

func TestBannerOfARequestedFencing(t *testing.T) {
	p := healthyPicture()
	p.Status.Services[0].State = cluster.Starting
	cause := hardstop.Cause{Kind: hardstop.Fenced, Requested: true, At: 1000, FencedAt: 2000}
	b := p.failoverBanner(failover{Cause: cause, Stops: []hardstop.Stop{{Service: "vm:a", Node: 2, Cause: cause}}})
	if strings.Join(b.Lines, " ") != "Starting: vm:a." || strings.Contains(b.Action, "cause") {
		t.Errorf("the banner has %q, and advises %q", b.Lines, b.Action)
	}
}

func TestDoctorButtonNeedsThePermission(t *testing.T) {
	if got := start(t).as(t, "operate").sees("/doctor"); strings.Contains(got, "Check all nodes") {
		t.Errorf("an operator sees %s", got)
	}
}

func TestCancelPrecedesTheProgress(t *testing.T) {
	got := start(t).as(t, "operate").sees(link("/service", "name", name("vm:web")))
	if cancel := strings.Index(got, "Cancel migration"); cancel < 0 || cancel > strings.Index(got, "50% of") {
		t.Errorf("the progress can move the button: %s", got)
	}
}
