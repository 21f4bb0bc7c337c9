package setup

import (
	"fmt"
	"math/rand/v2"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"fangnetz/internal/model/conf"
)

func withRM(t *testing.T, rm string) ([]byte, *conf.Config) {
	t.Helper()
	text := string(Recommended("a", []Node{{Name: "n1"}, {Name: "n2"}, {Name: "n3"}, {Name: "n4"}}, ""))
	text = strings.Replace(text, `start_guard="1"/>`, `start_guard="1">`+rm+"</rm>", 1)
	return []byte(text), configOf(t, []byte(text))
}

func configOf(t *testing.T, text []byte) *conf.Config {
	t.Helper()
	doc, err := conf.Parse("cluster.conf", text)
	if err != nil {
		t.Fatal(err)
	}
	c, _ := doc.Config()
	return c
}

// domainXML takes members such as "n1=1".
func domainXML(name, options string, members ...string) string {
	text := fmt.Sprintf(`<failoverdomain name=%q %s>`, name, options)
	for _, m := range members {
		node, priority, _ := strings.Cut(m, "=")
		text += fmt.Sprintf(`<failoverdomainnode name=%q priority=%q/>`, node, priority)
	}
	return text + "</failoverdomain>"
}

func TestPrefer(t *testing.T) {
	const ordered = `ordered="1"`
	for _, c := range []struct{ fact, domains, want string }{
		{"no domain", "", "prefer-n2-2 [[n2]]"},
		{"an earlier preference is replaced", domainXML("d", ordered, "n1=1"), "prefer-n2-2 [[n2]]"},
		{"so is one of release 0.11", domainXML("d", ordered, "n1=1", "n2=2", "n3=2", "n4=2"), "prefer-n2-2 [[n2]]"},
		{"nofailback holds only among members", domainXML("d", ordered+` nofailback="1"`, "n1=1", "n2=2", "n3=2", "n4=2"), "prefer-n2-2 [[n2] [n1 n3 n4]]"},
		{"the others keep their order", domainXML("d", ordered, "n4=1", "n3=5", "n2=7", "n1=9"), "prefer-n2-2 [[n2] [n4] [n3] [n1]]"},
		{"a single preference is replaced", domainXML("d", ordered, "n1=1", "n2=2", "n3=2"), "prefer-n2-2 [[n2] [n1 n3]]"},
		{"unordered priorities mean nothing", domainXML("d", "", "n2=1", "n3=2", "n4=3"), "prefer-n2-2 [[n2] [n3 n4]]"},
		{"an equal domain is reused", domainXML("d", "", "n1=1") + domainXML("e", ordered, "n1=20", "n2=10"), "e [[n2] [n1]]"},
		{"one with other options is not", domainXML("d", "", "n1=1") + domainXML("e", ordered+` restricted="1"`, "n1=2", "n2=1"), "prefer-n2-2 [[n2] [n1]]"},
		{"a duplicate hides later domains", domainXML("d", "", "n1=1") + domainXML("D", ""), "prefer-n2-2 [[n2] [n1]]"},
	} {
		text, before := withRM(t, "<failoverdomains>"+c.domains+`</failoverdomains><vm name="web" domain="d"/><vm name="db" domain="Prefer-n2"/>`)
		next, err := Prefer(text, before, "vm:web", "n2")
		if err != nil {
			t.Fatalf("%s: %v", c.fact, err)
		}
		after := configOf(t, next)
		d, _ := after.Domain(after.Service("vm:web").Domain)
		if got := fmt.Sprint(d.Name, " ", tiersOf(after, d)); got != c.want || after.Version != before.Version+1 {
			t.Errorf("%s: version %d has the domain %s; want %s", c.fact, after.Version, got, c.want)
		}
	}
}

func TestPreferKeepsRestrictionsAndOtherServices(t *testing.T) {
	for seed := range uint64(300) {
		random := rand.New(rand.NewPCG(seed, 0))
		rm := "<failoverdomains>"
		for _, name := range []string{"d", "prefer-n1", "prefer-n2"} {
			var members []string
			for _, i := range random.Perm(5)[:random.IntN(6)] {
				members = append(members, fmt.Sprintf("n%d=%d", i+1, random.IntN(4)))
			}
			rm += domainXML(name, fmt.Sprintf(`ordered="%d" restricted="%d" nofailback="%d"`, random.IntN(2), random.IntN(2), random.IntN(2)), members...)
		}
		text, before := withRM(t, rm+`</failoverdomains><vm name="web" domain="d"/><vm name="db" domain="d"/>`)
		node := before.Nodes[random.IntN(4)]
		allowed := before.AllowedNodes("d")
		next, err := Prefer(text, before, "vm:web", node.Name)
		if (err == nil) != slices.Contains(allowed, node.ID) {
			t.Fatalf("seed %d: the error for %s is %v, with %s", seed, node.Name, err, rm)
		}
		if next == nil {
			continue
		}
		after := configOf(t, next)
		old, _ := before.Domain("d")
		d, _ := after.Domain(after.Service("vm:web").Domain)
		sameLimits := slices.Equal(after.AllowedNodes(d.Name), allowed) && d.Restricted == old.Restricted && d.NoFailback == old.NoFailback
		if !sameLimits || !slices.Equal(tiersOf(after, d)[0], []string{node.Name}) || after.Service("vm:db").Domain != "d" {
			t.Errorf("seed %d: preferring %s turns %+v into %+v", seed, node.Name, old, d)
		}
		for _, was := range before.Domains {
			if is, _ := after.Domain(was.Name); !reflect.DeepEqual(is, was) {
				t.Errorf("seed %d: the domain %+v has become %+v", seed, was, is)
			}
		}
		if again, err := Prefer(next, after, "vm:web", node.Name); again != nil || err != nil {
			t.Errorf("seed %d: a repetition gives %v and:\n%s", seed, err, again)
		}
	}
}

// A later release must still recognize this script, so its sum belongs in releasedMail.
func TestShippedMailIsKnown(t *testing.T) {
	shipped, err := os.ReadFile("../../../contrib/alert/mail")
	if err != nil {
		t.Fatal(err)
	}
	for script, want := range map[string]bool{
		string(shipped): true, WithRecipient(string(shipped), "o'brien@example.com"): true,
		string(shipped) + "\n": false,
		strings.Replace(string(shipped), ":=root", ":=$(cat /etc/oncall)", 1):         false,
		strings.Replace(string(shipped), shippedRecipient, "ALERT_TO='a'; logger", 1): false,
	} {
		if IsReleasedMail(script) != want {
			t.Errorf("IsReleasedMail = %v for:\n%s", !want, script)
		}
	}
}
