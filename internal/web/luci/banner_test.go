package luci

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/alarm"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/hardstop"
	"fangnetz/internal/testing/alarmtest"
	"fangnetz/internal/testing/daemontest"
)

// What failed and does not run is said on every page, and what was recovered too.
func TestBannersOfFailures(t *testing.T) {
	failure := &cluster.ResourceFailure{Resource: "script:a", Operation: "start", Node: 1}
	for want, s := range map[string]cluster.Service{
		"service:a is down: no disk.":                                 {State: cluster.Stopped, Incident: &cluster.Incident{Kind: cluster.IncidentDown, Cause: "no disk"}},
		"service:a is impaired: paused, I/O error.":                   {State: cluster.Started, Incident: &cluster.Incident{Kind: cluster.IncidentImpaired, Cause: "paused, I/O error"}},
		"service:a is degraded: script:b failed.":                     {State: cluster.Started, Incident: &cluster.Incident{Kind: cluster.IncidentDegraded, Cause: "script:b failed"}},
		"service:a is stopping: a cause.":                             {State: cluster.Stopping, Incident: &cluster.Incident{Kind: cluster.IncidentStopping, Cause: "a cause"}},
		"service:a was recovered: start of script:a failed on node1.": {State: cluster.Started},
		"": {State: cluster.Disabled},
	} {
		s.Name, s.Failure = "service:a", failure
		now := time.Now()
		p := picture{received: now}
		p.Status = cluster.Status{Quorate: true, Members: []cluster.Member{{Name: "node1", ID: 1, Online: true, Manager: true}},
			Services: []cluster.Service{s}}
		all := ""
		for _, b := range banners(p, now, "") {
			all += b.Text + "\n"
		}
		if !strings.HasPrefix(all, want) || (all == "") != (want == "") {
			t.Errorf("%s: %q; want %q", s.State, all, want)
		}
	}
}

func TestEveryAlarm(t *testing.T) {
	alarmtest.Each(t, func(t *testing.T, f alarm.Facts, a alarm.Alarm) {
		p := picture{received: time.Now(), Protection: f.Report, noReport: f.NoReport}
		if p.Status = f.Status; f.NoStatus != "" {
			p = picture{err: errors.New(f.NoStatus)}
		}
		text := strings.ReplaceAll(statusText(t, p), ". Details ", ". ") // that link stands between the headline and the facts
		if strings.Count(text, strings.Join(strings.Fields(alarm.Format("", a.Lines(), 80)), " ")) != 1 || !strings.Contains(text, a.Action) || strings.Contains(text, "is healthy") {
			t.Errorf("the page should show %q once, with advice:\n%s", a.Text, text)
		}
	})
}

func TestBannersOfOneKindAreLimited(t *testing.T) {
	p := healthyPicture()
	p.Status.Services = slices.Repeat(alarmtest.With(alarm.ServiceDown).Status.Services, 10)
	if got := banners(p, p.received, ""); len(got) != 4 || !strings.HasPrefix(got[3].Text, "7 more") {
		t.Errorf("the banners are %+v", got)
	}
}

// poweredOff is a BMC that reports its host off, so that a failover need not wait for the host's deadline.
type poweredOff struct{}

func (poweredOff) Ask(context.Context, *conf.Config, cluster.NodeID) rgmanager.Finding {
	return rgmanager.FindingNone
}

func (poweredOff) Status(context.Context, *conf.Config, cluster.NodeID, int) ([]cluster.DeviceState, error) {
	return []cluster.DeviceState{{On: false}}, nil
}

func TestStatusTellsOfAFailover(t *testing.T) {
	c, l := playConfig(t, scene, func(_ *daemontest.Cluster, _ cluster.NodeID, o *daemon.Options) { o.Inquirer = poweredOff{} })
	user := l.as(t, "root")
	await := func(texts ...string) {
		waitFor(t, func() bool {
			_, page := user.get("/")
			return containsAll(page, append(texts, "node3.example.com failed at", "through bmc3", "Restarted on", "service:files"))
		})
	}
	c.PowerOff(3)
	await("Check its power")
	c.Start(3)
	await("It has rejoined")
}

func TestStatusTellsOfOtherHardStops(t *testing.T) {
	now := time.Now()
	stop := func(service string, node cluster.NodeID, c hardstop.Cause) hardstop.Stop {
		c.At = now.UnixMilli()
		return hardstop.Stop{Service: service, Node: node, NodeName: "n" + node.String(), Cause: c, Noticed: c.At}
	}
	f := alarmtest.Healthy()
	p := picture{received: now, Protection: f.Report, failovers: hardstop.Events([]hardstop.Stop{
		stop("vm:a", 1, hardstop.Cause{Kind: hardstop.HostDown}), stop("vm:b", 2, hardstop.Cause{Kind: hardstop.HostDown}),
		stop("vm:c", 1, hardstop.Cause{Kind: hardstop.Died, Reason: "the QEMU process died"}),
		stop("vm:d", 1, hardstop.Cause{Kind: hardstop.Destroyed, Requested: true})})}
	p.Status = f.Status
	got := banners(p, now, "")
	if len(got) != 2 || !containsAll(fmt.Sprint(got), []string{"n1, n2 went down without a shutdown", "Not restarted: vm:a, vm:b.", "vm:c was switched off hard on n1", "QEMU"}) {
		t.Errorf("the banners are %+v", got)
	}
	p.received = now.Add(hardstop.Recent)
	if got := banners(p, p.received, ""); len(got) > 0 {
		t.Errorf("three days later, the banners are %+v", got)
	}
}
