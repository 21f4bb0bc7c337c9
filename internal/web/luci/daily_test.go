package luci

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/daemontest"
	"fangnetz/internal/testing/prereq"
)

// longName is a node name as long as those of real sites.
func longName(id cluster.NodeID) string {
	return fmt.Sprintf("node%d-kvm-frankfurt-cluster.dc1.example.com", id)
}

// workday is an administrator's browser in front of real daemons.
type workday struct {
	*tab
	*daemontest.Cluster
	width int
}

// sees waits until an element contains a text. It also refreshes the page now and then, because
// on a loaded machine a page leaves out what cmand does not answer within a second.
func (w workday) sees(css, text string) {
	w.t.Helper()
	eval[int](w.tab, `window.retry ??= setInterval(() => window.refresh?.().catch(() => {}), 10000)`)
	w.await(fmt.Sprintf("document.querySelector(%q)?.innerText.includes(%q) ?? false", css, text))
}

// fits checks that nothing is clipped or scrolls sideways. With -shots it saves a picture.
func (w workday) fits(name string) {
	w.t.Helper()
	if clipped := eval[string](w.tab, `[...document.querySelectorAll("html, section, .scroll")].find(e => e.scrollWidth > e.clientWidth + 1)?.innerText ?? ""`); clipped != "" {
		w.t.Errorf("%s is too wide:\n%s", name, clipped)
	}
	if *shots != "" {
		picture, err := chromedp.Run(w.ctx, chromedp.FullScreenshot(100))
		w.check(err)
		w.check(os.WriteFile(filepath.Join(*shots, fmt.Sprintf("%s-%d.png", name, w.width)), picture, 0o644))
	}
}

// act presses an action's button, confirms the preview and waits for the success.
func (w workday) act(page, scope, verb string) {
	w.t.Helper()
	button := scope + " button[value=" + verb + "]"
	w.open(page)
	w.await(fmt.Sprintf("document.querySelector(%q) != null", button))
	eval[bool](w.tab, fmt.Sprintf(`document.querySelector(%q).closest(".more")?.querySelector("summary").click(), true`, button))
	w.sees(button, "…")
	w.press(button)
	w.fits(verb)
	w.press(`form[action="/act"] button`)
	w.sees("#said", "Success")
}

// press clicks in the page itself, because a live update can move or replace an element
// between its lookup and a click from outside.
func (w workday) press(css string) {
	w.t.Helper()
	w.do(chromedp.Evaluate[chromedp.Void](fmt.Sprintf("document.querySelector(%q).click()", css)))
}

// runsOn waits until the hosts run a service on exactly these nodes.
func (w workday) runsOn(service string, want ...cluster.NodeID) {
	w.t.Helper()
	waitFor(w.t, func() bool {
		on, _ := w.World.Running(service)
		return fmt.Sprint(on) == fmt.Sprint(want)
	})
}

// TestDailyWorkInABrowser follows each action through to its effect on the hosts.
func TestDailyWorkInABrowser(t *testing.T) {
	prereq.Long(t)
	browser := chromium(t)
	config := strings.NewReplacer("node1.example.com", longName(1), "node2.example.com", longName(2), "node3.example.com", longName(3),
		"<rm>", `<rm placement="memory" status_poll_interval="1">`, `token="3000"`, `token="30000"`, `post_join_delay="1"`, `post_join_delay="60"`).Replace(scene)
	for _, width := range []int{390, 1440} {
		t.Run(fmt.Sprint(width), func(t *testing.T) {
			t.Parallel()
			c, l := playConfig(t, config)
			w := workday{l.tab(t, browser, "root", true), c, width}
			w.check(chromedp.Do(w.ctx, chromedp.EmulateViewport(int64(width), 700)))
			w.overview()
			w.serviceActions()
			w.clusterActions()
			w.cancelMigration()
			w.addVM()
			w.failedFencing()
		})
	}
}

func (w workday) overview() {
	w.open("/")
	w.sees("#well", "The cluster is healthy.")
	w.sees("#nodes", "40 GiB of 64 GiB")
	w.fits("status")
	eval[string](w.tab, `document.querySelector("[name=filter]").value = "VM: node1"`)
	w.press(".filter button")
	w.await(`[...document.querySelectorAll("tbody tr")].map(r => r.id).join() == "vm:web,vm:mail"`)
}

func (w workday) serviceActions() {
	const web, files = "/service?name=vm:web", "/service?name=service:files"
	w.act(web, ".ways", "migrate")
	w.runsOn("web", 2)
	w.sees("#parts", "24 GiB of memory, 6 vCPUs")
	w.fits("vm")
	w.act(web, ".ways", "relocate")
	w.runsOn("web", 1)
	_, before := w.World.Running("web")
	w.act(web, ".ways", "restart")
	if _, starts := w.World.Running("web"); starts != before+1 {
		w.t.Errorf("a restart led to %d starts", starts-before)
	}
	w.act(web, ".ways", "freeze")
	w.sees("#now", "frozen services do not fail over")
	w.act(web, ".ways", "unfreeze")
	w.act(web, ".ways", "stop")
	w.runsOn("web")
	w.act(web, ".ways", "disable")
	w.sees("#now .state", "disabled")
	w.act(web, ".ways", "enable")
	w.runsOn("web", 1)

	w.World.Ail("service:files", cluster.Health{OK: true, Partial: true, FailedResources: "nfsexport:exports"})
	w.open(files)
	w.sees("#parts", "nfsexport:exports failed")
	w.fits("degraded")
	w.act(files, "#parts", "convalesce")
	w.sees("#parts", "nfsexport:exports started")
}

func (w workday) clusterActions() {
	node := link("/node", "name", longName(1))
	w.act(node, "", "drain")
	w.runsOn("mail", 2)
	w.act("/", "", "rebalance")
	w.runsOn("wiki", 3)
	w.act(node, "", "undrain")
	w.runsOn("mail", 1)
	w.fits("node")
	for on, off := range map[string]string{"lock": "unlock", "maintenance-on": "maintenance-off"} {
		w.act("/", "", on)
		w.sees("#protection", "At risk if a node fails")
		w.act("/", "", off)
		w.sees("#well", "healthy")
	}
}

func (w workday) cancelMigration() {
	w.World.Stall("mail")
	w.open("/try?verb=migrate&service=vm:mail")
	w.press(`form[action="/act"] button`)
	w.sees("#now", "Cancel migration")
	w.fits("migrating")
	w.press(`form[action="/abort"] button`)
	w.sees(".entries", "aborted")
	w.runsOn("mail", 1)
}

func (w workday) addVM() {
	w.World.Define("erp", 2)
	w.act("/service?name=vm:build", "tr:nth-child(3)", "enable")
	w.open("/configuration/element?at=rm&new=vm")
	w.press("#unmanaged a")
	w.fits("add")
	eval[string](w.tab, `document.getElementById("domain").value = "storage"`)
	w.press("button.do")
	w.open("/configuration/review")
	w.press("button.do")
	w.runsOn("erp", 2)
	w.open("/")
	w.sees("#well strong", "vm:erp cannot restart.")
	w.sees("#well strong ~ div", "Cause: it needs 48 GiB and "+longName(3)+" has 24 GiB free.")
	w.fits("unprotected")
	w.open(link("/node", "name", longName(2)))
	w.press(`#now a[href^="/whatif"]`)
	w.sees("main", "it needs 48 GiB")
	w.fits("whatif")
}

// failedFencing types into the confirmation form while fencing is retried.
func (w workday) failedFencing() {
	w.World.Break(3, true)
	w.PowerOff(3)
	w.open("/")
	w.sees("#said", "bmc3: connection timed out.")
	w.sees(`[id="vm:wiki"]`, "may still be running")
	w.fits("trouble")
	w.open("/fencing")
	eval[bool](w.tab, `document.querySelector("details:has([name=typed])").open = true`)
	w.check(chromedp.Do(w.ctx, chromedp.SendKeys(chromedp.CSS("[name=typed]"), longName(3))))
	const attempts = `document.querySelector("section p").innerText.match(/\w+ attempts? ha/)[0]`
	w.await(fmt.Sprintf("%s != %q", attempts, eval[string](w.tab, attempts)))
	if !eval[bool](w.tab, `document.activeElement.name == "typed" && !document.body.innerText.includes("Ignoring option")`) {
		w.t.Errorf("the form has lost the focus, or the agent's warnings are not folded:\n%s", w.text())
	}
	w.fits("fencing")
	w.press(`form[action="/ack"] button`)
	w.runsOn("wiki", 1)
	w.open("/")
	w.sees("#said", "vm:build is down.")
	w.sees("#said", "Cause: it needs 32 GiB")
	w.fits("waiting")
}

func TestDecisionIsShownWhileANodeIsOffline(t *testing.T) {
	l := start(t)
	b := l.as(t, "look")
	for _, online := range []bool{false, true} {
		st := sample()
		st.Members[1].Online = online
		st.Device = &cluster.QuorumDevice{Kind: cluster.DeviceDisk, Name: fmt.Sprint("disk-", online), Voting: true, Decision: &cluster.SplitDecision{Won: true}}
		waitFor(t, func() bool {
			l.setStatus(t, st)
			_, text := b.get("/")
			return strings.Contains(text, st.Device.Name) && strings.Contains(text, "when a node left") != online
		})
	}
}

func TestStorageQuorumDeviceAndDisksAreShown(t *testing.T) {
	l := start(t)
	b := l.as(t, "look")
	st := sample()
	st.Device = &cluster.QuorumDevice{Kind: cluster.DeviceDisk, Name: "qdisk", Problem: "I/O error", Disk: &cluster.DiskStatus{Score: 1, MaxScore: 2}, Decision: &cluster.SplitDecision{Won: true}}
	st.Members[0].Storage = &cluster.Storage{State: cluster.StorageUnavailable, Reason: "dlm_controld is missing", Lockspaces: []string{"lvm_global"}}
	st.Members[0].Capacity = &cluster.Capacity{Usable: 1, Allocated: cluster.Size{Memory: 2}}
	st.Violations = []cluster.Violation{{Group: "dns", Node: 1, Services: []string{"vm:a", "vm:b"}}}
	for path, want := range map[string][]string{
		"/":                                      {"quorum disk qdisk does not vote: I/O error", "Score: 1 of 2", "dlm_controld is missing", "is overcommitted", "group dns is violated"},
		link("/node", "name", name("node1")):     {"lvm_global", "2 MiB of 1 MiB"},
		link("/service", "name", name("vm:web")): {"vda", "/vm/web"},
	} {
		waitFor(t, func() bool {
			l.setStatus(t, st)
			_, text := b.get(path)
			return containsAll(text, want)
		})
	}
}
