package domxml

import (
	"reflect"
	"strings"
	"testing"
)

const (
	sample = `<domain xmlns:q="urn:q"><name>web</name><q:unknown a="1"/><devices><!-- note -->` +
		`<disk type="file"><source file="/a"/><target dev="vda"/><address slot="4"/></disk><tpm><backend type="emulator"/></tpm></devices></domain>`
	otherDisk = `<disk type="block"><source dev="/dev/b"/><target dev="vdb"/><address slot="5"/></disk>`
)

func TestEditsPreserveUnknownElements(t *testing.T) {
	d, err := Open(sample)
	if err != nil {
		t.Fatal(err)
	}
	d.SetUUID("U")
	if !d.KeepTPM() || d.ReplaceImage(0, otherDisk) != nil || d.AttachDisk(otherDisk) != nil {
		t.Fatal("an edit failed")
	}
	want := `<domain xmlns:q="urn:q"><name>web</name><q:unknown a="1"/><devices><!-- note -->` +
		`<disk type="block"><target dev="vda"/><address slot="4"/><source dev="/dev/b"/></disk><tpm><backend type="emulator" persistent_state="yes"/></tpm>` +
		`<disk type="block"><source dev="/dev/b"/><target dev="vdb"/></disk></devices><uuid>U</uuid></domain>`
	if got := d.String(); got != want || len(d.Disks) != 2 || d.Disks[0].Image() != "/dev/b" {
		t.Errorf("got %s with the disks %+v; want %s", got, d.Disks, want)
	}
}

func TestOpenRefusesOtherText(t *testing.T) {
	for _, bad := range []string{"", "memory = 64", "<network><name>web</name></network>", "<domain>"} {
		if _, err := Open(bad); err == nil {
			t.Errorf("Open(%q) succeeded", bad)
		}
	}
}

// Both parsers of a Document must see the same disks, also after a round trip.
func FuzzOpen(f *testing.F) {
	f.Add(sample)
	f.Add(strings.ReplaceAll(sample, "<devices>", "<devices><q:disk/></devices><devices>"))
	f.Fuzz(func(t *testing.T, text string) {
		d, err := Open(text)
		if err != nil {
			return
		}
		for i := range d.Disks {
			d.DiskXML(i)
		}
		again, err := Open(d.String())
		if err == nil && !strings.ContainsAny(text, "&\r") && !reflect.DeepEqual(again.Disks, d.Disks) {
			t.Errorf("disks %+v became %+v", d.Disks, again.Disks)
		}
	})
}

func TestPauseOnErrors(t *testing.T) {
	const source = "<source file='/a'/>"
	for disk, want := range map[string]string{
		"<disk>" + source: "stop",
		"<disk><driver type='qcow2' rerror_policy='report'/>" + source: "stop",
		"<disk><transient/>" + source:                                  "stop",
		"<disk><driver error_policy='report'/>" + source:               "report",
		"<disk><driver error_policy='enospace'/>" + source:             "enospace",
		"<disk><shareable/>" + source:                                  "",
		"<disk><readonly/>" + source:                                   "",
		"<disk device='lun'>" + source:                                 "",
		"<disk device='cdrom'>" + source:                               "",
		"<disk type='vhostuser'><source type='unix' path='/s'/>":       "",
	} {
		before := "<domain type='kvm'><devices>" + disk + "</disk></devices></domain>"
		after := PauseOnErrors(before, nil)
		d, err := Parse(after)
		if err != nil || d.Disks[0].Driver.ErrorPolicy != want || (want == "stop") == (after == before) || PauseOnErrors(after, nil) != after {
			t.Errorf("%s becomes %s, %v; want the policy %q, and no other change", before, after, err, want)
		}
	}
}

func TestPausedDiskBypassesTheCache(t *testing.T) {
	const device = "<source dev='/dev/a'/>"
	direct := map[string]bool{"/nfs/a": true, "/ram/a": false}
	for disk, want := range map[string]string{
		device: "none",
		"<source pool='san' volume='unit:0:0:1'/>":         "none",
		"<driver error_policy='stop'/>" + device:           "none",
		"<driver error_policy='report'/>" + device:         "",
		"<driver cache='writeback'/>" + device:             "writeback",
		"<source file='/a'/>":                              "",
		"<source file='/nfs/a'/>":                          "none",
		"<driver cache='default'/><source file='/nfs/a'/>": "none",
		"<source file='/ram/a'/>":                          "",
		"<driver cache='none'/><source file='/ram/a'/>":    "",
		"<driver cache='none'/><source file='/a'/>":        "none",
		"<source pool='images' volume='web.qcow2'/>":       "",
	} {
		after := PauseOnErrors("<domain type='kvm'><devices><disk>"+disk+"</disk></devices></domain>", direct)
		if d, err := Parse(after); err != nil || d.Disks[0].Driver.Cache != want || PauseOnErrors(after, direct) != after {
			t.Errorf("%s becomes %s, %v; want the cache mode %q", disk, after, err, want)
		}
	}
}
