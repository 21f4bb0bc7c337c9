package conf

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/beevik/etree"
	"github.com/google/go-cmp/cmp"

	"fangnetz/internal/testing/prereq"
)

var update = flag.Bool("update", false, "write what the rules say into the manual page")

// whole has every element that the rules tell of, twice where a list is meant.
const whole = `<cluster name="a" config_version="1">
<cman><multicast/><altmulticast/></cman><totem/><quorumd label="q"><heuristic program="true"/></quorumd><fence_daemon/>
<logging><logging_daemon name="fenced" logfile="/f"/></logging>
<dlm><lockspace name="l"><master name="n1"/></lockspace></dlm><gfs_controld/><clvmd/>
<clusternodes>
  <clusternode name="n1" nodeid="1"><altname name="b1"/><fence><method name="1"><device name="d"/></method></fence>
    <unfence><device name="d"/></unfence></clusternode>
  <clusternode name="n2" nodeid="2"/>
</clusternodes>
<fencedevices><fencedevice name="d" agent="fence_x"/></fencedevices>
<rm migration_network="10.0.5.0/24"><failoverdomains><failoverdomain name="f"><failoverdomainnode name="n1"/></failoverdomain></failoverdomains>
  <resources/><resource-defaults/><service name="s"/><vm name="v"><action name="status" timeout="5"/></vm></rm>
</cluster>`

// with is the configuration of whole when the first element of that name has
// the attribute.
func with(t *testing.T, element, key, value string) *Config {
	t.Helper()
	tree := etree.NewDocument()
	if err := tree.ReadFromString(whole); err != nil {
		t.Fatal(err)
	}
	if element == "arbiter" { // a cluster has one quorum device
		tree.Root().RemoveChild(tree.FindElement("//quorumd"))
		tree.Root().CreateElement(element).CreateAttr("host", "h")
	}
	e := tree.FindElement("//" + element)
	if e == nil {
		t.Fatalf("there is no <%s>", element)
	}
	if key == "master_wins" && value == "1" { // heuristics disable master_wins
		e.RemoveChildAt(0)
	}
	if key == "two_node" { // a quorum disk overrides two_node
		tree.Root().RemoveChild(tree.FindElement("//quorumd"))
	}
	if value != "" {
		e.CreateAttr(key, value)
	}
	text, err := tree.WriteToBytes()
	if err != nil {
		t.Fatal(err)
	}
	d, err := Parse("c", text)
	if err != nil {
		t.Fatal(err)
	}
	c, faults := d.Config()
	for _, f := range faults {
		if strings.Contains(f.Message, "unknown attribute") {
			t.Errorf("%s of <%s>: %v", key, element, f)
		}
	}
	return c
}

// other is a value that an attribute does not have by itself.
func other(a Attribute) string {
	switch a.Name {
	case "quorum_dev_poll":
		return "20000" // above the token
	case "watchdog_timeout":
		return "5" // the default is the maximum
	}
	for suffix, value := range map[string]string{"_facility": "daemon", "_priority": "err", "logfile": "/zz", "migration_network": "10.0.6.0/24"} {
		if a.Kind == Text && strings.HasSuffix(a.Name, suffix) {
			return value
		}
	}
	switch a.Kind {
	case Text:
		return "zz"
	case Number:
		n, _ := strconv.Atoi(a.Default)
		return strconv.Itoa(n + map[string]int{"ms": 150, "bytes": 1000, "votes": 7}[a.Unit] + 7)
	case Flag:
		return map[bool]string{true: "0", false: "1"}[a.Default == "1"]
	case YesNo:
		return map[bool]string{true: "no", false: "yes"}[a.Default == "yes"]
	case Time:
		return "9m"
	}
	words := strings.Split(string(a.Kind), "|")
	return words[len(words)-1]
}

// What is written out as default means what is not written; every other value
// means something else; what is said not to be read is not.
func TestRulesAreWhatIsRead(t *testing.T) {
	for _, r := range Rules() {
		t.Run(r.Element, func(t *testing.T) {
			plain := with(t, r.Element, "", "")
			for _, a := range r.Attrs {
				plain := with(t, r.Element, a.Name, "")
				if a.Default != "" {
					if diff := cmp.Diff(plain, with(t, r.Element, a.Name, a.Default)); diff != "" {
						t.Errorf("%s=%q is not the default:\n%s", a.Name, a.Default, diff)
					}
				}
				if cmp.Equal(plain, with(t, r.Element, a.Name, other(a))) {
					t.Errorf("%s=%q means nothing", a.Name, other(a))
				}
				if !strings.HasSuffix(a.Meaning, ".") || a.Kind == "" {
					t.Errorf("%s: %q is no sentence", a.Name, a.Meaning)
				}
			}
			if r.Other == "*" {
				return
			}
			for key := range strings.FieldsSeq(r.Other) {
				if diff := cmp.Diff(plain, with(t, r.Element, key, "1")); diff != "" {
					t.Errorf("%s is read:\n%s", key, diff)
				}
			}
		})
	}
}

// An element stands where its rule says, and every rule is reached.
func TestRulesAreATree(t *testing.T) {
	in := map[string][]string{}
	for _, r := range Rules() {
		for c := range strings.FieldsSeq(r.Children) {
			in[c] = append(in[c], r.Element)
		}
	}
	for _, r := range Rules()[1:] {
		for parent := range strings.FieldsSeq(r.In) {
			if p := rule(parent); p == nil || !hasWord(p.Children, r.Element) {
				t.Errorf("<%s> says that it stands in <%s>, which knows nothing of it", r.Element, parent)
			}
		}
		if r.In == "" {
			t.Errorf("<%s> stands nowhere", r.Element)
		}
	}
}

const page = "../../../man/cluster.conf.5"

const begin, end = ".\\\" What follows comes from the table in internal/model/conf/rules.go.\n", ".\\\" End of the table.\n"

// The page tells what the rules say, word for word.
func TestPage(t *testing.T) {
	prereq.Programs(t, "mandoc")
	old, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	head, rest, ok := strings.Cut(string(old), begin)
	_, tail, ok2 := strings.Cut(rest, end)
	if !ok || !ok2 {
		t.Fatalf("%s has no place for the table", page)
	}
	text := head + begin + tables() + end + tail
	if *update {
		if err := os.WriteFile(page, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if diff := cmp.Diff(string(old), text); diff != "" {
		t.Errorf("the page differs from the rules; go test -run TestPage -update writes it (-page +rules):\n%s", diff)
	}
	for _, p := range []string{page, "../../../man/ccs_tool.8", "../../../man/ccs_config_validate.8"} {
		out, err := exec.Command("mandoc", "-T", "lint", "-W", "warning", p).CombinedOutput()
		if err != nil || len(out) > 0 {
			t.Errorf("%s: %v\n%s", p, err, out)
		}
	}
}

// tables are the rules in the manual page's language.
func tables() string {
	var b bytes.Buffer
	for _, r := range Rules() {
		fmt.Fprintf(&b, ".Ss <%s>\n", r.Element)
		if r.In != "" {
			fmt.Fprintf(&b, "In <%s>.\n", strings.Join(strings.Fields(r.In), "> or <"))
		}
		if r.Meaning == "" {
			b.WriteString("Accepted and ignored.\n")
			continue
		}
		sentences(&b, r.Meaning)
		if len(r.Attrs) > 0 {
			b.WriteString(".Bl -tag -width Ds\n")
			for _, a := range r.Attrs {
				fmt.Fprintf(&b, ".It Cm %s Pq %s\n", a.Name, strings.Join(slices.DeleteFunc([]string{kindText(a), a.unitText(), a.defaultText()},
					func(s string) bool { return s == "" }), ", "))
				sentences(&b, a.Meaning)
				if a.Origin == Extension {
					b.WriteString("Fangnetz extension.\n")
				}
			}
			b.WriteString(".El\n")
		}
		switch {
		case r.Other != "" && r.Other != "*":
			fmt.Fprintf(&b, ".Pp\nAccepted and ignored: %s.\n", strings.Join(strings.Fields(r.Other), ", "))
		}
	}
	return b.String()
}

func kindText(a Attribute) string { return strings.ReplaceAll(string(a.Kind), "|", " | ") }

func (a Attribute) unitText() string {
	return map[string]string{"ms": "milliseconds", "s": "seconds"}[a.Unit] + map[bool]string{true: a.Unit}[a.Unit != "ms" && a.Unit != "s"]
}

func (a Attribute) defaultText() string {
	if a.Default == "" {
		return ""
	}
	return "default " + a.Default
}

// sentences puts each on a line of its own.
func sentences(b *bytes.Buffer, text string) {
	b.WriteString(strings.ReplaceAll(text, ". ", ".\n") + "\n")
}
