package luci

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/prereq"
)

// brokenNames lists the names that occupy several lines. A host name may break before its DNS domain. The output of
// programs may break anywhere.
const brokenNames = `(() => {
	const broken = [], texts = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT), range = new Range();
	while (texts.nextNode()) {
		const text = texts.currentNode;
		if (text.parentElement.closest("textarea, pre, option, svg")) continue;
		for (const m of text.data.matchAll(/node\d-kvm-frankfurt-cluster|dc1\.example\.com|frankfurt-prod|(vm|service):\w+/g)) {
			range.setStart(text, m.index);
			range.setEnd(text, m.index + m[0].length);
			if (new Set([...range.getClientRects()].map(r => r.top)).size > 1) broken.push(m[0] + " in " + text.parentElement.outerHTML.slice(0, 200));
		}
	}
	return broken.join("\n");
})()`

// keepsNames checks each page on a desktop and on a phone.
func (w workday) keepsNames(prefix string, pages map[string]string) {
	w.t.Helper()
	for name, path := range pages {
		w.open(path)
		eval[bool](w.tab, `document.querySelectorAll("details:not(.more, form *)").forEach(d => d.open = true), true`)
		for _, w.width = range []int{1280, 360} {
			w.check(chromedp.Do(w.ctx, chromedp.EmulateViewport(int64(w.width), 300)))
			if broken := eval[string](w.tab, brokenNames); broken != "" {
				w.t.Errorf("%s%s at %d px breaks\n%s", prefix, name, w.width, broken)
			}
			w.fits(prefix + name)
		}
	}
}

func TestNoNameBreaksInABrowser(t *testing.T) {
	prereq.Long(t)
	c, l := playConfig(t, strings.NewReplacer("node1.example.com", longName(1), "node2.example.com", longName(2), "node3.example.com", longName(3),
		`"alpha"`, `"frankfurt-prod"`, `token="3000"`, `token="30000"`, `post_join_delay="1"`, `post_join_delay="60"`).Replace(scene))
	w := workday{tab: l.tab(t, chromium(t), "root", true), Cluster: c}
	mustAct(t, c, cluster.Migrate, "vm:wiki", 3)
	mustAct(t, c, cluster.Migrate, "vm:web", 2)
	pages := map[string]string{"status": "/", "vms": "/vms", "service": "/service?name=vm:wiki", "node": link("/node", "name", longName(3)),
		"history": "/history", "fencing": "/fencing", "doctor": "/doctor", "shutdown": "/shutdown", "reboot": "/reboot",
		"whatif": "/whatif?asked=1&up=" + longName(1) + "&up=" + longName(2), "drain": link("/try", "verb", "drain", "node", longName(2)),
		"migrate": "/try?verb=migrate&service=vm:web", "several": "/try?verb=restart&service=vm:web&service=vm:mail"}
	w.open("/doctor")
	w.press(`form[action="/examine"] button`)
	w.sees("#said", "finding")
	w.keepsNames("healthy-", pages)
	w.open(link(elementForm, "at", "rm/vm=wiki"))
	w.do(chromedp.SetValue(chromedp.CSS("#domain"), "front"), chromedp.Click(chromedp.CSS("button.do")))
	w.keepsNames("healthy-", map[string]string{"configuration": "/configuration", "review": "/configuration/review", "text": editorPath, "tasks": "/tasks",
		"element": link(elementForm, "at", "clusternodes/clusternode="+longName(1)), "release": "/release?service=vm:web", "local": link("/node", "name", longName(1)),
		"target": "/try?verb=migrate&service=vm:web&service=vm:mail"})

	c.World.Break(3, true)
	c.PowerOff(3)
	w.open("/")
	w.sees("#said", "cannot be fenced")
	w.open("/doctor")
	w.press(`form[action="/examine"] button`)
	w.sees("main", "cannot be fenced")
	w.keepsNames("failover-", pages)
}

func TestNoHeadingBreaksInABrowser(t *testing.T) {
	prereq.Long(t)
	l := start(t)
	w := workday{tab: l.tab(t, chromium(t), "look", true)}
	for _, nodes := range []cluster.NodeID{2, 3, 4} {
		st := healthyPicture().Status
		st.Members = nil
		for id := range nodes {
			st.Members = append(st.Members, cluster.Member{Name: longName(id + 1), ID: id + 1, Configured: true, Known: true, Online: true, Manager: true})
		}
		l.setStatus(t, st)
		w.open("/")
		for _, w.width = range []int{1280, 1000, 720} {
			w.check(chromedp.Do(w.ctx, chromedp.EmulateViewport(int64(w.width), 300)))
			if broken := eval[string](w.tab, brokenNames); broken != "" {
				t.Errorf("%d nodes at %d px break\n%s", nodes, w.width, broken)
			}
			w.fits(fmt.Sprint("headings-", nodes))
		}
	}
}
