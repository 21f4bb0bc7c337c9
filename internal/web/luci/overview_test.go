package luci

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/model/alarm"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/hardstop"
	"fangnetz/internal/testing/alarmtest"
	"fangnetz/internal/testing/daemontest"
	"fangnetz/internal/testing/prereq"
)

func TestTroubleComesFirst(t *testing.T) {
	p := healthyPicture()
	p.Status.Fencing = []cluster.Fencing{{Node: 2}}
	p.Status.Services = []cluster.Service{
		{Name: "vm:well", State: cluster.Started, Owner: 1},
		{Name: "vm:waits10", State: cluster.Recoverable, LastOwner: 2},
		{Name: "vm:starting", State: cluster.Starting, Owner: 1},
		{Name: "vm:unready", State: cluster.Started, Owner: 1, Unready: true},
		{Name: "vm:off", State: cluster.Disabled, LastOwner: 2},
		{Name: "vm:waits2", State: cluster.Recoverable, LastOwner: 2},
		{Name: "vm:failed", State: cluster.Failed, LastOwner: 1}}
	page := statusHTML(t, p)
	if got, want := rowsOf(page), "failed waits2 waits10 unready well starting off"; got != want {
		t.Errorf("the rows are %s; want %s", got, want)
	}
	if above, _, _ := strings.Cut(page, `id="services"`); !containsAll(above, []string{`id="nodes"`, "2 services waiting", `id="protection"`}) {
		t.Errorf("above the services, the page has\n%s", above)
	}
}

func TestLostNodeShowsTheEndOfTheWait(t *testing.T) {
	const soon, late = 1000, 2000
	for want, wait := range map[int64]cluster.FencingWait{soon: {FencedAt: soon, Until: late}, late: {Until: late}} {
		p := healthyPicture()
		p.Status.Fencing = []cluster.Fencing{{Node: 2, Wait: &wait}}
		if _, nodes, _ := strings.Cut(statusHTML(t, p), `id="nodes"`); !strings.Contains(nodes, clock(time.Unix(want, 0))) {
			t.Errorf("with %+v, the nodes are\n%s", wait, nodes)
		}
	}
}

func TestBannerNamesItsSeverity(t *testing.T) {
	alarmtest.Each(t, func(t *testing.T, f alarm.Facts, a alarm.Alarm) {
		b := picture{Event: wire.Event{Status: f.Status}}.alarmBanner(a)
		if !strings.EqualFold(b.Label(), a.Severity.String()) || b.Text != a.Lines()[0].Text || !slices.Equal(b.Facts, a.Lines()[1:]) {
			t.Errorf("the banner is %s: %q; want %s and the unchanged text %q", b.Label(), b.Text, a.Severity, a.Text)
		}
	})
}

func TestManyFrozenServicesHaveOneBanner(t *testing.T) {
	p := healthyPicture()
	p.Status.Services = slices.Repeat([]cluster.Service{{Name: "vm:a", State: cluster.Started, Owner: 1, Flags: cluster.Frozen}}, 30)
	if got := banners(p, p.received, ""); len(got) != 1 || !strings.Contains(got[0].Text, "26 more") {
		t.Errorf("the banners are %+v", got)
	}
}

func TestRisksOfOneKindHaveOneBanner(t *testing.T) {
	p := healthyPicture()
	for i, kind := range []cluster.RiskKind{cluster.RiskMemory, cluster.RiskPlacement, cluster.RiskMemory, cluster.RiskMemory} {
		p.Protection.Risks = append(p.Protection.Risks, cluster.Risk{Node: "n1", Kind: kind, Services: []string{"vm:a"}, Cause: fmt.Sprint("cause ", i)})
	}
	page := statusHTML(t, p)
	if strings.Count(page, `class="banner`) != 2 || !containsAll(page, []string{"cause 0", "cause 1", "cause 2", "cause 3"}) {
		t.Errorf("the page should have all causes in two banners:\n%s", page)
	}
}

func TestPastEventsFold(t *testing.T) {
	p := healthyPicture()
	var stops []hardstop.Stop
	for i := range int64(7) {
		at := (i + 1) * time.Hour.Milliseconds()
		stops = append(stops, hardstop.Stop{Service: "vm:a", Node: 1, NodeName: "n1", Cause: hardstop.Cause{Kind: hardstop.Died, At: at}, RestartedOn: 1, RestartedAt: at + 2000})
	}
	p.failovers = hardstop.Events(stops)
	for sinceCrash, want := range map[time.Duration]string{time.Second: "7 past events", time.Minute: "8 past events"} {
		p.Status.Services[0].Failure = &cluster.ResourceFailure{Node: 1, At: stops[6].At + sinceCrash.Milliseconds()}
		open, folded, _ := strings.Cut(statusHTML(t, p), `<details id="past">`)
		if strings.Contains(open, `class="banner`) || !strings.Contains(open, "is healthy") || !containsAll(folded, []string{want, "vm:a"}) {
			t.Errorf("with a failure %v after the last crash, the page should fold %s:\n%s%s", sinceCrash, want, open, folded)
		}
	}
}

func TestOneCrashHasOneBanner(t *testing.T) {
	c, l := playConfig(t, strings.Replace(scene, "<rm>", `<rm status_poll_interval="1">`, 1))
	c.World.Kill("web")
	var p picture
	waitFor(t, func() bool {
		l.site.feed.readFailovers(t.Context())
		p, _ = l.site.feed.now(t.Context())
		s := p.Status.Service("vm:web")
		return s.Failure != nil && s.State == cluster.Started && s.Incident == nil && len(p.failovers) > 0 && p.failovers[0].Stops[0].RestartedOn != 0
	})
	got := slices.DeleteFunc(banners(p, time.Now(), ""), func(b banner) bool { return !strings.HasPrefix(b.Text, "vm:web") })
	if len(got) != 1 || len(got[0].Lines) != 1 {
		t.Errorf("the banners are %+v; want one, with the restart", got)
	}
}

// hundredGuests is a host on which 100 domains of several sizes are defined. Two such hosts cannot run them all.
type hundredGuests struct{}

func (hundredGuests) HostSize() cluster.Size { return cluster.Size{Memory: 340 << 10, CPUs: 64} }

func (hundredGuests) Guests(context.Context) (guests []cluster.Guest, _ error) {
	for i := range 100 {
		name := fmt.Sprint([]string{"db", "web", "app", "build"}[i%4], i/4+1)
		guests = append(guests, cluster.Guest{Name: name, Size: cluster.Size{Memory: cluster.MiB(2+i%7*2) << 10, CPUs: 2 + i%5}})
	}
	return guests, nil
}

// playHundred starts three nodes with 100 VMs. A lost node is fenced only after ten minutes.
func playHundred(t *testing.T) (*daemontest.Cluster, *lab) {
	c := daemontest.New(t, 2)
	c.World.Takes = func() {}
	c.Adjust = func(id cluster.NodeID, o *daemon.Options) {
		o.Sizer, o.Observer = hundredGuests{}, sceneObserver{c.World, id}
	}
	config, _, _ := strings.Cut(scene, "<rm>")
	config = strings.NewReplacer(`token="3000"`, `token="30000"`, `post_join_delay="1"`, `post_join_delay="60" post_fail_delay="600"`).Replace(config)
	config += `<rm placement="memory" status_poll_interval="2">`
	guests, _ := hundredGuests{}.Guests(t.Context())
	for _, g := range guests {
		config += fmt.Sprintf(`<vm name=%q/>`, g.Name)
		for id := range cluster.NodeID(3) {
			c.World.Define(g.Name, id+1)
		}
	}
	c.Write(config+"</rm></cluster>", 1, 2, 3)
	c.Start(1, 2, 3)
	return c, inFrontOf(t, c, wire.Configure)
}

// onScreen returns the text of the matching elements that are completely visible without scrolling.
func (p *tab) onScreen(css string) []string {
	p.t.Helper()
	return eval[[]string](p, fmt.Sprintf(`[...document.querySelectorAll(%q)].filter(e => {
		const r = e.getBoundingClientRect();
		return r.top >= 0 && r.bottom <= innerHeight && e.contains(document.elementFromPoint(r.x + r.width / 2, r.y + r.height / 2));
	}).map(e => e.innerText)`, css))
}

// screen resizes the window, and opens a page.
func (w *workday) screen(width, height int, scheme, path string) {
	w.t.Helper()
	w.width = width
	w.colourScheme(scheme)
	w.check(chromedp.Do(w.ctx, chromedp.EmulateViewport(int64(width), int64(height))))
	w.open(path)
}

// looks checks that the page fits. With -shots it saves a picture of the visible part.
func (w workday) looks(name string) {
	w.t.Helper()
	if eval[bool](w.tab, `document.documentElement.scrollWidth > innerWidth`) {
		w.t.Errorf("%s is wider than %d px", name, w.width)
	}
	if *shots != "" {
		w.write(fmt.Sprintf("hundred-%s-%d", name, w.width), chromedp.CaptureScreenshot())
	}
}

func TestHundredVMsInABrowser(t *testing.T) {
	prereq.Long(t)
	c, l := playHundred(t)
	w := &workday{l.tab(t, chromium(t), "root", true), c, 0}
	w.screen(1440, 900, "light", "/")
	w.sees("#well", "100 of 100 services started")
	c.World.Kill("db2")
	w.sees("#past summary", "vm:db2")
	w.sees("#well", "100 of 100 services started")
	w.looks("running")
	eval[bool](w.tab, `document.getElementById("more").open = true`)
	w.looks("actions")
	w.sortsAndKeepsTheOrder()
	w.lostNode()
}

func TestBoardOfManyNodesInABrowser(t *testing.T) {
	prereq.Long(t)
	l := start(t)
	w := &workday{tab: l.tab(t, chromium(t), "look", true)}
	for _, nodes := range []int{4, 6, 16} {
		st := large().Status
		st.Members, st.Services = st.Members[:nodes], st.Services[:100]
		st.Members[0].Local = true
		l.setStatus(t, st)
		for _, width := range []int{705, 961, 1440} {
			w.screen(width, 900, "light", "/")
			eval[bool](w.tab, `document.querySelector(".scroll").scrollTo(0, 1000), true`)
			w.headsStay(fmt.Sprint(nodes, "-nodes"), "Service")
		}
	}
}

func (w *workday) sortsAndKeepsTheOrder() {
	const first = `document.querySelector("tbody tr").id`
	w.screen(1440, 900, "light", "/vms")
	w.sees("tbody", "% of")
	w.do(chromedp.Focus(chromedp.CSS(`th a[href*="sort=cpu"]`)), chromedp.KeyEvent(kb.Enter))
	w.await(`document.activeElement.closest("[aria-sort=descending]")?.innerText == "CPU"`)
	w.looks("vms")
	busiest := eval[string](w.tab, first)
	w.tick(strings.TrimPrefix(busiest, "vm:"), "db2")
	eval[bool](w.tab, `document.querySelector("tbody input").focus(), true`)
	if _, err := w.Node(1).Act(w.t.Context(), wire.Action{Verb: cluster.Disable, Service: busiest}); err != nil {
		w.t.Fatal(err)
	}
	w.await(fmt.Sprintf(`document.querySelector("tbody tr:last-child").id == %q`, busiest))
	if !eval[bool](w.tab, `document.querySelectorAll("tbody :checked").length == 2 && document.activeElement.checked === true`) {
		w.t.Error("a live update that moves a row has lost the selection or the focus")
	}
	w.check(w.enable(busiest, 0))
	for _, width := range []int{1440, 390} {
		w.screen(width, 900, "light", "/vms?sort=memory")
		w.headsStay("vms", "Memory")
	}
}

func (w workday) headsStay(name, head string) {
	w.t.Helper()
	eval[bool](w.tab, `scrollTo(0, 2000), true`)
	if got := w.onScreen("thead th"); !slices.Contains(got, head) {
		w.t.Errorf("%s at %d px: after scrolling, the visible heads are %q", name, w.width, got)
	}
	w.looks(name + "-scrolled")
}

func (w *workday) lostNode() {
	st, err := w.Node(1).Status(w.t.Context())
	w.check(err)
	var lost []string
	var kept string
	for _, s := range st.Services {
		if s.Owner == 3 {
			lost = append(lost, s.Name)
		} else {
			kept = s.Name
		}
	}
	if slices.SortFunc(lost, compareNatural); len(lost) < 25 {
		w.t.Fatalf("node 3 runs only %q", lost)
	}
	w.World.Ail(kept, cluster.Health{OK: true, Partial: true, FailedResources: "script:backup"}) // raises a warning
	w.PowerOff(3)
	for _, s := range []struct {
		width, height int
		scheme        string
	}{{1440, 900, "light"}, {1440, 900, "dark"}, {390, 844, "light"}} {
		w.screen(s.width, s.height, s.scheme, "/")
		w.sees("#nodes", fmt.Sprint(len(lost), " services waiting"))
		w.sees("#well", "script:backup")
		w.sees("#well .critical", "cannot restart on another node")
		w.sees(".warning .level", "Warning")
		w.sees(".critical .level", "Critical")
		w.looks("lost-" + s.scheme)
		if lead := strings.Join(w.onScreen("#well .critical"), ""); !strings.Contains(lead, "node3") || !timeOfDay.MatchString(lead) {
			w.t.Errorf("%v: the first screen says %q; want the node and a time", s, lead)
		}
		if got := w.onScreen("#well .critical .affected a"); !slices.Equal(got, lost) {
			w.t.Errorf("%v: the first screen names %q; want %q", s, got, lost)
		}
		if eval[bool](w.tab, `new Set([".warning", ".critical"].map(c => getComputedStyle(document.querySelector(".alarm" + c)).backgroundColor)).size == 1`) {
			w.t.Errorf("%v: a warning has the background of a critical alarm", s)
		}
		if s.width < 1440 {
			eval[bool](w.tab, `document.getElementById("nodes").scrollIntoView(), true`)
			w.looks("lost-scrolled")
			continue
		}
		if got := w.onScreen("#more summary, #nodes, #protection"); len(got) != 3 {
			w.t.Errorf("%v: of the actions, nodes and protection, the first screen has only %q", s, got)
		}
		w.headsStay("lost-"+s.scheme, "Service")
	}
}

var timeOfDay = regexp.MustCompile(`\d\d:\d\d:\d\d`)
