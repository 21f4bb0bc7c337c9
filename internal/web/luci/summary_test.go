package luci

import (
	"html"
	"regexp"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/model/alarm"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/alarmtest"
)

// healthyPicture has two members and one protected VM.
func healthyPicture() picture {
	p := picture{received: time.Unix(1, 0), Protection: &cluster.Protection{Services: 1}}
	p.Status = cluster.Status{Quorate: true, Local: 1, Services: []cluster.Service{{Name: "vm:a", State: cluster.Started, Owner: 1}, {Name: "vm:off", State: cluster.Disabled}}}
	for i, node := range []string{"n1", "n2"} {
		p.Status.Members = append(p.Status.Members, cluster.Member{Name: node, ID: cluster.NodeID(i + 1), Configured: true, Online: true, Manager: true, Capacity: &cluster.Capacity{}})
	}
	return p
}

// statusText returns the text of the Status page.
func statusText(t *testing.T, p picture) string {
	return html.UnescapeString(regexp.MustCompile(`<[^>]*>`).ReplaceAllString(statusHTML(t, p), ""))
}

func statusHTML(t *testing.T, p picture) string {
	var page strings.Builder
	v := view{picture: p, responds: p.err == nil, Banners: banners(p, p.received, ""), Page: p.board("", func() map[string][]cluster.Candidate { return nil })}
	v.foldPast()
	v.summarize()
	if err := render(&page, "status", v); err != nil {
		t.Fatal(err)
	}
	return page.String()
}

func TestSummary(t *testing.T) {
	const healthy = "The cluster is healthy."
	guests := func(all ...cluster.Guest) func(*picture) {
		return func(p *picture) { p.Status.Members[1].Capacity.Unmanaged = all }
	}
	for _, c := range []struct {
		change func(*picture)
		want   []string
	}{
		{func(*picture) {}, []string{healthy, "2 of 2 nodes online, 1 of 2 services started, 1 guest running."}},
		{guests(cluster.Guest{Name: "template"}, cluster.Guest{Name: "a", Running: true}), []string{healthy, "1 guest running"}},
		{guests(cluster.Guest{Name: name("x"), Running: true}), []string{"2 guests running", name("x") + " would not fail over"}},
		{func(p *picture) { p.Protection.RunningDisabled = []string{"vm:off"} }, []string{"2 guests running", "vm:off would not fail over"}},
		{func(p *picture) { p.Protection.Pinned = []string{"vm:a"} }, []string{healthy, "vm:a, which can run on one node only"}},
		{func(p *picture) { p.Protection.Risks = []cluster.Risk{{Services: []string{"vm:a"}}} }, []string{"At risk if a node fails: vm:a"}},
		{func(p *picture) { p.Protection = nil }, []string{"The protection report is currently unavailable"}},
		{func(p *picture) { p.Protection.FencedOnlyByBMC = []string{name("n1")} }, []string{healthy, "1 assumption", "Only a BMC can fence " + name("n1")}},
		{func(p *picture) { p.Protection.FenceUnproven = []string{"n2"} }, []string{healthy, "fence_check --prove"}},
		{func(p *picture) { p.Protection.Defects = []cluster.Defect{{Text: "x"}} }, []string{"1 known defect"}},
		{func(p *picture) { p.Protection.FenceUnchecked = []string{"n2"} }, []string{healthy, "The fence devices of n2 work"}},
		{func(p *picture) { p.Status.Members[1].Capacity = nil }, []string{"No unmanaged guest runs on n2"}},
		{func(p *picture) { p.Status.Members[1].Online = false }, []string{"1 of 2 nodes online"}},
	} {
		p := healthyPicture()
		c.change(&p)
		text := statusText(t, p)
		if !containsAll(text, c.want) || strings.Contains(text, healthy) != (c.want[0] == healthy) {
			t.Errorf("the summary is %q; want %q", text, c.want)
		}
	}
}

func TestWorstAlarmLeads(t *testing.T) {
	for _, codes := range [][]alarm.Code{
		{alarm.ServiceDown, alarm.GuestUnmanaged}, {alarm.FencingFailed, alarm.Unprotected}, {alarm.FenceWiring, alarm.Maintenance},
		{alarm.DeviceFault, alarm.Overcommitted}, {alarm.NoQuorum, alarm.DeviceOffline}, {alarm.GuestUnmanaged, alarm.AntiAffinity},
	} {
		f, want := alarmtest.With(codes...), alarm.List(alarmtest.With(codes[0]))[0]
		p := picture{received: time.Now(), Protection: f.Report}
		p.Status = f.Status
		_, headline, _ := strings.Cut(statusHTML(t, p), "<strong")
		if headline, _, _ = strings.Cut(headline, "</strong>"); !strings.Contains(html.UnescapeString(headline), want.Text[1:]) {
			t.Errorf("with %s, the headline is %q; want %q", codes, headline, want.Text)
		}
	}
}

func TestWitnessIsCalledSo(t *testing.T) {
	p := healthyPicture()
	p.Status.Device = &cluster.QuorumDevice{Kind: cluster.DeviceDisk, Name: "/w", Voting: true, Disk: &cluster.DiskStatus{Witness: true, Visible: cluster.NodeIDs{1, 2}}}
	if text := statusText(t, p); !strings.Contains(text, "Witness") || strings.Contains(text, "Quorum disk") {
		t.Errorf("the page is:\n%s", text)
	}
}

func TestProtectionSummaryNamesItsLimits(t *testing.T) {
	p := healthyPicture()
	p.Protection.FencedOnlyByBMC = []string{"n1"}
	p.Status.Members[0].Capacity.Unmanaged = []cluster.Guest{{Name: "x", Running: true}}
	if got := p.ProtectionSummary(); !strings.HasSuffix(got, "provided that the failed node can be fenced. Unmanaged guests do not fail over: x.") {
		t.Errorf("ProtectionSummary() = %q", got)
	}
}
