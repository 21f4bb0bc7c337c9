package drbd

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"
)

const dump = `<config file="/etc/drbd.conf"><common><section name="net">%s</section></common>
<resource name="web" conf-file-line="/etc/drbd.d/web.res:2">
<host name="a"><volume vnr="0"><device minor="3">/dev/drbd_web</device><disk>/dev/vms/web</disk></volume><address port="7790">192.0.2.1</address></host>
<host name="b"><volume vnr="0"><device minor="4">/dev/drbd4</device><disk>/dev/sdb</disk></volume><address port="7790">192.0.2.2</address></host>
<section name="net"><option name="shared-secret" value="top&secret"/>
%s</section></resource></config>`

// TestParseConfig spreads right and wrong options over the common section and the resource, and cuts the text short.
func TestParseConfig(t *testing.T) {
	for seed := range uint64(300) {
		random := rand.New(rand.NewPCG(seed, 0))
		var sections [2]string
		missing := 0
		for _, o := range [][3]string{{"protocol", "C", "A"}, {"fencing", "resource-and-stonith", "resource-only"}, {"fence-peer", Handler, "/bin/true"}} {
			right := o[0] == "protocol" // its default
			for i := range sections {
				if choice := random.IntN(3); choice > 0 {
					sections[i] += fmt.Sprintf(`<option name=%q value=%q/>`, o[0], o[choice])
					right = choice == 1
				}
			}
			if !right {
				missing++
			}
		}
		text := fmt.Sprintf(dump, sections[0], sections[1])
		all, err := ParseConfig(text, "a")
		if err != nil || len(all) != 1 || len(all[0].Missing) != missing {
			t.Fatalf("seed %d: got %+v, %v; want %d missing lines", seed, all, err, missing)
		}
		if r := all[0]; !r.Has("/dev/drbd3") || !r.Has("/dev/drbd_web") || r.Self.Address.IP != "192.0.2.1" || r.Has("") || r.Has("/dev/drbd4") || !r.Has("/dev/drbd/by-disk/vms/web") || r.File() != "/etc/drbd.d/web.res" || r.Peers[0].Address.Port != 7790 {
			t.Fatalf("seed %d: got %+v", seed, r)
		}
		if _, err := ParseConfig(text[:random.IntN(len(text))], "a"); err == nil || strings.Contains(err.Error(), "secret") {
			t.Fatalf("seed %d: a truncated text gives the error %v", seed, err)
		}
	}
}

func TestWithUndefined(t *testing.T) {
	devices := []Device{{Resource: "web", Path: "/dev/drbd3"}, {Resource: "fileless", Path: "/dev/drbd7"}, {Resource: "fileless", Path: "/dev/drbd8"},
		{Resource: "by-hand", Path: "/dev/drbd9", Role: primary}}
	for self, undefined := range map[string]bool{"a": false, "a.example.com": true} {
		defined, err := ParseConfig(fmt.Sprintf(dump, "", ""), self)
		all := WithUndefined(defined, devices)
		if err != nil || len(all) != 2 || all[0].Undefined != undefined || !all[0].Has("/dev/drbd3") || !all[1].Undefined || !all[1].Has("/dev/drbd8") {
			t.Errorf("on %s, the resources are %+v, %v", self, all, err)
		}
		if all = WithUndefined(defined, nil); len(all) != 1 || all[0].Undefined {
			t.Errorf("on %s, the resources that are down are %+v", self, all)
		}
	}
}

func TestParseSettings(t *testing.T) {
	got := parseSettings("resource safe {\n meta-disk internal;\n fencing \tresource-and-stonith;\n allow-two-primaries\tyes;\n}\n" +
		"resource diskless {\n}\nresource \"bare\" {\n meta-disk\t\tinternal;\n}\nresource async {\n protocol \tA;\n}\n")
	if want := (map[string]Settings{"safe": {TwoPrimaries: true}, "diskless": {}, "bare": {Unsafe: true}, "async": {Unsafe: true}}); !maps.Equal(got, want) {
		t.Errorf("got %v; want %v", got, want)
	}
}

func TestErrorsHideTheSecret(t *testing.T) {
	for _, message := range []string{
		"Failure: (102)\nCommand 'drbdsetup-84 connect r --shared-secret=hunter2' terminated with exit code 10\n",
		"Failure: (102) Parse error: ';' expected,\n\tbut got 'hunter2'\n",
	} {
		if got := withoutSecrets(message); strings.Contains(got, "hunter2") || !strings.Contains(got, "(102)") {
			t.Errorf("got %q", got)
		}
	}
}

func TestStateOf(t *testing.T) {
	state := func(replacements ...string) State {
		devices, err := Parse(strings.NewReplacer(replacements...).Replace(version8))
		if err != nil {
			t.Fatal(err)
		}
		return StateOf(devices, "r0")
	}
	if s := state(); !s.InSync() || s.Ahead() || !s.PeerPrimary {
		t.Errorf("in sync: %+v", s)
	}
	if s := state("Established peer-disk:UpToDate", "Off peer-disk:DUnknown"); !s.Unconfirmed() {
		t.Errorf("during the handshake: %+v", s)
	}
	if s := state("minor:0", "minor:0 size:1000", "Established peer-disk:UpToDate", "SyncSource peer-disk:Inconsistent out-of-sync:750"); !s.Ahead() || s.Percent != 25 {
		t.Errorf("during a resynchronization: %+v", s)
	}
}
