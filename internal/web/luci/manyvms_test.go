package luci

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/core/local"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/daemontest"
	"fangnetz/internal/testing/prereq"
)

// strayHost adds two domains that cluster.conf does not list, and knows which domains run.
type strayHost struct {
	sceneHost
	id cluster.NodeID
}

func (h strayHost) Guests(ctx context.Context) ([]cluster.Guest, error) {
	guests, err := h.sceneHost.Guests(ctx)
	guests = append(guests, cluster.Guest{Name: strayName, Size: cluster.Size{Memory: 8 << 10, CPUs: 2}}, cluster.Guest{Name: "template", Size: cluster.Size{Memory: 2 << 10, CPUs: 1}})
	for i, g := range guests {
		on, _ := h.Running(g.Name)
		guests[i].Running = on.Has(h.id)
	}
	return guests, err
}

const strayName = "accounting-frankfurt-2019-migration-test"

// TestManyVMsInABrowser follows each action of the VMs page, and the shutdown, through to its
// effect on the hosts.
func TestManyVMsInABrowser(t *testing.T) {
	prereq.Long(t)
	browser := chromium(t)
	config := strings.NewReplacer("node1.example.com", longName(1), "node2.example.com", longName(2), "node3.example.com", longName(3),
		"<rm>", `<rm placement="memory">`, `token="3000"`, `token="30000"`, `post_join_delay="1"`, `post_join_delay="60"`).Replace(scene)
	for _, width := range []int{390, 1440} {
		t.Run(fmt.Sprint(width), func(t *testing.T) {
			t.Parallel()
			c, l := playConfig(t, config, func(c *daemontest.Cluster, id cluster.NodeID, o *daemon.Options) {
				o.Sizer = strayHost{sceneHost{c.World}, id}
			})
			w := workday{l.tab(t, browser, "root", true), c, width}
			w.check(chromedp.Do(w.ctx, chromedp.EmulateViewport(int64(width), 700)))
			w.listAndProtect()
			w.actInTheTable()
			w.actOnSeveral()
			w.silentNode()
			w.shutDown()
		})
	}
}

func (w workday) tick(names ...string) {
	for _, name := range names {
		eval[bool](w.tab, fmt.Sprintf(`document.querySelector('[aria-label="select %s"]').checked = true`, name))
	}
}

// previewFor opens the preview for the selected VMs.
func (w workday) previewFor(verb, node string) {
	eval[string](w.tab, fmt.Sprintf(`document.querySelector("[name=verb]").value = %q; document.querySelector("[name=node]").value = %q`, verb, node))
	w.press(".tools button")
}

func (w workday) confirm(result string) {
	w.t.Helper()
	w.press("button.do")
	w.sees("#said", result)
	w.sees("h1", "VMs")
}

func (w workday) listAndProtect() {
	w.World.Define(strayName, 3)
	w.World.Define("template", 3)
	w.World.Lock()
	host := w.World.Host(3)
	w.World.Unlock()
	w.check(host.Start("vm:"+strayName, ""))
	w.Node(3).RecheckVM("vm:web")
	w.open("/")
	w.press(`nav a[href="/vms"]`)
	stray := `[id="` + strayName + `@3"]`
	w.sees(stray, "unmanaged")
	w.sees(stray, "75% of 2 vCPUs")
	w.sees(`[id="vm:web"]`, "6 GiB of 24 GiB")
	w.sees("#nodes", "In use: 19% of 16 CPUs, 14 GiB of 68 GiB")
	w.fits("vms")

	w.press(stray + " button")
	w.sees("main", "adopted without a restart")
	w.open("/vms")
	w.tick("template")
	w.press(`.tools button[formaction]`)
	w.sees("main", "not started because autostart is 0")
	w.fits("protect")
	w.press("button.do")
	w.open("/vms")
	w.sees(`[id="vm:`+strayName+`"]`, "started")
	w.sees(`[id="vm:template"]`, "disabled")
	if on, starts := w.World.Running(strayName); !on.Has(3) || starts != 1 {
		w.t.Errorf("the protected guest runs on %v after %d starts; want node 3 and no restart", on, starts)
	}
	w.runsOn("template")
}

// actInTheTable migrates a VM, and finds its console on the new owner.
func (w workday) actInTheTable() {
	console := func(owner cluster.NodeID) {
		w.open("/vms")
		w.press(`[id="vm:web"] th a`)
		w.sees("#viewer", "virt-viewer --connect qemu+ssh://root@"+longName(owner)+"/system --domain-name web")
		w.await(fmt.Sprint(`document.querySelector(".console img").naturalWidth == `, 640+int(owner)))
	}
	console(1)
	w.sees("#parts", "In use: 25% of 6 vCPUs, 6 GiB of 24 GiB")
	w.fits("console")
	w.open("/vms")
	w.press(`[id="vm:web"] a[href*="verb=migrate"]`)
	w.confirm("Success")
	w.runsOn("web", 2)
	console(2)
}

func (w workday) actOnSeveral() {
	// A live update keeps the selection. Beside mail and build, node 1 has room for wiki but not for web.
	w.open("/vms")
	w.tick("web", "wiki")
	w.check(w.enable("vm:build", 1))
	w.sees(`[id="vm:build"]`, "started")
	w.previewFor("migrate", longName(1))
	w.sees("main", "Will be skipped: "+longName(1)+": not enough memory")
	w.sees("button.do", "Migrate 1 VM to")
	w.fits("several")
	w.confirm("Success")
	w.runsOn("wiki", 1)
	w.runsOn("web", 2)

	w.open("/vms?filter=node1+started")
	w.press(`.tools a`)
	w.fits("selected")
	w.previewFor("disable", "")
	w.sees("button.do", "Shut down 3 VMs")
	w.confirm("Success")
	for _, name := range []string{"build", "mail", "wiki"} {
		w.runsOn(name)
	}
	w.runsOn("web", 2)

	w.World.Fail("start", "vm:mail", true)
	w.tick("build", "mail", "wiki")
	w.previewFor("enable", "")
	w.confirm("1 of 3 done. vm:mail")
	w.sees("#said", "Not attempted: vm:wiki")
	w.fits("failure")
	w.runsOn("wiki")
	if on, _ := w.World.Running("build"); len(on) != 1 {
		w.t.Errorf("vm:build runs on %v", on)
	}
	w.World.Fail("start", "vm:mail", false)
	for _, verb := range []string{"freeze", "unfreeze", "restart"} {
		_, before := w.World.Running("web")
		w.tick("build", "web")
		w.previewFor(verb, "")
		w.confirm(vmOffer(cluster.Verb(verb)).Name() + " 2 VMs: Success")
		frozen := w.Service(1, "vm:web").Flags&cluster.Frozen != 0
		if _, starts := w.World.Running("web"); frozen != (verb == "freeze") || (starts > before) != (verb == "restart") {
			w.t.Errorf("after %s, vm:web is frozen: %v, and was started %d more times", verb, frozen, starts-before)
		}
	}
}

func (w workday) enable(service string, on cluster.NodeID) error {
	_, err := w.Node(1).Act(w.t.Context(), wire.Action{Verb: cluster.Enable, Service: service, Target: on})
	return err
}

func (w workday) silentNode() {
	w.World.Mute(3, true)
	w.open("/vms")
	w.sees("#nodes", "Usage is unknown: libvirtd is not responding")
	w.sees(`[id="vm:web"]`, "25% of 6 vCPUs")
	w.fits("silent")
	w.World.Mute(3, false)
}

func (w workday) shutDown() {
	w.open("/")
	w.press(`form[action="/shutdown"] button`)
	w.sees("#check", "vm:web")
	w.fits("shutdown")
	w.check(chromedp.Do(w.ctx, chromedp.SendKeys(chromedp.CSS("[name=typed]"), "alpha")))
	w.press("button.harm")
	w.sees("#stop", "Continue with step 3")
	w.sees("#said", "cmand has stopped on "+longName(1))
	w.fits("stopped")
	for id := range cluster.NodeID(3) {
		n := w.Node(id + 1)
		if <-n.Ended(); n.Err != local.ErrLeft || w.World.Boots(id+1) > 0 {
			w.t.Errorf("node %d ended with %v, and was fenced %d times", id+1, n.Err, w.World.Boots(id+1))
		}
	}
	for _, name := range []string{"web", "build", strayName, "service:files"} {
		w.runsOn(name)
	}
}
