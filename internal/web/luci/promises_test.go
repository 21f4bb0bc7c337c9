package luci

import (
	"context"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/testing/daemontest"
	"fangnetz/internal/testing/prereq"
)

const sceneNode1, sceneNode2, sceneNode3 = "node1.example.com", "node2.example.com", "node3.example.com"

// confirmTyped opens the confirmation that posts to `action`, types a name and submits it.
func (p *tab) confirmTyped(action, name string) {
	p.t.Helper()
	form := `form[action="` + action + `"]`
	eval[bool](p, "(document.querySelector(`"+form+"`).closest(`details`) ?? {}).open = true")
	p.do(chromedp.SetValue(chromedp.CSS(form+" [name=typed]"), name), chromedp.Click(chromedp.CSS(form+" button")))
}

func (p *tab) unfold() {
	eval[int](p, `[...document.querySelectorAll("main details")].map(d => d.open = true).length`)
}

// sceneSwitch lets fence_node cut the power of a node.
type sceneSwitch struct {
	daemon.FenceRunner
	world *daemontest.World
	self  cluster.NodeID
}

func (s sceneSwitch) Method(ctx context.Context, c *conf.Config, node cluster.NodeID, index int, _ time.Duration) ([]cluster.Attempt, error) {
	return s.world.Fence(ctx, c, rgmanager.Fence{On: s.self, Victim: node, Method: index})
}

func switching(c *daemontest.Cluster, id cluster.NodeID, o *daemon.Options) {
	o.FenceRunner = sceneSwitch{o.FenceRunner, c.World, id}
}

func runsOn(c *daemontest.Cluster, service string, id cluster.NodeID) func() bool {
	return func() bool {
		s := c.Service(1, service)
		return s.State == cluster.Started && s.Owner == id
	}
}

func TestReviewNamesAPendingFailbackInABrowser(t *testing.T) {
	prereq.Long(t)
	config := strings.NewReplacer("<rm>", `<rm failback_delay="600">`, "</failoverdomains>",
		`<failoverdomain name="third" restricted="1"><failoverdomainnode name="`+sceneNode3+`"/></failoverdomain></failoverdomains>`).Replace(scene)
	c, l := playConfig(t, config, validating, switching)
	p := l.tab(t, chromium(t), "root", true)
	p.open("/node?name=" + sceneNode3)
	p.confirmTyped("/fence", sceneNode3)
	sees := l.as(t, "root").sees
	waitFor(t, runsOn(c, "service:files", 2))
	c.Start(3)
	p.saveField("rm/vm=web", "domain", "third")
	waitFor(t, func() bool {
		return strings.Contains(sees("/try?verb=migrate&service=vm:web&node="+sceneNode3), "Planned steps migrate")
	})
	p.open("/configuration/review")
	p.shows("when failback_delay ends, it WILL BE MIGRATED to " + sceneNode3)
	if !regexp.MustCompile(`at about \d\d:\d\d:\d\d [A-Z+-]`).MatchString(p.text()) {
		t.Errorf("the review has no time:\n%s", p.text())
	}
}

func TestFenceConfirmationInABrowser(t *testing.T) {
	prereq.Long(t)
	c, l := playConfig(t, scene, switching)
	mustAct(t, c, cluster.Migrate, "vm:web", 2)
	p := l.tab(t, chromium(t), "root", false) // without scripts, the page keeps its first forecast
	p.open("/node?name=" + sceneNode2)
	p.unfold()
	p.shows("Will restart on " + sceneNode1 + ": vm:web")

	mustAct(t, c, cluster.Freeze, "vm:web", 0)
	p.confirmTyped("/fence", sceneNode2)
	p.shows(effectsChanged)
	p.shows("Will stay down: vm:web. Cause: frozen services do not fail over.")
	if !runsOn(c, "vm:web", 2)() {
		t.Fatal("the node was fenced without a new confirmation")
	}
	p.confirmTyped("/fence", sceneNode2)
	waitFor(t, func() bool { return c.Service(1, "vm:web").Owner == 0 })
}

func TestDrainedSurvivorsInABrowser(t *testing.T) {
	prereq.Long(t)
	c, l := playScene(t)
	p := l.tab(t, chromium(t), "root", true)
	mustAct(t, c, cluster.Drain, "", 3)
	p.open("/try?verb=drain&node=" + sceneNode1)
	p.shows("After the drain, no VM or service can fail over.")
	p.click("button.do")
	for _, vm := range []string{"vm:web", "vm:mail", "vm:wiki"} {
		waitFor(t, runsOn(c, vm, 2))
	}
	p.open("/node?name=" + sceneNode2)
	p.unfold()
	p.shows("Will stay down: ")
	if text := p.text(); strings.Contains(text, "Will restart") || strings.Contains(text, "restart on other nodes") {
		t.Errorf("the page promises a restart:\n%s", text)
	}
}

func TestEndOfMaintenanceInABrowser(t *testing.T) {
	prereq.Long(t)
	c, l := playScene(t)
	mustAct(t, c, cluster.Migrate, "vm:web", 2)
	mustAct(t, c, cluster.MaintenanceOn, "", 0)
	c.World.Break(2, true)
	c.PowerOff(2)
	waitFor(t, func() bool { return c.Service(1, "vm:web").State == cluster.Recoverable })
	p := l.tab(t, chromium(t), "root", true)
	p.open("/try?verb=maintenance-off")
	p.shows("the fencing switches off vm:web")
	p.shows("start vm:web on " + sceneNode1)
	p.click("button.do")
	waitFor(t, func() bool { s := c.Service(1, "vm:web"); return s.AwaitedNode == 2 && !s.Stranded })
	p.open("/fencing")
	p.unfold()
	p.shows("Will restart on " + sceneNode1 + ": vm:web")
	p.shows("Fix the fence device's error")

	c.World.Break(2, false) // the device is unproven, so the wait continues after its success
	p.shows("Reconnect or start the node, or wait.")
	if text := eval[string](p, `document.getElementById("`+sceneNode2+`").innerText`); strings.Contains(strings.ToLower(text), "timed out") {
		t.Errorf("the page shows an earlier error as the cause:\n%s", text)
	}
	p.confirmTyped("/ack", sceneNode2)
	waitFor(t, runsOn(c, "vm:web", 1))
}

func TestChangedDrainAsksAgainInABrowser(t *testing.T) {
	prereq.Long(t)
	c, l := playScene(t)
	p := l.tab(t, chromium(t), "root", true)
	p.open("/try?verb=drain&node=" + sceneNode3)
	mustAct(t, c, cluster.Migrate, "vm:web", 3)
	p.click("button.do")
	p.shows(effectsChanged)
	p.shows("migrate vm:web from " + sceneNode3)
	if !runsOn(c, "vm:web", 3)() {
		t.Fatal("the VM has moved without a new confirmation")
	}
	p.click("button.do")
	waitFor(t, runsOn(c, "vm:web", 1))

	p.open("/try?verb=disable&service=vm:web")
	p.shows("stop vm:web")
	if strings.Contains(p.text(), "Candidate nodes") {
		t.Error("the preview of a shutdown rates the nodes")
	}
}

func TestRollbackStartsAVMInABrowser(t *testing.T) {
	prereq.Long(t)
	c, l := playConfig(t, scene, validating)
	p := l.tab(t, chromium(t), "root", true)
	p.saveField("rm/vm=wiki", "depend", "vm:build")
	p.open("/configuration/review")
	p.click("button.do")
	p.shows("active on all nodes")
	waitFor(t, func() bool { return c.Service(1, "vm:wiki").State == cluster.Stopped })
	p.open("/configuration")
	p.click(`form[action="/configuration/back"] button`)
	p.shows("WILL BE STARTED")
	if strings.Contains(p.text(), "not running") {
		t.Errorf("the review contradicts itself:\n%s", p.text())
	}
}

// Each form is previewed while vm:web runs on node1, and is confirmed after the VM has moved.
func TestEachConfirmationAsksAgain(t *testing.T) {
	t.Parallel()
	c, l := playConfig(t, scene, validating)
	b := l.as(t, "root")
	b.submit(b.form(webForm, elementForm), "is.max_restarts", "2")
	forms := map[string]sheet{}
	for path, action := range map[string]string{
		"/try?verb=restart&service=vm:web":                  "/act",
		"/try?verb=disable&service=vm:web&service=vm:mail":  "/act",
		"/try?verb=disable&service=vm:web&service=vm:build": "/act",
		"/release?service=vm:web":                           "/release",
		"/configuration/review":                             "/configuration/push",
		"/node?name=" + sceneNode2:                          "/fence",
	} {
		forms[path] = b.form(path, action)
	}
	mustAct(t, c, cluster.Migrate, "vm:web", 2)
	waitFor(t, func() bool { return strings.Contains(b.sees("/release?service=vm:web"), "running on "+sceneNode2) })
	for path, form := range forms {
		if got := visible(b.submit(form, "typed", sceneNode2)); !strings.Contains(got, effectsChanged) {
			t.Errorf("%s does not ask again: %s", path, got)
		}
	}
	if tasks := b.sees("/tasks"); strings.Contains(tasks, "vm:web") || !runsOn(c, "vm:web", 2)() {
		t.Errorf("an outdated form has acted: %s", tasks)
	}
	for _, services := range []string{"vm:web&service=vm:build", "vm:mail&service=vm:wiki&service=vm:build"} { // vm:build is skipped
		if got := visible(b.submit(b.form("/try?verb=disable&service="+services, "/act"))); strings.Contains(got, effectsChanged) {
			t.Errorf("the unchanged batch %s asks again: %s", services, got)
		}
		b.ended()
	}
}

func TestOutdatedRebootAndAcknowledgementAskAgain(t *testing.T) {
	l := start(t)
	b := l.as(t, "configure")
	for action, path := range map[string]string{"/reboot": link("/reboot", "node", name("node1")), "/ack": "/fencing"} {
		page := b.submit(b.form(path, action), "effects", "earlier", "typed", name("node2"))
		if done := l.take(); done != "" || !strings.Contains(page, effectsChanged) {
			t.Errorf("the outdated form of %s does %q", action, done)
		}
		b.submit(formIn(t, page, action), "typed", name("node2"))
		b.ended()
		if l.take() == "" {
			t.Errorf("the second confirmation of %s does nothing", action)
		}
	}
}

func TestChangedShutdownAsksAgain(t *testing.T) {
	l := start(t)
	b := l.as(t, "configure")
	for what, change := range map[string]func(*cluster.Status){
		"a frozen VM":        func(st *cluster.Status) { st.Services[0].Flags = cluster.Frozen },
		"a started service":  func(st *cluster.Status) { st.Services[2].State, st.Services[2].Owner = cluster.Started, 3 },
		"a failed service":   func(st *cluster.Status) { st.Services[2].State, st.Services[2].LastOwner = cluster.Failed, 3 },
		"an unmanaged guest": func(st *cluster.Status) { st.Members[2].Capacity = st.Members[0].Capacity },
	} {
		st := sample()
		l.setStatus(t, sample())
		form := b.form("/shutdown", "/shutdown")
		change(&st)
		l.setStatus(t, st)
		page := b.submit(form, "typed", name("alpha"))
		if done := l.take(); done != "" || !strings.Contains(page, effectsChanged) {
			t.Fatalf("after %s, the outdated form does %q", what, done)
		}
		b.submit(formIn(t, page, "/shutdown"), "typed", name("alpha"))
		b.ended()
		if l.take() == "" {
			t.Errorf("after %s, the second confirmation does nothing", what)
		}
	}
}

func TestHintsPromiseNoStop(t *testing.T) {
	l, st := start(t), sample()
	b, node := l.as(t, "configure"), link("/node", "name", name("node1"))
	if got := b.sees(webForm); !strings.Contains(got, "A running guest keeps running") {
		t.Errorf("the removal of a VM is described as: %s", got)
	}
	if got := b.sees(node); strings.Contains(got, "will be stopped") {
		t.Errorf("a leave that would be refused is said to stop services: %s", got)
	}
	st.Services[0].Owner, st.Members[0].NeededForQuorum = 3, true
	l.setStatus(t, st)
	if got := b.sees(node); !strings.Contains(got, "will be stopped until enough nodes return") {
		t.Errorf("a leave that ends the quorum has no warning: %s", got)
	}
}

func TestWarningsAreNoEffects(t *testing.T) {
	plain := wire.Answer{DryRun: &cluster.DryRun{Steps: []string{"a", "b"}}}
	warned := wire.Answer{Problem: "mind", DryRun: &cluster.DryRun{Steps: []string{"b", "a"}, Warnings: []string{"slow"}}}
	later := wire.Answer{DryRun: &cluster.DryRun{Steps: []string{"a", "b"}, Later: []cluster.LaterMove{{Service: "vm:a"}}}}
	if effectsID(plain) != effectsID(warned) || effectsID(plain) == effectsID(later) {
		t.Error("the ID must follow the steps and the later moves only")
	}
}

func TestCutOffNodeCanBeFencedInABrowser(t *testing.T) {
	prereq.Long(t)
	l, st := start(t), sample()
	st.Fencing = []cluster.Fencing{{Node: 2, Running: true, Waiting: "it is running", Wait: &cluster.FencingWait{Alive: true}}}
	l.setStatus(t, st)
	p := l.tab(t, chromium(t), "configure", true)
	paths := []string{"/fencing", link("/node", "name", name("node2"))}
	for _, path := range paths {
		p.open(path)
		p.confirmTyped("/fence", name("node2"))
		var done string
		waitFor(t, func() bool { done += l.take(); return done == "fence "+name("node2") })
	}
	st.Fencing = []cluster.Fencing{{Node: 2, NoDevice: true}}
	l.setStatus(t, st)
	for _, path := range paths {
		if got := l.as(t, "configure").sees(path); strings.Contains(got, "Fence this node") {
			t.Errorf("%s offers to fence a node without a device", path)
		}
	}
}

func TestUnsupportedStatusIsNoPassInABrowser(t *testing.T) {
	prereq.Long(t)
	l := start(t)
	l.deviceRuns = []wire.FenceRun{{Result: "status on"}, {Result: wire.StatusUnsupported}}
	p := l.tab(t, chromium(t), "operate", true)
	p.open("/fencing")
	p.click(`form[action="/rehearse"] button`)
	p.shows("1 of 2 tests passed; 1 could not run")
}
