package setup

import (
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"strings"
	"testing"

	"fangnetz/internal/admin/backup"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

func nodes(n int) (list []Node) {
	for i := 1; i <= n; i++ {
		list = append(list, Node{Name: fmt.Sprint("node", i), Address: fmt.Sprint("10.0.0.", i), User: "fence", Password: `s<e"c&ret`, Cipher: "3"})
	}
	return list
}

func parse(t *testing.T, text []byte) (*conf.Document, *conf.Config) {
	t.Helper()
	doc, err := conf.Parse("cluster.conf", text)
	if err != nil {
		t.Fatalf("%v\n%s", err, text)
	}
	c, faults := doc.Config()
	if len(faults) > 0 || c.Runnable() != nil {
		t.Errorf("faults %v, %v in\n%s", faults, c.Runnable(), text)
	}
	return doc, c
}

// A cluster that has grown equals one that was set up with all its nodes.
func TestJoinGivesTheRecommendedConfiguration(t *testing.T) {
	for _, witness := range []string{"", "/srv/w"} {
		testGrowth(t, witness)
	}
}

func testGrowth(t *testing.T, witness string) {
	text := Recommended("alpha", nodes(1), "")
	for n := 2; n <= 5; n++ {
		_, c := parse(t, text)
		var err error
		if text, err = WithNode(text, c, nodes(n)[n-1], witness); err != nil {
			t.Fatal(err)
		}
		grown, c := parse(t, text)
		fresh, _ := parse(t, Recommended("alpha", nodes(n), witness))
		if changes := conf.Diff(fresh, grown); len(changes) > 0 || c.Version != n {
			t.Errorf("%d nodes: version %d, differences %v:\n%s", n, c.Version, changes, text)
		}
	}
	_, c := parse(t, text)
	for _, key := range []string{"ip", "ipaddr"} {
		spelled := strings.ReplaceAll(string(text), " ip=", " "+key+"=")
		if _, err := WithNode([]byte(spelled), c, Node{Name: "other", Address: "10.0.0.1", Port: "623"}, ""); err == nil {
			t.Errorf("a second node gets the BMC that node1 has as %s", key)
		}
	}
}

func TestRetiringTheThirdNodeGivesTheRecommendedPair(t *testing.T) {
	text, err := backup.WithoutNode(Recommended("alpha", nodes(3), ""), "node3")
	if err != nil {
		t.Fatal(err)
	}
	shrunk, _ := parse(t, text)
	fresh, _ := parse(t, Recommended("alpha", nodes(2), ""))
	if changes := conf.Diff(fresh, shrunk); len(changes) > 0 {
		t.Errorf("differences %v:\n%s", changes, text)
	}
}

func TestWithWitness(t *testing.T) {
	pair := func(witness string) string { return string(Recommended("alpha", nodes(2), witness)) }
	delayed := func(device, delay string) string {
		return strings.NewReplacer(` stale_state="wait"`, "", `<device name="`+device+`"`, `<device name="`+device+`" delay="`+delay+`"`).Replace(pair(""))
	}
	for name, tc := range map[string]struct {
		from, witness string
		winner        cluster.NodeID
	}{
		"two_node":         {pair(""), "/w", 0},
		"release 0.5":      {delayed("bmc1", "5"), "/w", 0},
		"longer delay":     {delayed("bmc1", "15"), "/w", 1},
		"second node's":    {delayed("bmc2", "5"), "/w", 2},
		"another place":    {pair("/old"), "/w", 0},
		"back to two_node": {pair("/old"), "", 0},
	} {
		text, err := WithWitness([]byte(tc.from), tc.witness)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		got, c := parse(t, text)
		fresh, _ := parse(t, []byte(pair(tc.witness)))
		changes := conf.Diff(fresh, got)
		if c.ChosenWinner() != tc.winner || (len(changes) > 0) != (tc.winner != 0) || c.HasWitness() != (tc.witness != "") || c.Version != 2 {
			t.Errorf("%s: differences %v in\n%s", name, changes, text)
		}
		if again, err := WithWitness(text, tc.witness); again != nil || err != nil {
			t.Errorf("%s: a repetition returns %v and\n%s", name, err, again)
		}
	}
	for text, want := range map[string]string{
		string(Recommended("alpha", nodes(1), "")):                           "for two or more nodes",
		strings.Replace(pair("/w"), ` witness="1"`, "", 1):                   "has a quorum disk",
		strings.Replace(pair("/w"), `nodeid="1"`, `nodeid="1" votes="2"`, 1): "one vote",
		strings.Replace(pair(""), `nodeid="1"`, `nodeid="17"`, 1):            "node IDs up to 16",
	} {
		if _, err := WithWitness([]byte(text), "/new"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v; want %q for\n%s", err, want, text)
		}
	}
}

func TestRetiringTheSecondNodeGivesTheRecommendedSingleNode(t *testing.T) {
	text, err := backup.WithoutNode(Recommended("alpha", nodes(2), "/w"), "node2")
	if err != nil {
		t.Fatal(err)
	}
	shrunk, _ := parse(t, text)
	fresh, _ := parse(t, Recommended("alpha", nodes(1), ""))
	if changes := conf.Diff(fresh, shrunk); len(changes) > 0 {
		t.Errorf("differences %v:\n%s", changes, text)
	}
}

// The configuration guide, the example file and ccs(8) show what --setup writes for their nodes.
func TestDocumentsShowTheRecommendedConfiguration(t *testing.T) {
	for _, file := range []string{"docs/configure.md", "contrib/etc/cluster.conf.example", "man/ccs.8"} {
		page, err := os.ReadFile("../../../" + file)
		if err != nil {
			t.Fatal(err)
		}
		shown, c := parse(t, regexp.MustCompile(`(?s)<cluster name=.*?</cluster>`).Find(page))
		var list []Node
		devices := regexp.MustCompile(`ip="(.*?)"\s+username="(.*?)" password="(.*?)"`).FindAllSubmatch(page, -1)
		for i, n := range c.Nodes {
			list = append(list, Node{Name: n.Name, Alt: strings.Join(n.AltNames, ""), Address: string(devices[i][1]), User: string(devices[i][2]), Password: string(devices[i][3]), Cipher: "3"})
		}
		witness := ""
		if c.HasWitness() {
			witness = c.QuorumDisk.Device
		}
		written, _ := parse(t, Recommended(c.Name, list, witness))
		if changes := conf.Diff(written, shown); len(changes) > 0 {
			t.Errorf("%s differs from the recommended configuration: %v", file, changes)
		}
	}
}

func TestParseNode(t *testing.T) {
	for operand, want := range map[string]string{
		"n1=10.0.0.1": "n1 fence 10.0.0.1", "n1=admin@bmc:6230": "n1 admin bmc:6230", "n1=fd00::1": "n1 fence fd00::1", "n1=[fd00::1]:7": "n1 fence [fd00::1]:7",
		"n1": "n1  ", "n1=": "invalid address", "=a": "valid node name", "n1=a:0": "invalid port", "n1=u:secret@a": "on the command line",
	} {
		n, err := ParseNode(operand, "fence")
		got := fmt.Sprint(n.Name, " ", n.User, " ", n.BMC())
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) || strings.Contains(got, "secret") {
			t.Errorf("%s: %s; want %s", operand, got, want)
		}
	}
}

// Whatever ParseNode accepts reaches cluster.conf unchanged.
func TestParseNodeProperties(t *testing.T) {
	pieces, accepted := []string{"a", "b1", "=", "=", "@", ":", "7", ".", "-", `"`, "<", " ", "\n", "[", "]"}, 0
	for seed := range uint64(3000) {
		r, operand := rand.New(rand.NewPCG(seed, 0)), "n"
		for range r.IntN(7) {
			operand += pieces[r.IntN(len(pieces))]
		}
		if n, err := ParseNode(operand, "fence"); err == nil {
			accepted++
			editor, err := conf.Edit("", Recommended("a", []Node{n}, ""))
			if err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
			device, _ := editor.Root().First("fencedevices", "fencedevice")
			if user, _ := device.Attr("username"); user != n.User {
				t.Errorf("seed %d: %q has the user %q; want %q", seed, operand, user, n.User)
			}
		}
	}
	if accepted < 20 {
		t.Errorf("only %d operands are accepted", accepted)
	}
}

func TestChange(t *testing.T) {
	const text = `<cluster name="a" config_version="7"><!-- note --><clusternodes><clusternode name="h1.example.com" nodeid="1"/><clusternode name="web" nodeid="2"/></clusternodes>
<fencedevices><fencedevice name="bmc" agent="x" passwd="old"/></fencedevices><rm remember_state="1"><vm name="web" autostart="0"/></rm></cluster>`
	for line, want := range map[string]string{
		"rm shutdown_policy=migrate":   `<rm remember_state="1" shutdown_policy="migrate">`,
		"vm:web autostart=":            `<vm name="web"/>`,
		"h1 votes=2":                   `nodeid="1" votes="2"/>`,
		"node:h1.lan votes=2":          `nodeid="1" votes="2"/>`,
		"h1.lan votes=2":               "cluster.conf has no",
		"bmc password=new":             `agent="x" passwd="new"/>`,
		"totem token=1000":             `<totem token="1000"/>`,
		"vm:web autostart=0 domain=":   "unchanged",
		"totem token=":                 "unchanged",
		"vm:web name=web":              "unchanged",
		"vm:web name=www":              "cannot be changed",
		"vm:web autostrat=1":           `no attribute "autostrat"`,
		"vm:web autostrat=":            `no attribute "autostrat"`,
		"web votes=2":                  "name vm:web or node:web",
		"node:h2 votes=2":              `no node "h2"`,
		"vm:h1.example.com priority=1": "cluster.conf has no",
	} {
		words := strings.Fields(line)
		var values []conf.Attr
		for _, word := range words[1:] {
			key, value, _ := strings.Cut(word, "=")
			values = append(values, conf.Attr{Key: key, Value: value})
		}
		next, err := Change([]byte(text), words[0], values)
		got := string(next)
		switch {
		case err != nil:
			got = err.Error()
		case next == nil:
			got = "unchanged"
		case !strings.Contains(got, `config_version="8"><!-- note -->`):
			t.Errorf("%s loses the comment, or keeps the version:\n%s", line, got)
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s: %s; want %s", line, got, want)
		}
	}
}
