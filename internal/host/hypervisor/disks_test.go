package hypervisor

import (
	"fmt"
	"testing"

	"fangnetz/internal/model/domxml"
	"fangnetz/internal/model/vmrecord"
	"fangnetz/internal/testing/prereq"
)

// The VM record, saved states and volume locks each need different facts about a disk.
func TestKindsOfDisks(t *testing.T) {
	const file, block = "<source file='/dev/vg/a'/>", "<source dev='/dev/vg/a'/>"
	for _, tt := range []struct{ attributes, body, recorded, guarded, locked string }{
		{"", file, "/dev/vg/a", "[/dev/vg/a]", "[{/dev/vg/a false}]"},
		{"", file + "<readonly/>", "", "[]", "[{/dev/vg/a true}]"},
		{"", file + "<shareable/>", "/dev/vg/a", "[/dev/vg/a]", "[{/dev/vg/a true}]"},
		{"", file + "<transient/>", "", "[/dev/vg/a]", "[{/dev/vg/a false}]"},
		{"device='cdrom'", file, "", "[]", "[{/dev/vg/a true}]"},
		{"device='floppy'", file, "", "[]", "[{/dev/vg/a false}]"},
		{"type='file'", "", "", "[]", "[]"},
		{"type='block' device='lun'", block, "/dev/vg/a", "refused", "[{/dev/vg/a false}]"},
		{"", "<source file='/a//b'/><backingStore>" + block + "<backingStore/></backingStore>", "/a/b", "[/a//b]", "[{/dev/vg/a true}]"},
		{"type='volume'", "<source pool='p' volume='v'/>", "volume:p/v", "refused", "[]"},
		{"type='network'", "<source protocol='rbd' name='p/v'/>", "rbd:p/v", "refused", "[]"},
		{"type='dir'", "<source dir='/dev/shm'/>", "", "refused", "[]"},
	} {
		text := fmt.Sprintf("<domain><devices><disk %s>%s<target dev='vda'/></disk></devices></domain>", tt.attributes, tt.body)
		domain, err := domxml.Open(text)
		if err != nil {
			t.Fatal(err)
		}
		recorded := ""
		for _, d := range vmrecord.RunningDisks(domain, domain, nil) {
			recorded += d.Source
		}
		files, err := writable(text)
		guarded := fmt.Sprint(files)
		if err != nil {
			guarded = "refused"
		}
		if locked := fmt.Sprint(blockDevices(imagesOf(text))); recorded != tt.recorded || guarded != tt.guarded || locked != tt.locked {
			t.Errorf("%s: recorded %q, guarded by a saved state %s, locked %s; want %q, %s, %s", text, recorded, guarded, locked, tt.recorded, tt.guarded, tt.locked)
		}
	}
}

func TestVariableStoreAndDataFileAreDevices(t *testing.T) {
	dir := t.TempDir()
	prereq.Programs(t, "qemu-img")
	sh(t, "cd %s && qemu-img create -q -f qcow2 -o data_file=data top 1M && qemu-img amend -o data_file=/dev/vg/hidden top && cp top raw && "+
		"qemu-img create -q -u -f qcow2 -F raw -b /dev/vg/base overlay 1M", dir)
	disk := func(format, name string) string {
		return fmt.Sprintf("<disk><driver type='%s'/><source file='%s/%s'/></disk>", format, dir, name)
	}
	for body, want := range map[string]string{
		"<os><nvram type='block'><source dev='/dev/vg/vars'/></nvram></os>":                                                           "[{/dev/vg/vars false}]",
		"<devices><disk><source file='/a'><dataStore type='block'><source dev='/dev/vg/data'/></dataStore></source></disk></devices>": "[{/dev/vg/data false}]",
		"<devices>" + disk("qcow2", "top") + "</devices>":                                                                             "[{/dev/vg/hidden false}]",
		"<devices>" + disk("qcow2", "overlay") + "</devices>":                                                                         "[{/dev/vg/base true}]",
		"<devices>" + disk("raw", "raw") + "</devices>":                                                                               "[]",
	} {
		images := newHost("").withHeaderImages(t.Context(), imagesOf("<domain>"+body+"</domain>"))
		if got := fmt.Sprint(blockDevices(images)); got != want {
			t.Errorf("%s: %s; want %s", body, got, want)
		}
	}
}

func TestStateFilePaths(t *testing.T) {
	const tpm = "<devices><tpm><backend type='passthrough'/></tpm><tpm><backend type='emulator' %s</backend></tpm></devices>"
	for body, want := range map[string]string{
		"<os><loader type='rom'>/rom</loader></os>":                                     "|",
		"<os firmware='efi'/>":                                                          nvramDir + "/web_VARS.fd|",
		"<os><loader type='pflash'>/code</loader><nvram template='/t'/></os>":           nvramDir + "/web_VARS.fd|",
		"<os firmware='efi'><varstore template='/t' path='/vars.json'/></os>":           "/vars.json|",
		"<name>web</name><os><varstore template='/t'/></os>":                            "/var/lib/libvirt/qemu/varstore/web.json|",
		"<os><nvram> /vars </nvram></os>":                                               "/vars|",
		"<os><nvram type='file'><source file='/vars'/></nvram></os>":                    "/vars|",
		"<os firmware='efi'><nvram type='block'><source dev='/dev/vg/a'/></nvram></os>": "|",
		fmt.Sprintf(tpm, ">"):                                                           "|" + swtpmDir + "/UUID/tpm2",
		fmt.Sprintf(tpm, "version='1.2'>"):                                              "|" + swtpmDir + "/UUID/tpm1.2",
		fmt.Sprintf(tpm, "><source type='dir' path='/tpm'/>"):                           "|/tpm",
	} {
		domain, err := domxml.Open("<domain>" + body + "</domain>")
		if err != nil {
			t.Fatal(err)
		}
		if got := nvramPath(domain.Domain, "web") + "|" + tpmPath(domain.Domain, "UUID"); got != want {
			t.Errorf("%s: %s; want %s", body, got, want)
		}
	}
}
