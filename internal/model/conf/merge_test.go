package conf

import (
	"strings"
	"testing"
)

func TestMerge(t *testing.T) {
	const base = `<cluster name="a" config_version="7"><!-- ours --><rm><vm name="web" domain="x"/><vm name="db"/><vm name="old"/></rm></cluster>`
	change := func(pairs ...string) string { return strings.NewReplacer(pairs...).Replace(base) }
	for name, c := range map[string]struct {
		mine, theirs string
		want         []string // in the result
		never        string
		conflicts    string
	}{
		"each adds one": {change(`<vm name="db"/>`, `<vm name="db"/><vm name="mine"/>`), change(`"7"`, `"8"`, `<vm name="old"/>`, `<vm name="old"/><vm name="theirs"/>`),
			[]string{`config_version="8"`, `<vm name="db"/><vm name="mine"/><vm name="old"/><vm name="theirs"/>`, "<!-- ours -->"}, "conflict", ""},
		"one removes, one changes another": {change(`<vm name="old"/>`, ""), change(`"7"`, `"8"`, `domain="x"`, `domain="y"`),
			[]string{`domain="y"`}, `"old"`, ""},
		"attributes of one element": {change(`domain="x"`, `domain="x" autostart="0"`), change(`domain="x"`, `domain="z"`), []string{`domain="z" autostart="0"`}, "", ""},
		"both change the same":      {change(`"x"`, `"y"`), change(`"x"`, `"z"`), []string{`domain="y"`}, `"z"`, `vm web: another update set domain to "z"; your value is "y"`},
		"both add the same":         {change(`<vm name="db"/>`, `<vm name="db"/><vm name="n" domain="1"/>`), change(`<vm name="db"/>`, `<vm name="n" domain="2"/><vm name="db"/>`), []string{`<vm name="n" domain="1"/>`}, `"2"`, `vm n: another update set domain to "2"; your value is "1"`},
		"changed and removed":       {change(`domain="x"`, ""), change(`<vm name="web" domain="x"/>`, ""), []string{`<vm name="web"/>`}, "", "vm web: another update removed it; your change restores it"},
		"removed and changed":       {change(`<vm name="web" domain="x"/>`, ""), change(`domain="x"`, `domain="y"`), nil, "web", "vm web: another update changed it; your change removes it"},
		"order and comments of one": {change(`<vm name="db"/><vm name="old"/>`, `<vm name="old"/><!-- why --><vm name="db"/>`), change(`"7"`, `"8"`, "ours", "theirs"),
			[]string{`<vm name="old"/><!-- why --><vm name="db"/>`, "theirs"}, "", ""},
		"order beside another change": {change(`<vm name="db"/><vm name="old"/>`, `<vm name="old"/><vm name="db"/>`), change(`domain="x"`, `domain="y"`), []string{`domain="y"`}, "",
			"rm: another update changed it too, so your changes to its comments or to the order of its elements are not merged; repeat them"},
		"a comment beside another change": {change(`<vm name="db"/>`, `<!-- why --><vm name="db"/>`), change(`domain="x"`, `domain="y"`), []string{`domain="y"`}, "",
			"rm: another update changed it too, so your changes to its comments or to the order of its elements are not merged; repeat them"},
		"nothing of mine": {base, change(`"7"`, `"9"`, `domain="x"`, `domain="y"`), []string{`"9"`, `domain="y"`}, "", ""},
	} {
		var three []*Editor
		for _, text := range []string{base, c.mine, c.theirs} {
			e, err := Edit(name, []byte(text))
			if err != nil {
				t.Fatal(err)
			}
			three = append(three, e)
		}
		conflicts := strings.Join(Merge(three[0], three[1], three[2]), "; ")
		got := strings.Join(strings.Fields(string(three[2].Bytes())), " ")
		got = strings.ReplaceAll(got, "> <", "><")
		if conflicts != c.conflicts || c.never != "" && strings.Contains(got, c.never) {
			t.Errorf("%s: conflicts %q; want %q\n%s", name, conflicts, c.conflicts, got)
		}
		for _, w := range c.want {
			if !strings.Contains(got, w) {
				t.Errorf("%s: %s is missing in\n%s", name, w, got)
			}
		}
	}
}

// A method of fencing may have several devices of one name.
func TestMergeRemovesAllThatAreAlike(t *testing.T) {
	method := func(devices string) *Editor {
		e, err := Edit("c", []byte(`<cluster><method>`+devices+`</method></cluster>`))
		if err != nil {
			t.Fatal(err)
		}
		return e
	}
	const outlets = `<device name="pdu" port="1"/><device name="pdu" port="2"/>`
	theirs := method(outlets + `<device name="san"/>`)
	Merge(method(outlets), method(`<device name="ipmi"/>`), theirs)
	if got := string(theirs.Bytes()); strings.Contains(got, "pdu") || !strings.Contains(got, "san") || !strings.Contains(got, "ipmi") {
		t.Errorf("Merge = %s", got)
	}
}

func TestMergeReportsSecretsWithoutValues(t *testing.T) {
	device := func(attrs string) *Editor {
		e, err := Edit("c", []byte(`<cluster><fencedevice name="bmc" `+attrs+`/></cluster>`))
		if err != nil {
			t.Fatal(err)
		}
		return e
	}
	const want = "fencedevice bmc: another update changed passwd; your change overrides that"
	for _, c := range [][2]string{{`passwd="mine"`, `passwd="theirs"`}, {``, `passwd="theirs"`}, {`passwd="mine"`, ``}} {
		if got := strings.Join(Merge(device(`passwd="old"`), device(c[0]), device(c[1])), "\n"); got != want {
			t.Errorf("conflicts of %q = %q; want %q", c, got, want)
		}
	}
}
