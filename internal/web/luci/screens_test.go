package luci

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/daemontest"
	"fangnetz/internal/testing/prereq"
)

// sceneRebooter reboots a node of the scene. The hooks of node3 fail.
type sceneRebooter struct {
	id       cluster.NodeID
	rebooted chan cluster.NodeID
}

func (sceneRebooter) Facts(context.Context) cluster.RebootFacts {
	return cluster.RebootFacts{Hooks: []string{"10-upgrade"}}
}

func (r sceneRebooter) RunHooks(context.Context, int64, time.Duration) error {
	if r.id == 3 {
		return errors.New("10-upgrade: exit status 100")
	}
	return nil
}

func (r sceneRebooter) Reboot(context.Context, bool) error {
	r.rebooted <- r.id
	return nil
}

func (sceneRebooter) AwaitSync(context.Context) error { return nil }

// screens is an administrator's tab. With -shots, it writes a picture of each page that it checks.
type screens struct {
	*tab
	n int
}

func (s *screens) sees(text string) {
	s.t.Helper()
	defer func() {
		s.n++
		if *shots != "" {
			s.save(fmt.Sprintf("%s-%02d", s.t.Name(), s.n))
		}
	}()
	s.shows(text)
}

// follow clicks the first link or button of the page with a text.
func (s *screens) follow(text string) {
	s.t.Helper()
	find := fmt.Sprintf(`[...document.querySelectorAll("main a, main button")].find(e => e.textContent.includes(%q))`, text)
	s.await(find + " != null")
	eval[bool](s.tab, `(document.getElementById("next")?.removeAttribute("id"), `+find+`.id = "next", true)`)
	s.click("#next")
}

// fill sets fields, given as pairs of name and value.
func (s *screens) fill(pairs ...string) {
	s.t.Helper()
	for i := 0; i < len(pairs); i += 2 {
		field := fmt.Sprintf(`document.querySelector('main [name="is.%s"], main [name="%[1]s"]:not([type=hidden])')`, pairs[i])
		if !eval[bool](s.tab, field+" != null") {
			s.sees("the field " + pairs[i])
		}
		eval[string](s.tab, fmt.Sprintf(`%s.value = %q`, field, pairs[i+1]))
	}
}

func playScreens(t *testing.T, adjust ...func(*daemontest.Cluster, cluster.NodeID, *daemon.Options)) (*daemontest.Cluster, *screens) {
	c, l := playConfig(t, scene, adjust...)
	s := &screens{tab: l.tab(t, chromium(t), "root", true)}
	s.check(chromedp.Do(s.ctx, chromedp.EmulateViewport(1000, 300)))
	return c, s
}

func TestFailedFencingInABrowser(t *testing.T) {
	prereq.Long(t)
	c, s := playScreens(t)
	mustAct(t, c, cluster.Migrate, "vm:wiki", 3)
	c.World.Break(3, true)
	c.PowerOff(3)
	s.open("/")
	s.sees("cannot be fenced")
	s.open("/try?verb=restart&service=vm:web")
	s.sees("not eligible: being fenced")
	s.open("/whatif?asked=1&up=node1.example.com&up=node2.example.com&up=node3.example.com")
	s.sees("a lost node rejoins if you select it")
	s.open("/fencing")
	s.check(chromedp.Do(s.ctx, chromedp.Click(chromedp.CSS("details:has(form) summary"))))
	s.sees("Connection timed out")
	s.fill("typed", "node3.example.com")
	s.follow("is powered off")
	s.open("/")
	s.sees("Restarted on")
}

func TestRollingRebootInABrowser(t *testing.T) {
	prereq.Long(t)
	rebooted := make(chan cluster.NodeID, 3)
	c, s := playScreens(t, func(_ *daemontest.Cluster, id cluster.NodeID, o *daemon.Options) {
		o.Rebooter = sceneRebooter{id, rebooted}
	})
	s.open("/reboot")
	s.sees("drain node2.example.com")
	s.open("/reboot?node=node2.example.com")
	s.click("button.do")
	s.open("/")
	s.shows("rebooting")
	c.Node(<-rebooted).Leave()
	<-c.Node(2).Ended()
	c.PowerOff(2)
	s.sees("rebooting")
	c.Start(2)
	s.sees("The cluster is healthy")
	s.open("/reboot?node=node3.example.com")
	s.click("button.do")
	s.open("/")
	s.shows("exit status 100")
	s.sees("stopped in the step: running the upgrade hooks")
	s.follow("Cancel the reboot")
	s.open("/")
	s.sees("no longer drained")
}

func TestServiceTreeInABrowser(t *testing.T) {
	prereq.Long(t)
	_, s := playScreens(t)
	s.open("/service?name=service:files")
	s.sees("exports")
	s.open("/configuration/element?at=rm/service=files")
	s.sees("Child elements")
	s.fill("new", "ip")
	s.follow("Add…")
	s.fill("address", "192.0.2.81")
	s.sees("address")
	s.follow("Save")
	s.sees("Your draft has 1 change")
	s.follow("Review and push")
	s.sees("the other resources keep running")
	s.follow("Push to all nodes")
	s.sees("active on all nodes")
}

func TestAddingANodeInABrowser(t *testing.T) {
	prereq.Long(t)
	_, s := playScreens(t, validating)
	s.open("/configuration")
	s.follow("Add fence device")
	s.fill("name", "bmc4", "agent", "fence_ipmilan")
	s.sees("agent")
	s.follow("Next")
	s.fill("ip", "192.0.2.4", "username", "fence", "password", "secret-four")
	s.sees("password")
	s.follow("Save")
	s.open("/configuration")
	s.follow("Add node")
	s.fill("name", "node4.example.com")
	s.sees("nodeid")
	s.follow("Save")
	s.sees("Your draft has 2 changes")
	s.follow("Add fence method")
	s.fill("name", "power")
	s.sees("name")
	s.follow("Save")
	s.follow("Add device")
	s.fill("name", "bmc4")
	s.sees("Add device")
	s.follow("Next")
	s.sees("Add device")
	s.follow("Save")
	s.follow("Review and push")
	s.sees("node node4.example.com added")
	s.follow("Push to all nodes")
	s.sees("active on all nodes")
	s.open("/")
	s.sees("node4")
}
