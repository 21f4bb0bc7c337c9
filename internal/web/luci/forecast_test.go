package luci

import (
	"context"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"fangnetz/internal/admin/confcheck"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/testing/daemontest"
	"fangnetz/internal/testing/prereq"
)

// validating gives a daemon the checks that need no host.
func validating(_ *daemontest.Cluster, _ cluster.NodeID, o *daemon.Options) {
	o.Validate = func(ctx context.Context, next, active *conf.Document, st *cluster.Status, forecast []cluster.Impact, _ bool) (findings, effects conf.Faults) {
		return confcheck.Remote.Check(ctx, confcheck.Proposal{Next: next, Active: active, Status: st, Forecast: forecast})
	}
}

// saveField sets one field of an element's form.
func (p *tab) saveField(element, field, value string) {
	p.t.Helper()
	p.open("/configuration/element?at=" + element)
	eval[string](p, fmt.Sprintf(`document.getElementById(%q).value = %q`, field, value))
	p.do(chromedp.Click(chromedp.CSS("button.do")))
}

func TestReviewIsWhatHappensInABrowser(t *testing.T) {
	prereq.Long(t)
	c, l := playConfig(t, strings.Replace(scene, "<totem", `<cman admin_group="admins"/><totem`, 1), validating)
	p := l.tab(t, chromium(t), "root", true)
	p.saveField("rm/vm=wiki", "depend", "vm:build")
	p.saveField("rm/vm=web", "domain", "storage")
	p.saveField("cman", "admin_group", "others")
	p.open("/configuration/review")
	p.shows("WILL BE STOPPED on node")
	p.shows("keeps running on node1.example.com, AGAINST THE NEW RULES: not in restricted domain storage")
	p.shows(`the members of group "admins" lose the right to administer the cluster`)
	p.click("button.do")
	p.shows("active on all nodes")
	waitFor(t, func() bool { return c.Service(1, "vm:wiki").State == cluster.Stopped })
	if web := c.Service(1, "vm:web"); web.Owner != 1 {
		t.Errorf("vm:web is %+v", web)
	}
}

// BenchmarkReview loads the review of a draft that changes one of 300 running VMs. The CPU time is that of the browser's
// stand-in, luci and three daemons together.
func BenchmarkReview(b *testing.B) {
	const vms = 300
	c := daemontest.New(b, 2)
	c.World.Takes = func() {}
	c.Adjust = func(id cluster.NodeID, o *daemon.Options) {
		o.Sizer = manyGuests(vms)
		validating(c, id, o)
	}
	config, _, _ := strings.Cut(strings.Replace(scene, `token="3000"`, `token="30000"`, 1), "<rm>")
	config += "<rm>"
	for i := range vms {
		config += fmt.Sprintf(`<vm name="guest%d"/>`, i)
		c.World.Define(fmt.Sprint("guest", i), 1)
	}
	c.Write(config+`<vm name="off" autostart="0"/></rm></cluster>`, 1, 2, 3)
	c.Start(1, 2, 3)
	user := inFrontOf(b, c, wire.Configure).as(b, "root")
	waitFor(b, func() bool {
		time.Sleep(time.Second)
		_, text := user.get("/")
		return strings.Count(text, ">started<") == vms
	})
	user.submit(user.form("/configuration/element?at=rm/vm=guest7", elementForm), "is.depend", "vm:off")
	cpu := func() time.Duration {
		var usage syscall.Rusage
		if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
			b.Fatal(err)
		}
		return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
	}
	began := cpu()
	for b.Loop() {
		if _, page := user.get("/configuration/review"); !strings.Contains(page, "WILL BE STOPPED") {
			b.Fatal(page)
		}
	}
	b.ReportMetric((cpu()-began).Seconds()/float64(b.N), "CPU-s/op")
}
