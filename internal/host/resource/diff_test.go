package resource

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// element is one of cluster.conf, to be changed at random.
type element struct {
	tag, name string
	attrs     map[string]string
	children  []*element
}

func (e *element) own() string {
	var b strings.Builder
	fmt.Fprintf(&b, `<%s %s="%s"`, e.tag, map[bool]string{true: "address", false: "name"}[e.tag == "ip"], e.name)
	for _, key := range slices.Sorted(maps.Keys(e.attrs)) {
		fmt.Fprintf(&b, ` %s="%s"`, key, e.attrs[key])
	}
	return b.String()
}

func (e *element) String() string {
	text := e.own() + ">"
	for _, c := range e.children {
		text += c.String()
	}
	return text + "</" + e.tag + ">"
}

// each calls do for all below, with their parents' texts.
func (e *element) each(above string, do func(parent, child *element, above string)) {
	above += e.own()
	for _, c := range slices.Clone(e.children) {
		do(e, c, above)
		c.each(above, do)
	}
}

// randomChild is a resource that no other one is named as.
func randomChild(r *rand.Rand, number *int) *element {
	*number++
	n := *number
	e := &element{tag: []string{"fs", "ip", "script", "apache", "lvm"}[r.IntN(5)], name: fmt.Sprint("r", n), attrs: map[string]string{}}
	switch e.tag {
	case "fs":
		e.attrs["device"], e.attrs["mountpoint"] = fmt.Sprint("/dev/", n), fmt.Sprint("/mnt/", n)
	case "ip":
		e.name = fmt.Sprintf("10.0.%d.%d", n/250, n%250)
	case "script":
		e.attrs["file"] = fmt.Sprint("/etc/init.d/", n)
	case "lvm":
		e.attrs["vg_name"] = fmt.Sprint("vg", n)
	}
	return e
}

// mutate changes one thing below a service, or of itself.
func (e *element) mutate(r *rand.Rand, number *int) {
	type place struct{ parent, child *element }
	var all []place
	e.each("", func(parent, child *element, _ string) { all = append(all, place{parent, child}) })
	if len(all) == 0 {
		e.children = append(e.children, randomChild(r, number))
		return
	}
	at := all[r.IntN(len(all))]
	leave := func() {
		at.parent.children = slices.DeleteFunc(at.parent.children, func(c *element) bool { return c == at.child })
	}
	switch r.IntN(9) {
	case 0, 1:
		at.child.attrs[map[string]string{"fs": "options", "ip": "sleeptime", "script": "file", "apache": "httpd_options", "lvm": "lv_name"}[at.child.tag]] = fmt.Sprint(r.IntN(1e6))
	case 2, 3:
		at.child.children = append(at.child.children, randomChild(r, number))
	case 4:
		leave()
	case 5, 6: // moved elsewhere, but not below itself
		leave()
		to := []*element{e}
		e.each("", func(_, child *element, _ string) { to = append(to, child) })
		parent := to[r.IntN(len(to))]
		parent.children = slices.Insert(parent.children, r.IntN(len(parent.children)+1), at.child)
	case 7:
		e.attrs["recovery"] = []string{"relocate", "disable", "restart"}[r.IntN(3)]
	case 8:
		if r.IntN(4) == 0 {
			e.attrs["domain"] = "first"
		}
	}
}

// ledger is a fake of all agents: each resource is there or not. It notes what is done,
// and what is done out of order.
type ledger struct {
	t    *testing.T
	up   map[string]bool // by place
	done map[string][]string
}

func (l *ledger) do(_ context.Context, c Call) error {
	if c.Type == "service" || c.Action != "start" && c.Action != "stop" {
		return nil
	}
	l.done[c.Action] = append(l.done[c.Action], c.Resource)
	parent := c.Path[:strings.LastIndex(c.Path, "/")]
	if l.up[c.Path] == (c.Action == "start") {
		l.t.Errorf("%s of %s, which was done", c.Action, c.Path)
	}
	if strings.Contains(parent, "/") && !l.up[parent] {
		l.t.Errorf("%s of %s while %s does not run", c.Action, c.Path, parent)
	}
	l.up[c.Path] = c.Action == "start"
	return nil
}

func newLedger(t *testing.T, agents Agents) (*Host, *ledger) {
	t.Helper()
	l := &ledger{t: t, up: map[string]bool{}, done: map[string][]string{}}
	j, err := OpenJournal("")
	if err != nil {
		t.Fatal(err)
	}
	h := NewHost(l.do, j)
	h.Agents = func(context.Context) (Agents, error) { return agents, nil }
	return h, l
}

// life is what a start and a stop of the whole service do.
func life(t *testing.T, agents Agents, text string) map[string][]string {
	t.Helper()
	h, l := newLedger(t, agents)
	if err := errors.Join(h.Start(t.Context(), text, "service:s"), h.Stop(t.Context(), "service:s", false)); err != nil {
		t.Fatal(err)
	}
	return l.done
}

// running are the places that are up.
func (l *ledger) running() []string {
	maps.DeleteFunc(l.up, func(_ string, up bool) bool { return !up })
	return slices.Sorted(maps.Keys(l.up))
}

// What Diff promises is what an update does: the same resources, in the same order.
// What did not change, nor what it lies in, is not touched; and then all runs.
func TestUpdateDoesWhatDiffSays(t *testing.T) {
	agents, err := Shipped(cluster.Release318)
	if err != nil {
		t.Fatal(err)
	}
	whole, parts, nothing := 0, 0, 0
	for seed := range uint64(1000) {
		r, number := rand.New(rand.NewPCG(seed, 0)), 0
		s := &element{tag: "service", name: "s", attrs: map[string]string{}}
		for range 1 + r.IntN(8) {
			to := []*element{s}
			s.each("", func(_, child *element, _ string) { to = append(to, child) })
			parent := to[r.IntN(len(to))]
			parent.children = append(parent.children, randomChild(r, &number))
		}
		text := func() string {
			return `<cluster name="c" config_version="1"><rm><service name="other"/>` + s.String() + `</rm></cluster>`
		}
		before := text()
		lay := map[string]string{} // where each resource was, and in what
		s.each("", func(_, c *element, above string) { lay[c.tag+":"+c.name] = above + c.own() })
		for range 1 + r.IntN(3) {
			s.mutate(r, &number)
		}
		after := text()
		same := map[string]bool{}
		s.each("", func(_, c *element, above string) { same[c.tag+":"+c.name] = lay[c.tag+":"+c.name] == above+c.own() })

		order := map[string][]string{"stop": life(t, agents, before)["stop"], "start": life(t, agents, after)["start"]}
		h, l := newLedger(t, agents)
		if err := h.Start(t.Context(), before, "service:s"); err != nil {
			t.Fatal(err)
		}
		clear(l.done)
		if health, err := h.Check(t.Context(), after, "service:s"); err != nil || !health.OK {
			t.Errorf("Check = %+v, %v", health, err)
		}
		var words []string
		for _, action := range []string{"stop", "start"} {
			if of := l.done[action]; len(of) > 0 {
				words = append(words, action+"s "+strings.Join(of, ", "))
			}
			rest := order[action]
			for _, name := range l.done[action] {
				i := slices.Index(rest, name)
				if rest = rest[i+1:]; i < 0 {
					t.Errorf("%s of %q; want the order of %q", action, l.done[action], order[action])
				}
				if same[name] {
					t.Errorf("%s of %s, which did not change", action, name)
				}
			}
		}
		did, output := strings.Join(words, "; "), ""
		for _, c := range Diff(agents, document(t, before), document(t, after)) {
			if strings.HasPrefix(c.Text, "stops ") || strings.HasPrefix(c.Text, "starts ") {
				output = c.Text
				if c.Effect == conf.Whole {
					whole++
				} else {
					parts++
				}
			}
		}
		if output == "" {
			nothing++
		}
		if output != did {
			t.Errorf("it is said that an update %s; what it did: %s", output, did)
		}
		if up := l.running(); len(up) != len(same) {
			t.Errorf("%q run; want %d", up, len(same))
		}
		if err := h.Stop(t.Context(), "service:s", false); err != nil || len(l.running()) > 0 {
			t.Errorf("after a stop %q run: %v", l.running(), err)
		}
		if t.Failed() {
			t.Fatalf("seed %d:\n%s\n%s", seed, before, after)
		}
	}
	if whole < 20 || parts < 200 || nothing < 20 {
		t.Errorf("%d updates of all, %d of parts, %d of nothing: this tests little", whole, parts, nothing)
	}
}

func document(t *testing.T, text string) *conf.Document {
	t.Helper()
	doc, err := conf.Parse("c", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return doc
}
