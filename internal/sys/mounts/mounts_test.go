package mounts

import (
	"errors"
	"math/rand/v2"
	"os"
	"reflect"
	"strings"
	"testing"
)

const table = `30 22 0:7 / /proc rw - proc proc rw
22 1 8:1 / / rw - ext4 /dev/sda1 rw
23 22 0:5 /vms /srv/my\040vms rw shared:1 master:2 - nfs4 nas:/srv ro,soft
24 22 0:8 / /mnt/a/hidden rw - tmpfs none rw
25 22 0:9 / /mnt/a rw - autofs systemd-1 rw
26 25 0:10 / /mnt/a rw - nfs nas:/a rw
`

const fstab = "#/dev/a /a gfs2 rw\n\nx y\n /dev/d\t/d\\040e/ gfs2 noauto,ro 0 0\n/dev/f /f ext4"

func write(t *testing.T, root, table, fstab string) {
	if err := errors.Join(os.MkdirAll(root+"/proc/self", 0o700), os.MkdirAll(root+"/etc", 0o700),
		os.WriteFile(root+"/proc/self/mountinfo", []byte(table), 0o600), os.WriteFile(root+"/etc/fstab", []byte(fstab), 0o600)); err != nil {
		t.Fatal(err)
	}
}

func TestTables(t *testing.T) {
	root := t.TempDir()
	write(t, root, table, fstab)
	active, err := Active(root)
	want := Mount{"nas:/srv", "/srv/my vms", "nfs4", []string{"rw", "ro", "soft"}, 23, 22, "0:5", "/vms", []string{"shared:1", "master:2"}}
	if got := active.Of("/srv/my vms/a.img"); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
	for path, id := range map[string]int{"/": 22, "/proc": 30, "/srv/my vms2": 22, "/mnt/a": 26, "/mnt/a/hidden/x": 26} {
		if got := active.Of(path).ID; got != id {
			t.Errorf("Of(%s) = mount %d; want %d", path, got, id)
		}
	}
	entries := Table{{Device: "/dev/d", Point: "/d e", Type: "gfs2", Options: []string{"noauto", "ro"}},
		{Device: "/dev/f", Point: "/f", Type: "ext4", Options: []string{"defaults"}}}
	if got := Fstab(root); !reflect.DeepEqual(got, entries) {
		t.Errorf("Fstab = %+v; want %+v", got, entries)
	}
}

func TestDamagedTables(t *testing.T) {
	root, random := t.TempDir(), rand.New(rand.NewPCG(1, 2))
	damage := func(text string) string {
		b := []byte(text)
		for range 3 {
			b[random.IntN(len(b))] = " \n\\-2/"[random.IntN(6)]
		}
		return string(b)
	}
	for range 500 {
		write(t, root, damage(table), damage(fstab))
		active, _ := Active(root)
		if m := append(active, Fstab(root)...).Of("/mnt/a/x"); !strings.HasPrefix("/mnt/a/x", m.Point) {
			t.Fatalf("/mnt/a/x is said to be on %+v", m)
		}
	}
}
