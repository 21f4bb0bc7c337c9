package confcheck

import (
	"context"
	_ "embed"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"fangnetz/internal/host/fence"
	"fangnetz/internal/model/conf"
)

//go:embed testdata/plain.conf
var plain string

func typedHost(t *testing.T) *Host {
	t.Helper()
	agents, err := filepath.Abs("testdata")
	if err != nil {
		t.Fatal(err)
	}
	h := ThisHost(t.TempDir())
	h.Fence, h.Home, h.Resources, h.Watchdog = &fence.Fencer{Path: agents}, "", t.TempDir(), "/dev/null/watchdog"
	h.Name = func() (string, error) { return "elsewhere", nil }
	h.Resolve = func(context.Context, string) ([]string, error) { return []string{"192.0.2.1"}, nil }
	return h
}

// typed checks plain.conf with one change, and returns the findings up to a severity.
func typed(t *testing.T, h *Host, from, to string, mildest conf.Severity) (*conf.Document, conf.Faults) {
	t.Helper()
	if !strings.Contains(plain, from) {
		t.Fatalf("plain.conf has no %s", from)
	}
	doc, err := conf.Parse("c", []byte(strings.ReplaceAll(plain, from, to)))
	if err != nil {
		return nil, err.(conf.Faults)
	}
	findings, _ := h.Check(t.Context(), Proposal{Next: doc})
	return doc, slices.DeleteFunc(findings, func(f conf.Fault) bool { return f.Severity > mildest })
}

func TestMistakesAreNamed(t *testing.T) {
	h := typedHost(t)
	for severity, cases := range mistakes {
		for _, c := range cases {
			_, found := typed(t, h, c.from, c.to, severity)
			if text := found.Error(); !strings.Contains(text, c.want) || strings.Contains(text, "changeme") {
				t.Errorf("%s: want %s %q and no password, got:\n%s", c.to, severity, c.want, text)
			}
			if severity > conf.Unpushable && !found.Pushable() {
				t.Errorf("%s is refused:\n%v", c.to, found)
			}
		}
	}
}

var mistakes = map[conf.Severity][]struct{ from, to, want string }{
	conf.Unpushable: {
		{`secauth="on"`, `secauth="enabled"`, `secauth "enabled" leaves cluster traffic unencrypted`},
		{`/srv/db`, `/srv/db `, `mountpoint "/srv/db "`},
		{`"web-1"`, `“web-1”`, "U+201C"},
		{`"web-1"`, `"web-1”`, "U+201D"},
		{`<vm name`, "<vm\u00A0name", "U+00A0"},
		{`--`, "\u2011\u2011", "U+2011"},
		{`host -->`, "host\n–> <!-- next -->", "U+2013"},
		{`web-1`, `web&#10;1`, "control character"},
	},
	conf.Warning: {
		{`name="stop"`, `name="Stop"`, `action "Stop"`},
		{`timeout="5400"`, `timeout="1.5h"`, "is read as 18000 seconds"},
		{`timeout="5400"`, `timeout="1h30"`, "is read as 3630 seconds"},
		{`timeout="5400"`, `timeout="0"`, `timeout "0" is ignored`},
		{`interval="600"`, `interval="00:10:00"`, `interval "00:10:00" is read as 0 seconds`},
		{`timeout="30"`, `timeout="30000ms"`, "is read as 1800000 seconds"},
		{`timeout="30"`, `depth="5"`, "no depth 5"},
		{`no_kill="1"`, `no_kill="1 "`, `no_kill "1 " is not a boolean`},
		{`force_unmount="1"`, `force_unmount="y"`, `force_unmount "y" is not a boolean`},
		{`subtree="1"`, `subtree="true"`, `__independent_subtree "true"`},
		{`timeouts="1"`, `timeouts="on"`, `__enforce_timeouts "on"`},
		{`/bin/true`, `~/db`, "not an absolute path"},
		{`/bin/true`, `/bin/true `, "file in <script> begins or ends with a space"},
		{`delay="15"`, `delay="15s"`, `delay "15s" is not a number`},
		{`delay="15"`, `delay="100000"`, "postpones fencing"},
		{`"reboot"`, `"restart"`, `no action "restart"`},
		{`lanplus="1"`, `lanplus="y"`, `lanplus "y"`},
		{`lanplus="1"`, `auth="sha"`, "expected one of md5, password"},
		{`changeme`, "changeme\u200B", "passwd in <fencedevice> contains an unusual character"},
		{`<rm>`, `<rm disabled="1">`, "no service is started"},
		{`<rm>`, `<cman broadcast="1"/><rm>`, `broadcast "1" is treated as no`},
		{`<rm>`, `<rm central_processing="1"><events><event name="e" class="service" file="/e.sl"/></events>`, "event"},
		{`<rm>`, `<rm><resources><ip address="192.0.2.9" __independent_subtree="1"/></resources>`, "ignored in <resources>"},
		{`<service `, `<service nfslock="1" `, "nfslock is ignored"},
		{`<service `, `<service depend_mode="weak" `, `depend_mode "weak"`},
		{`<fs `, `# <fs `, `c:16:7: warning: stray text in <service> is ignored: "#"`},
		{` passwd="changeme" lanplus="1" power_wait="4"/>`, `/> passwd="changeme"`, "attribute passwd is outside its tag"},
		{`web-1`, "web\u20111", "U+2011"},
		{`node-1`, "node\u20111", "U+2011"},
		{`web-1`, "w\u0435b-1", "U+0435"},
		{` nodeid="1"`, ``, "numbered in file order"},
	},
	conf.Advice: {{`<rm>`, `<rm>`, "no /dev/null/watchdog"}},
}

func TestOtherSpellingsNeedNoWarning(t *testing.T) {
	h := typedHost(t)
	original, _ := typed(t, h, "", "", conf.Warning)
	for _, c := range []struct {
		from, to string
		same     bool // ccs_tool diff shows nothing
	}{
		{"5400", "1h30m", true}, {"5400", "90 min", true}, {`no_kill="1"`, `no_kill="True"`, true}, {`"on"`, `"On"`, true},
		{"\n", "\r\n", true}, {"<?xml", "\uFEFF<?xml", true}, {"one host", "“one”\u00A0host –> #", true},
		{`"600"`, `"10m"`, false}, {`unmount="1"`, `unmount="On"`, false}, {`subtree="1"`, `subtree="yes"`, false},
		{`"reboot"`, `"Off"`, false}, {`lanplus="1"`, `lanplus="" auth=""`, false}, {`lanplus="1"`, `auth="MD5"`, false},
		{`name="db"`, `name="my db"`, false}, {`name="db"`, `name="база-müller"`, false}, {`<fs `, `<fs use_findmnt="off" `, false},
		{`<fs `, `<lvm name="v" vg_name="san" lv_name="data" self_fence="1"/><fs `, false},
	} {
		doc, found := typed(t, h, c.from, c.to, conf.Warning)
		if len(found) > 0 {
			t.Errorf("%q: %v", c.to, found)
		} else if changes := conf.Diff(original, doc); c.same && len(changes) > 0 {
			t.Errorf("%q changes %v", c.to, changes)
		}
	}
}

// A node that ran without encryption must start the same way, or it could not rejoin.
func TestUnknownSecauthStillStarts(t *testing.T) {
	doc, _ := typed(t, Remote, `"on"`, `"enabled"`, conf.Warning)
	if c, faults := doc.Config(); faults.Errors() != nil || c.Runnable() != nil || c.Totem.SecAuth {
		t.Errorf("secauth %v, faults %v", c.Totem.SecAuth, faults)
	}
}
