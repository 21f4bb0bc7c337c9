package luci

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/daemontest"
	"fangnetz/internal/testing/prereq"
)

// TestTruthAtAGlanceInABrowser follows the summary and the VM page through a migration, a release and a planned stop.
func TestTruthAtAGlanceInABrowser(t *testing.T) {
	prereq.Long(t)
	browser := chromium(t)
	config := strings.NewReplacer("node1.example.com", longName(1), "node2.example.com", longName(2), "node3.example.com", longName(3),
		`token="3000"`, `token="30000"`, `post_join_delay="1"`, `post_join_delay="60"`).Replace(scene)
	for _, width := range []int{390, 1440} {
		t.Run(fmt.Sprint(width), func(t *testing.T) {
			t.Parallel()
			c, l := playConfig(t, config, func(c *daemontest.Cluster, id cluster.NodeID, o *daemon.Options) {
				o.Sizer = strayHost{sceneHost{c.World}, id}
			})
			w := workday{l.tab(t, browser, "root", true), c, width}
			w.check(chromedp.Do(w.ctx, chromedp.EmulateViewport(int64(width), 700)))
			w.open("/")
			w.sees("#well", "The cluster is healthy. 3 of 3 nodes online, 5 of 6 services started, 3 guests running.")
			eval[bool](w.tab, `document.querySelector("#well a").click(), true`)
			w.sees("#assumptions", "wait for fence_ack_manual")
			w.fits("summary")
			w.vmPage()
			w.chooseTarget()
			w.releaseAndProtect()
			w.plannedStop()
		})
	}
}

func (w workday) vmPage() {
	const web = "/service?name=vm:web"
	w.open(web)
	w.sees("#network", "192.0.2.101")
	w.sees("#snapshots", "before-upgrade")
	if bottom := eval[float64](w.tab, `document.querySelector(".ways").getBoundingClientRect().bottom`); bottom > 350 {
		w.t.Errorf("the actions end %.0f px down the page", bottom)
	}
	started := time.Unix(w.Service(1, "vm:web").LastTransition, 0)
	waitFor(w.t, func() bool { return time.Since(started) > 2*time.Second })
	w.act(web, ".ways", "migrate")
	w.sees("#network", "192.0.2.102")
	if now := eval[string](w.tab, `document.querySelector("#now p").innerText`); strings.Contains(now, clock(started)) {
		w.t.Errorf("after the migration, the page has the time of the start: %s", now)
	}
	w.check(w.enable("vm:web", 0))
	w.open(web)
	if n := eval[int](w.tab, `document.querySelectorAll(".fault, .entries .bad").length`); n > 0 {
		w.t.Errorf("enabling a running VM has drawn %d faults", n)
	}
	w.sees("#now", "Reason: migrate by")
	w.fits("vm-details")
	w.open(link("/node", "name", longName(2)))
	w.sees("#now", "usable for VMs")
	w.sees("#now", "68 GiB installed")
	w.fits("node-memory")
}

func (w workday) chooseTarget() {
	w.open("/vms")
	w.tick("mail", "wiki")
	w.press(".tools button")
	w.sees("h1", "Migrate 2 VMs")
	w.fits("target")
	w.press(`#targets button[value^="node2"]`)
	w.confirm("Success")
	w.runsOn("mail", 2)
}

func (w workday) releaseAndProtect() {
	w.act("/service?name=vm:wiki", ".ways", "stop")
	_, before := w.World.Running("web")
	w.open("/service?name=vm:web")
	w.press(`.ways a[href^="/release"]`)
	w.sees("main", "keeps running on "+longName(2))
	w.sees("main li.bad", "vm:wiki is stopped (WILL BE STARTED")
	w.fits("release")
	w.press("button.harm")
	w.sees("#said", "Released. It keeps running on "+longName(2))
	w.sees(`[id="web@2"]`, "unmanaged")
	w.fits("released")
	w.open("/")
	w.sees(`[id="vm:wiki"]`, "started")
	w.sees("#well strong", "web would not fail over")
	w.fits("unmanaged")

	w.act("/service?name=vm:wiki", ".ways", "stop")
	w.open("/")
	w.press(`#said a[href^="/vms"]`)
	w.press(`[id="web@2"] button`)
	w.sees("td.bad", "WILL BE STARTED")
	w.fits("review-starts")
	w.press("button.do")
	w.sees("#said", "active on all nodes")
	w.fits("configuration")
	w.open("/")
	w.sees("#well", "The cluster is healthy.")
	if on, starts := w.World.Running("web"); !on.Has(2) || starts != before {
		w.t.Errorf("the guest runs on %v after %d more starts; want node 2 and none", on, starts-before)
	}
}

func (w workday) plannedStop() {
	w.open("/shutdown")
	w.check(chromedp.Do(w.ctx, chromedp.SendKeys(chromedp.CSS("[name=typed]"), "alpha")))
	w.press("button.harm")
	w.sees("#stop", "Continue with step 3")
	w.open("/")
	w.sees("#said", "Planned stop: cmand has stopped")
	if !eval[bool](w.tab, `document.querySelectorAll(".banner").length == 1 && !document.querySelector("main .bad")`) {
		w.t.Errorf("after the planned stop, Status has several banners or an alarm:\n%s", w.text())
	}
	w.fits("planned-stop")
}
