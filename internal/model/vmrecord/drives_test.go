package vmrecord

import (
	"cmp"
	"strings"
	"testing"

	"fangnetz/internal/model/domxml"
)

// withDrives builds a domain from drives such as "vda=/disk hdc=/cd.iso hdd= hde=/cd.iso,open hdf=missing". It boots from a CD first.
func withDrives(t *testing.T, drives string) *domxml.Document {
	text := ""
	for drive := range strings.FieldsSeq(drives) {
		target, rest, _ := strings.Cut(drive, "=")
		image, tray, _ := strings.Cut(rest, ",")
		device := map[byte]string{'v': "disk", 'h': "cdrom"}[target[0]]
		text += "<disk type='file' device='" + device + "'><target dev='" + target + "' tray='" + tray + "'/>"
		if image == "missing" {
			text += "<source startupPolicy='optional'/>"
		} else if image != "" {
			text += "<source file='" + image + "'/>"
		}
		text += "</disk>"
	}
	domain, err := domxml.Open("<domain><os><boot dev='cdrom'/><boot dev='hd'/></os><devices>" + text + "</devices></domain>")
	if err != nil {
		t.Fatal(err)
	}
	return domain
}

func TestDrivesAtNextStart(t *testing.T) {
	const disabled = "disabled"
	for name, tt := range map[string]struct {
		history    []string // "running drives | definition", oldest first
		definition string   // at the next start
		want       string
	}{
		"ejected":                    {[]string{"hdc=/a | hdc=/a", "hdc= | hdc=/a"}, "hdc=/a", "hdc="},
		"opened by the guest":        {[]string{"hdc=/a | hdc=/a", "hdc=/a,open | hdc=/a"}, "hdc=/a", "hdc=/a"},
		"opened, and ejected":        {[]string{"hdc=/a,open | hdc=/a", "hdc=,open | hdc=/a"}, "hdc=/a", "hdc="},
		"ejected before an adoption": {[]string{"hdc= | hdc=/a"}, "hdc=/a", "hdc="},
		"ejected, and recovered":     {[]string{"hdc=/a | hdc=/a", "hdc= | hdc=/a", "hdc= | hdc=/a"}, "hdc=/a", "hdc="},
		"ejected, and inserted":      {[]string{"hdc= | hdc=/a", "hdc=/a | hdc=/a"}, "hdc=/a", "hdc=/a"},
		"ejected, and disabled":      {[]string{"hdc= | hdc=/a", disabled}, "hdc=/a", "hdc=/a"},
		"ejected, and edited":        {[]string{"hdc= | hdc=/a", "hdc= | hdc=/b"}, "hdc=/b", "hdc=/b"},
		"edited while it is down":    {[]string{"hdc= | hdc=/a"}, "hdc=/b", "hdc=/b"},
		"edited, and edited back":    {[]string{"hdc= | hdc=/a", "hdc= | hdc=", "hdc= | hdc=/a"}, "hdc=/a", "hdc=/a"},
		"missing at a start":         {[]string{"hdc=/a | hdc=/a", "hdc=missing | hdc=/a", "hdc=missing | hdc=/a"}, "hdc=/a", "hdc=/a"},
		"missing at the first start": {[]string{"hdc=missing | hdc=/a"}, "hdc=/a", "hdc=/a"},
		"changed, and missing":       {[]string{"hdc=/a | hdc=/a", "hdc=/b | hdc=/a", "hdc=missing | hdc=/a"}, "hdc=/a", "hdc="},
		"changed":                    {[]string{"hdc=/a | hdc=/a", "hdc=/b | hdc=/a"}, "hdc=/a", "hdc=/b"},
		"inserted":                   {[]string{"hdc= | hdc=", "hdc=/b | hdc="}, "hdc=", "hdc=/b"},
		"inserted for the next boot": {[]string{"hdc= | hdc=", "hdc= | hdc=/a"}, "hdc=/a", "hdc=/a"},
		"ejected for the next boot":  {[]string{"hdc=/a | hdc=/a", "hdc=/a | hdc="}, "hdc=", "hdc="},
		"adopted in virt-install":    {[]string{"hdc=/a | hdc="}, "hdc=", "hdc="},
		"drive attached":             {[]string{"vda=/d | vda=/d", "vda=/d hdc=/a | vda=/d"}, "vda=/d", "vda=/d hdc=/a"},
		"disk detached":              {[]string{"vda=/d vdb=/e | vda=/d vdb=/e", "vda=/d | vda=/d vdb=/e"}, "vda=/d vdb=/e", "vda=/d"},
		"disk added for next boot":   {[]string{"vda=/d | vda=/d", "vda=/d | vda=/d vdb=/e"}, "vda=/d vdb=/e", "vda=/d vdb=/e"},
		"adopted with such a disk":   {[]string{"vda=/d | vda=/d vdb=/e", "vda=/d | vda=/d vdb=/e"}, "vda=/d vdb=/e", "vda=/d vdb=/e"},
	} {
		var r Record
		for _, step := range tt.history {
			if step == disabled {
				r = r.withoutTemporaryDisks()
				continue
			}
			live, configured, _ := strings.Cut(step, "|")
			r.Drives = RunningDrives(withDrives(t, live), withDrives(t, configured), r.Drives)
		}
		domain := withDrives(t, tt.definition)
		_, err := r.Apply(domain, Unresolved)
		var drives []string
		for _, e := range domain.Disks {
			drives = append(drives, e.Target.Dev+"="+e.Image())
		}
		if got := strings.Join(drives, " "); got != tt.want || err != nil {
			t.Errorf("%s: the VM starts with %s, %v; want %s", name, got, err, tt.want)
		}
	}
}

func TestUnplugged(t *testing.T) {
	for history, want := range map[string]bool{
		"vdb=/e | vdb=/e; | vdb=/e; | vdb=/e":      true,
		"vdb=/e | vdb=/e; |":                       false,
		"vdb=/e.snap | vdb=/e; | vdb=/e; | vdb=/e": false, // the definition lacks the later writes
		"hdc=/a | hdc=/a; hdc= | hdc=/a":           false,
	} {
		var r Record
		for step := range strings.SplitSeq(history, ";") {
			live, configured, _ := strings.Cut(step, "|")
			r.Drives = RunningDrives(withDrives(t, live), withDrives(t, configured), r.Drives)
		}
		if got := r.Unplugged(); len(got) == 1 != want || want && len(r.WithDrive("vdb").Drives) > 0 {
			t.Errorf("after %s, the drives %+v return; want one: %v", history, got, want)
		}
	}
}

func TestInsertedMediumIsNoBootDevice(t *testing.T) {
	domain := withDrives(t, "vda=/d hdc=")
	r := Record{Drives: RunningDrives(withDrives(t, "vda=/d hdc=/installer"), domain, RunningDrives(domain, domain, nil))}
	_, err := r.Apply(domain, Unresolved)
	if cd := domain.Disks[1]; err != nil || cd.Image() != "/installer" || !domain.BootsFromDisk() || !domain.Dispensable(cd) {
		t.Errorf("the VM starts from %s, %v; want an optional medium, and a boot from the disk", domain, err)
	}
}

func TestMACsAtNextStart(t *testing.T) {
	r := Record{Cards: []domxml.Card{{MAC: "02:01", Source: "lan"}, {MAC: "02:02", Source: "dmz"}}}
	for cards, want := range map[string]string{
		"lan dmz":       "02:01 02:02",
		"dmz":           "02:02",
		"new dmz lan":   "- 02:02 02:01",
		"renamed dmz":   "02:01 02:02",
		"lan=02:09 dmz": "02:09 02:02",
		"lan dmz=02:01": "02:02 02:01",
	} {
		text := ""
		for card := range strings.FieldsSeq(cards) {
			bridge, mac, named := strings.Cut(card, "=")
			text += "<interface><source bridge='" + bridge + "'/>"
			if named {
				text += "<mac address='" + mac + "'/>"
			}
			text += "</interface>"
		}
		domain, err := domxml.Open("<domain><devices>" + text + "</devices></domain>")
		if err == nil {
			_, err = r.Apply(domain, Unresolved)
		}
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, card := range domain.Cards() {
			got = append(got, cmp.Or(card.MAC, "-"))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("the cards %s get %v; want %s", cards, got, want)
		}
	}
}

// A move that counts as a change makes an absent node wait for newer state.
func TestEmptyChainsAreNoChange(t *testing.T) {
	if read := (Record{Chains: Chains{Backing: map[string]string{}, Overlays: map[string]int64{}}}); !read.sameExceptNode(Record{}) {
		t.Error("the record of a VM without disks differs from its stored copy")
	}
}
