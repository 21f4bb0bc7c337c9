package diskuse

import (
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"fangnetz/internal/model/domxml"
	"fangnetz/internal/sys/blockdev"
	"fangnetz/internal/testing/prereq"
)

func loopOn(t *testing.T, file string, options ...string) string {
	t.Helper()
	out, err := exec.Command("losetup", append(options, "--show", "-f", file)...).Output()
	if err != nil {
		t.Fatal(err)
	}
	loop := strings.TrimSpace(string(out))
	t.Cleanup(func() { exec.Command("losetup", "-d", loop).Run() })
	return loop
}

func emptyImage(t *testing.T) string {
	file := filepath.Join(t.TempDir(), "image")
	if err := os.WriteFile(file, make([]byte, 1<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

func withDisk(t *testing.T, disk string) VM {
	d, err := domxml.Parse("<domain><devices><disk>" + disk + "</disk></devices></domain>")
	if err != nil {
		t.Fatal(err)
	}
	return Of(d, Resolve)
}

func TestMountsOfDisks(t *testing.T) {
	prereq.System(t)
	image, other := emptyImage(t), emptyImage(t)
	lun, otherName, otherLUN := loopOn(t, image), loopOn(t, image), loopOn(t, other)
	partition := loopOn(t, lun, "--offset", "4096")
	onLUN, onFile := "<source dev='"+lun+"'/>", "<source file='"+image+"'/>"
	for name, tt := range map[string]struct {
		disk, used string
		want       bool
	}{
		"the device":       {onLUN, lun, true},
		"another name":     {onLUN, otherName, true},
		"a part of it":     {onLUN, partition, true},
		"the image":        {onFile, lun, true},
		"the file itself":  {onFile, image, true},
		"another device":   {onLUN, otherLUN, false},
		"another image":    {onFile, otherLUN, false},
		"another file":     {onFile, other, false},
		"a shareable disk": {onLUN + "<shareable/>", lun, false},
	} {
		survey := Survey(func(_ bool, wanted func(string) bool) map[string]HostUse {
			if key := cmp.Or(blockdev.Number(tt.used), tt.used); wanted(key) {
				return map[string]HostUse{key: {Point: "/mnt"}}
			}
			return nil
		})
		if got := survey.Facts([]VM{withDisk(t, tt.disk)})[""].Disks; (len(got) == 1 && got[0].MountedOn == "/mnt") != tt.want {
			t.Errorf("%s: the mounts are %+v; want one: %v", name, got, tt.want)
		}
	}
}

// Two loop devices stand for one LUN on two nodes, and their descriptors for partition maps.
func TestFlushCaches(t *testing.T) {
	prereq.System(t)
	image := emptyImage(t)
	var devices [2]*os.File
	for i := range devices {
		f, err := os.OpenFile(loopOn(t, image), os.O_RDWR, 0)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		devices[i] = f
	}
	want := func(when, data string) {
		got := make([]byte, len(data))
		if _, err := devices[0].ReadAt(got, 0); string(got) != data {
			t.Fatalf("%s, the first node reads %q, %v; want %q", when, got, err, data)
		}
	}
	want("at first", "\x00\x00\x00")
	if _, err := devices[1].WriteAt([]byte("new"), 0); err != nil {
		t.Fatal(err)
	}
	for _, i := range []int{1, 0} {
		want("before both have flushed", "\x00\x00\x00")
		if err := withDisk(t, "<source dev='"+devices[i].Name()+"'/>").FlushCaches(); err != nil {
			t.Fatal(err)
		}
	}
	want("afterwards", "new")
}
