package luci

import (
	"fmt"
	"html"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/prereq"
)

func TestActionsAreGrouped(t *testing.T) {
	for want, s := range map[string]cluster.Service{
		"migrate, restart, shut down | pause, restart elsewhere, stop temporarily, stop monitoring | reset, force off": {Name: "vm:a", State: cluster.Started, Owner: 1},
		"resume, migrate, restart, shut down | restart elsewhere, stop temporarily, stop monitoring | force off":       {Name: "vm:a", State: cluster.Started, Owner: 1, Suspended: true},

		"start, shut down |  | force off":                {Name: "vm:a", State: cluster.Stopping, Owner: 1},
		"disable |  | force off":                         {Name: "vm:a", State: cluster.Failed},
		"resume monitoring |  | ":                        {Name: "vm:a", State: cluster.Started, Owner: 1, Flags: cluster.Frozen},
		"relocate, restart, stop, disable, freeze |  | ": {Name: "service:a", State: cluster.Started, Owner: 1},
	} {
		all, groups := offered(s), []string{}
		for _, group := range [][]offer{all.Usual, all.Rare, all.Destructive} {
			var names []string
			for _, o := range group {
				names = append(names, o.Name())
			}
			groups = append(groups, strings.Join(names, ", "))
		}
		if got := strings.Join(groups, " | "); got != want {
			t.Errorf("%s, %s: %q; want %q", s.Name, s.State, got, want)
		}
	}
}

// guestStates is the sample with a VM that waits, one that boots and one that is paused.
func guestStates() cluster.Status {
	st := sample()
	st.Services = append(st.Services,
		cluster.Service{Name: "vm:app", State: cluster.Stopped, WaitsFor: []string{"vm:dc", name("vm:db")}},
		cluster.Service{Name: "vm:dc", State: cluster.Started, Owner: 1, Booting: true, Agent: cluster.AgentDisconnected},
		cluster.Service{Name: "vm:paused", State: cluster.Started, Owner: 1, Suspended: true})
	return st
}

func TestGuestStatesAreShown(t *testing.T) {
	l := start(t)
	l.setStatus(t, guestStates())
	b := l.as(t, "look")
	notes := []string{html.EscapeString("waits for vm:dc, " + name("vm:db")), ">not ready yet<", ">paused</span>"}
	for path, wants := range map[string][]string{"/?filter=vm": notes, "/vms": notes,
		"/service?name=vm:app": {"waits for", ">vm:dc</a>"}, "/service?name=vm:dc": {"not ready yet", "Guest agent: not connected"}} {
		_, text := b.get(path)
		for _, want := range wants {
			if !strings.Contains(text, want) {
				t.Errorf("%s lacks %q", path, want)
			}
		}
	}
}

func TestMemoryUseNeverExceedsTheSize(t *testing.T) {
	if got := useOf(cluster.Load{Memory: 44}, true, cluster.Size{CPUs: 1, Memory: 32}, "vCPU").Memory; got != "32 MiB of 32 MiB" {
		t.Errorf("a QEMU that is larger than its guest uses %q", got)
	}
}

func TestGuestPagesInABrowser(t *testing.T) {
	prereq.Long(t)
	browser, fake := chromium(t), start(t)
	fake.setStatus(t, guestStates())
	_, l := playConsoles(t)
	states, p := fake.tab(t, browser, "configure", true), l.tab(t, browser, "root", true)
	for _, width := range []int64{390, 1440} {
		fits := func(p *tab, name, path, text string, steps ...chromedp.Action[chromedp.Void]) {
			p.check(chromedp.Do(p.ctx, chromedp.EmulateViewport(width, 900)))
			p.open(path)
			p.check(chromedp.Do(p.ctx, steps...))
			p.await(fmt.Sprintf("document.body.innerText.includes(%q)", text))
			cutOff := eval[bool](p, `[...document.querySelectorAll("button")].some(b => b.getBoundingClientRect().left < 0)`)
			if w := eval[int64](p, "document.documentElement.scrollWidth"); w > width || cutOff {
				t.Errorf("at %d pixels, %s is %d wide; a button is cut off: %v", width, path, w, cutOff)
			}
			if *shots != "" {
				p.save(fmt.Sprintf("%s-%d", name, width))
			}
		}
		fits(states, "states", "/", "waits for vm:dc")
		fits(states, "list", "/vms", "waits for vm:dc")
		fits(states, "waits", "/service?name=vm:app", "waits for vm:dc")
		fits(states, "agent", "/service?name=vm:dc", "Guest agent")
		fits(states, "reset", "/try?verb=reset&service=vm:dc", "Unsaved data is lost")
		fits(p, "menu", "/service?name=vm:web", "Force off", chromedp.Click(chromedp.CSS(".more summary")))
		fits(p, "blind", "/console?service=vm:wiki", "virt-xml wiki")
		fits(p, "log", "/reboot/log?node=node2.example.com", "hook of 2")
		fits(p, "form", "/configuration/element?at=rm/vm=web", "guest_shutdown")
	}
	p.do(chromedp.SetValue(chromedp.CSS("#after"), "vm:mail,vm:wiki"), chromedp.SetValue(chromedp.CSS("#heartbeat"), "agent"), chromedp.Click(chromedp.CSS("button.do")))
	p.open("/configuration/text")
	p.await(`['after="vm:mail,vm:wiki"', 'heartbeat="agent"'].every(a => document.querySelector("textarea").value.includes(a))`)
}
