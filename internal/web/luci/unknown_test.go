package luci

import (
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/prereq"
)

// lacks fails if the page shows one of the texts.
func (p *tab) lacks(texts ...string) {
	p.t.Helper()
	got := eval[string](p, "document.body.innerText")
	for _, text := range texts {
		if strings.Contains(got, text) {
			p.t.Errorf("the page shows %q:\n%s", text, got)
		}
	}
}

func TestServicesOfALostNodeAreNotCountedAsStopped(t *testing.T) {
	p := healthyPicture()
	p.Protection.Services = 0
	p.Status.Members[1].Online = false
	p.Status.Fencing = []cluster.Fencing{{Node: 2}}
	p.Status.Services[0] = cluster.Service{Name: "vm:a", State: cluster.Recoverable, LastOwner: 2}
	got := statusText(t, p)
	if strings.Contains(got, "0 guests") || !containsAll(got, []string{"The state of 1 of 2 services is unknown", "The protection of vm:a is unknown"}) {
		t.Errorf("the page is:\n%s", got)
	}
}

func TestUnknownServicesInABrowser(t *testing.T) {
	prereq.Long(t)
	browser := chromium(t)
	t.Run("a node is lost", func(t *testing.T) {
		c, l := playScene(t)
		for _, service := range []string{"service:files", "service:db"} {
			mustAct(t, c, cluster.Disable, service, 0)
		}
		for _, vm := range []string{"vm:web", "vm:mail", "vm:wiki"} {
			c.Node(1).Act(t.Context(), wire.Action{Verb: cluster.Migrate, Service: vm, Target: 2}) // refused if it is there
		}
		c.World.Break(2, true)
		c.PowerOff(2)
		p := l.tab(t, browser, "root", true)
		p.open("/")
		p.shows("The state of 3 of 6 services is unknown")
		p.shows("The protection of vm:")
		p.lacks("0 guests running", "No services are started")
	})
	t.Run("cmand starts", func(t *testing.T) {
		l, st := start(t), sample()
		st.Services, st.Fencing, st.Manager.ServiceRefusal = nil, nil, cluster.NoQuorum
		st.Members[0].Capacity = nil
		l.setStatus(t, st)
		p := l.tab(t, browser, "look", true)
		for path, want := range map[string]string{"/": "The services are unknown", "/vms": "The guests are unknown", link("/node", "name", name("node1")): "are unknown"} {
			p.open(path)
			p.shows(want)
			p.lacks("No services are", "0 services", "0 guests")
		}
	})
}

func TestHistoryNamesWhoStoppedNodesInABrowser(t *testing.T) {
	prereq.Long(t)
	c, l := playScene(t)
	browser := chromium(t)
	if err := c.Node(3).LeaveCluster(t.Context(), wire.Leaving{Force: true}); err != nil {
		t.Fatal(err)
	}
	<-c.Node(3).Ended()
	p := l.tab(t, browser, "root", true)
	p.open("/shutdown")
	p.do(chromedp.SetValue(chromedp.CSS("[name=typed]"), "alpha"), chromedp.Click(chromedp.CSS("button.harm")))
	<-c.Node(1).Ended()
	c.Start(1)
	p = inFrontOf(t, c, wire.Configure).tab(t, browser, "root", true)
	p.open("/history")
	p.shows("Asked node3 to leave the cluster\nby ")
	p.shows("Began to shut down the cluster\nby root")
}

func TestMenuAndButtonsInABrowser(t *testing.T) {
	prereq.Long(t)
	p := start(t).tab(t, chromium(t), "configure", true)
	p.open(link("/node", "name", name("node1")))
	p.shows("Drain…")
	p.shows("Reboot…")
	p.open("/")
	eval[bool](p, `document.querySelector("#more").open = true, document.querySelector("#more button").focus(), true`)
	p.check(chromedp.Do(p.ctx, chromedp.KeyEvent(kb.Escape)))
	if !eval[bool](p, `document.activeElement.matches("#more:not([open]) > summary")`) {
		t.Error("Escape does not return the focus to the menu's button")
	}
}
