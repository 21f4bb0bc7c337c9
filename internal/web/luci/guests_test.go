package luci

import (
	"context"
	"errors"
	"html"
	"slices"
	"strings"
	"testing"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
)

func (f *fake) Usage(ctx context.Context) ([]cluster.Usage, error) {
	f.wait(ctx)
	return []cluster.Usage{{Node: 1, Guests: map[string]cluster.Load{name("web"): {CPUs: 1, Memory: 512}, "x": {CPUs: 1}, "y": {CPUs: 2}}},
		{Node: 3, Problem: name("no answer")}}, nil
}

// Screenshot answers for vm:db with something that a browser would take for a page.
func (f *fake) Screenshot(_ context.Context, service string) ([]byte, error) {
	switch service {
	case name("vm:web"):
		return []byte("\x89PNG\r\n\x1a\n"), nil
	case name("vm:db"):
		return []byte("<html><b>"), nil
	}
	return nil, errors.New(name("no display"))
}

// Preview refuses vm:db.
func (f *fake) Preview(ctx context.Context, actions []wire.Action) (answers []wire.Answer, _ error) {
	for _, a := range actions {
		a.DryRun = true
		answer, _ := f.Act(ctx, a)
		if a.Service == name("vm:db") {
			answer.Result = cluster.FrozenService
		}
		answers = append(answers, answer)
	}
	return answers, nil
}

func TestListOfGuests(t *testing.T) {
	l := start(t)
	st := sample()
	st.Services[0].Size = cluster.Size{Memory: 1024, CPUs: 4}
	st.Services[2] = cluster.Service{Name: "service:a", State: cluster.Started, Owner: 1, VMs: []string{"x", "y"}, Size: cluster.Size{Memory: 64, CPUs: 4}}
	st.Members[0].Capacity.Unmanaged = []cluster.Guest{{Name: "moved"}, {Name: "off"}, {Name: "twice", Running: true}, {Name: name("web"), Running: true}}
	st.Members[2].Capacity = &cluster.Capacity{Unmanaged: []cluster.Guest{{Name: "moved", Running: true}, {Name: "off"}, {Name: "twice", Running: true}}}
	l.setStatus(t, st)
	p, _ := l.site.feed.now(t.Context())
	var rows []string
	for _, g := range p.guestLines() {
		rows = append(rows, g.ID)
	}
	if want := []string{name("vm:db"), "moved@3", "off@1", "twice@3", "twice@1", name("vm:web"), "service:a"}; !slices.Equal(rows, want) {
		t.Errorf("the list has %q; want %q", rows, want)
	}
	b := l.as(t, "configure")
	waitFor(t, func() bool {
		_, text := b.get("/vms")
		return containsAll(text, []string{"25% of 4 vCPUs", "512 MiB of 1 GiB", "75% of 4 vCPUs", "Usage is unknown: no answer&lt;b&gt;", "in service:a"})
	})

	for guest, want := range map[string]string{"twice": "runs on both", "none": "No node has", name("web"): "No node has"} {
		if status, text := b.post("/protect", "token", b.token(), "guest", "off", "guest", guest); status != 409 || !strings.Contains(text, want) {
			t.Errorf("protecting %s: %d\n%s", guest, status, text)
		}
	}
	if _, text := b.get("/configuration"); strings.Contains(text, "Your draft") {
		t.Error("a refused request has changed the draft")
	}
	for range 2 {
		b.post("/protect", "token", b.token(), "guest", "off", "guest", "moved")
	}
	_, text := b.get("/configuration/text")
	if text = html.UnescapeString(text); strings.Count(text, `<vm name="off" autostart="0"/>`) != 1 || strings.Count(text, `<vm name="moved"/>`) != 1 || l.take() != "" {
		t.Errorf("the draft is\n%s", text)
	}
}

func TestPagesDoNotWaitForUsage(t *testing.T) {
	l := start(t)
	b := l.as(t, "look")
	hangs := make(chan struct{})
	defer close(hangs)
	l.mu.Lock()
	l.hangs = hangs
	l.mu.Unlock()
	if _, text := b.get("/vms"); !strings.Contains(text, "Measuring the usage") {
		t.Errorf("while cmand measures, the page is\n%s", text)
	}
}

// A live update would replace the preview with an error, because it cannot repeat the POST.
func TestPreviewIsNotUpdatedDuringATask(t *testing.T) {
	l := start(t)
	b := l.as(t, "operate")
	token := b.token()
	l.sessions.mu.Lock()
	l.sessions.all[cookieOf(b)].tasks = []*task{{What: "drain"}}
	l.sessions.mu.Unlock()
	_, text := b.post("/try", "token", token, "verb", "restart", "service", name("vm:web"))
	if !strings.Contains(text, "drain: in progress") || strings.Contains(text, "luci.js") {
		t.Errorf("the preview is\n%s", text)
	}
}

func TestRolesAndTokensForGuests(t *testing.T) {
	l := start(t)
	web, db := name("vm:web"), name("vm:db")
	for rank, role := range []string{"look", "operate", "configure"} {
		b := l.as(t, role)
		token := b.token()
		for _, c := range []struct {
			rank        int
			page, offer string
			path        string
			form        []string
			effect      string
		}{
			{1, "/vms", "Preview for selected", "/try", []string{"verb", "restart", "service", web, "service", db}, "Restart 1 VM<"},
			{2, "/vms", "Protect…", "/protect", []string{"guest", name("guest")}, "Review configuration"},
			{2, "/vms", "release…", "/release", []string{"service", web}, "release " + web},
			{2, "/shutdown", `action="/shutdown"`, "/shutdown", []string{"typed", name("alpha")}, "leave {false true true}"},
		} {
			may := rank >= c.rank
			if _, text := b.get(c.page); strings.Contains(text, c.offer) != may {
				t.Errorf("%s is offered %s: %v", role, c.offer, !may)
			}
			if status, _ := b.post(c.path, c.form...); status != 403 || l.take() != "" {
				t.Errorf("%s without a token: %d", c.path, status)
			}
			_, text := b.post(c.path, append(c.form, "token", token)...)
			b.ended()
			if text += l.take(); strings.Contains(text, c.effect) != may {
				t.Errorf("%s sends %s, and gets\n%s", role, c.path, text)
			}
		}
		_, page := b.get(link("/service", "name", web))
		status, image := b.get(link("/screenshot", "service", web))
		if may := rank > 0; strings.Contains(page, "<img") != may || strings.HasPrefix(image, "\x89PNG") != may || (status == 403) == may {
			t.Errorf("%s asks for a screenshot, and gets %d", role, status)
		}
	}
}

func TestGuestRequestsThatAreRefused(t *testing.T) {
	l := start(t)
	b := l.as(t, "configure")
	web, token := name("vm:web"), b.token()
	refused := func(want, path string, form ...string) {
		t.Helper()
		if status, text := b.post(path, append(form, "token", token)...); status < 400 || !strings.Contains(text, want) || l.take() != "" {
			t.Errorf("%s %.60q: %d, want %q in\n%s", path, form, status, want, text)
		}
	}
	for _, path := range []string{"/try", "/act"} {
		refused("Select at least one", path, "verb", "restart")
		refused("Select at most 100", path, append(slices.Repeat([]string{"service", web}, wire.MaxPreview+1), "verb", "restart")...)
		refused("does not exist", path, "verb", "stop", "service", web, "service", "vm:none")
		refused("not an action for several", path, "verb", "lock", "service", web, "service", "service:a")
	}
	refused("Choose the node", "/act", "verb", "migrate", "service", web, "service", "service:a")
	refused("is not a VM", "/release", "service", "service:a")
	refused("does not exist", "/release", "service", "vm:none")
	refused("Nothing was changed", "/shutdown", "typed", "alpha")
	st := sample()
	st.Quorate = false
	l.setStatus(t, st)
	refused("may not reach all nodes", "/shutdown", "typed", name("alpha"))
	for _, service := range []string{name("vm:db"), "vm:none"} {
		if status, text := b.get(link("/screenshot", "service", service)); status != 502 || strings.Contains(text, "<b>") {
			t.Errorf("the screenshot of %s: %d\n%s", service, status, text)
		}
	}
}

func TestConsoleCommandsAreQuoted(t *testing.T) {
	got := row{Service: cluster.Service{Name: "vm:a b;c"}, Node: "2001:db8::1", Runs: true}.Console()
	want := console{"clusvcadm --console 'vm:a b;c'", "virt-viewer --connect 'qemu+ssh://root@[2001:db8::1]/system' --domain-name 'a b;c'"}
	if *got != want {
		t.Errorf("Console() = %q; want %q", *got, want)
	}
}

func TestBulkMigrationAsksForItsTarget(t *testing.T) {
	l := start(t)
	b := l.as(t, "operate")
	status, text := b.post("/try", "token", b.token(), "verb", "migrate", "node", "", "service", name("vm:web"), "service", name("vm:db"))
	if status != 200 || !containsAll(text, []string{"Migrate 2 VMs", `name="service" value="vm:db&lt;b&gt;`, `name="node" value="node3&lt;b&gt;`}) || strings.Contains(text, "<b>") {
		t.Errorf("without a target: %d\n%s", status, text)
	}
	if _, text := b.post("/try", "token", b.token(), "verb", "migrate", "node", ""); !containsAll(text, []string{"<h1>Nothing was done", "Select at least one"}) {
		t.Errorf("without a selection:\n%s", text)
	}
}

func TestLoadIsAtMostFull(t *testing.T) {
	if got := useOf(cluster.Load{CPUs: 2.02}, true, cluster.Size{CPUs: 2}, "CPU").CPU; got != "100% of 2 CPUs" {
		t.Errorf("the load is %q", got)
	}
}

func TestNoConsoleWithoutADisplay(t *testing.T) {
	l := start(t)
	st := healthyPicture().Status
	st.Services = []cluster.Service{{Name: "vm:headless", State: cluster.Started, Owner: 1}, {Name: "vm:desktop", State: cluster.Started, Owner: 1}}
	l.setStatus(t, st)
	b := l.as(t, "configure")
	if _, page := b.get("/service?name=vm:headless"); strings.Contains(page, `"/console?`) || !strings.Contains(page, "virt-xml headless") {
		t.Errorf("the page should offer a display instead of the console:\n%s", page)
	}
	if _, page := b.get("/service?name=vm:desktop"); !strings.Contains(page, "Open the console") {
		t.Errorf("the page should offer the console:\n%s", page)
	}
	waitFor(t, func() bool {
		_, page := b.get("/vms")
		return strings.Count(page, `"/console?`) == 1 && strings.Contains(page, "/console?service=vm%3adesktop")
	})
}
