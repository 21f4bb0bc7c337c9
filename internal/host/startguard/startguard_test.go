package startguard

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/host/diskuse"
	"fangnetz/internal/model/vmrecord"
)

func domain(name, uuid, image, options string) string {
	return fmt.Sprintf("<domain><name>%s</name><uuid>%s</uuid><devices><disk><source file='%s'/><target dev='vda'/>%s</disk></devices></domain>", name, uuid, image, options)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// installed returns a guard for the VM web, which has moved from /old to /web. Its cmand refuses every start.
func installed(t *testing.T) Guard {
	dir := t.TempDir()
	g := Guard{Root: dir, RunDir: dir + "/it's run", StateDir: dir, Command: []string{"/bin/false"}}
	must(t, g.Install([]diskuse.VM{{Service: "vm:web", Name: "web", UUID: "aa", Images: []diskuse.Image{{Names: []string{"/web"}}},
		Disks: []vmrecord.Disk{{Target: "vda", Source: "/web"}}, Former: []string{"/old"}}}, nil))
	return g
}

func TestExamine(t *testing.T) {
	g := installed(t)
	for _, c := range []struct{ name, uuid, image, options, service, objection string }{
		{"web", "aa", "/web", "", "vm:web", ""},
		{"web", "bb", "/new", "", "vm:web", ""},
		{"web", "aa", "/old", "", "vm:web", "has left that image"},
		{"copy", "AA", "/new", "", "vm:web", "its UUID"},
		{"copy", "bb", "/web", "", "vm:web", "one of its disks"},
		{"copy", "bb", "/web", "<shareable/>", "vm:web", "one of its disks"},
		{"reader", "bb", "/web", "<readonly/>", "", ""},
		{"inspector", "bb", "/overlay", "<backingStore><source file='/web'/></backingStore>", "", ""},
		{"successor", "bb", "/old", "", "", ""},
	} {
		got := cmp.Or(g.Examine(c.name, domain(c.name, c.uuid, c.image, c.options)), &Start{})
		if got.Service != c.service || !strings.Contains(got.Objection, c.objection) || c.objection == "" && got.Objection != "" {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
	if g.Examine("web", "<dom") == nil {
		t.Error("the name does not identify an unreadable domain")
	}
	must(t, os.WriteFile(g.indexFile(), []byte("{"), 0o600))
	if got := g.Examine("other", domain("other", "bb", "/new", "")); got != nil {
		t.Errorf("a damaged index concerns an unrelated guest: %+v", got)
	}
}

// TestHook calls the hook in libvirt's order. A phase with "!" must consult cmand.
func TestHook(t *testing.T) {
	const name = "-a $vm*"
	for _, steps := range []string{
		"!prepare stopped release",
		"reconnect",
		"begin prepare start started end !prepare",
		"migrate !prepare start migration started !prepare",
		"migrate !prepare release !prepare",
		"migrate", // an offline migration
		"migrate restore !prepare",
		"migrate define !prepare",
		"migrate !prepare start boot !started",
		"migrate begin prepare boot started",
	} {
		g := installed(t)
		status, definition := g.Root+"/run/libvirt/qemu/"+name+".xml", g.Root+"/etc/libvirt/qemu/"+name+".xml"
		var ended func()
		for step := range strings.FieldsSeq(steps) {
			switch step {
			case "begin":
				ended = g.Starting(name)
			case "end":
				ended()
			case "migration":
				must(t, writeFile(status, []byte("<job async='migration in'/>")))
			case "boot":
				must(t, writeFile(status, []byte("<job async='start'/>")))
			case "define":
				must(t, errors.Join(writeFile(definition, nil), os.Chtimes(definition, time.Time{}, time.Now().Add(time.Second))))
			default:
				phase, consults := strings.CutPrefix(step, "!")
				// libvirt would take any output for a changed definition.
				if out, err := exec.Command("sh", g.Root+HookFile, name, phase, "begin", "-").CombinedOutput(); (err != nil) != consults || len(out) > 0 {
					t.Errorf("%s: %s: %v, %q", steps, step, err, out)
				}
			}
		}
	}
}

func TestOverride(t *testing.T) {
	g := installed(t)
	must(t, g.Allow("web", "root"))
	if g.TakeOverride("db") || !g.TakeOverride("web") || g.TakeOverride("web") {
		t.Error("the override does not admit exactly one start of web")
	}
	must(t, g.Allow("web", "root"))
	must(t, os.Chtimes(g.runFile("allowed", "web"), time.Time{}, time.Now().Add(-OverrideTime)))
	if g.TakeOverride("web") {
		t.Error("an expired override admits a start")
	}
	for _, name := range []string{"", "..", "../x", "/"} {
		if g.Allow(name, "root") == nil {
			t.Errorf("%q is accepted as a name", name)
		}
	}
	if list := g.Overrides(); len(list) != 2 || list[0].Domain != "web" || list[0].By != "root" {
		t.Errorf("the history gets %+v", list)
	}
}
