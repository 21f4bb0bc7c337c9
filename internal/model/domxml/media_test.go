package domxml

import (
	"fmt"
	"testing"
)

func TestEject(t *testing.T) {
	const (
		disk = "<disk device='disk'><source file='/disk'/>%s</disk>"
		cd   = "<disk type='file' device='cdrom'><source file='/iso' %s/>%s</disk>"
	)
	plain := fmt.Sprintf(disk+cd, "", "", "")
	for name, c := range map[string]struct {
		boot, devices string
		want          bool
	}{
		"default order":           {"", plain, true},
		"disk first":              {"<boot dev='hd'/><boot dev='cdrom'/>", plain, true},
		"network, then disk":      {"<boot dev='network'/><boot dev='hd'/>", plain, true},
		"CD first":                {"<boot dev='cdrom'/><boot dev='hd'/>", plain, false},
		"network only":            {"<boot dev='network'/>", plain, false},
		"no disk":                 {"", fmt.Sprintf(cd, "", ""), false},
		"disk first, by device":   {"", fmt.Sprintf(disk+cd, "<boot order='2'/>", "", "<boot order='10'/>"), true},
		"CD first, by device":     {"", fmt.Sprintf(disk+cd, "<boot order='2'/>", "", "<boot order='1'/>"), false},
		"only the CD is bootable": {"", fmt.Sprintf(disk+cd, "", "", "<boot order='1'/>"), false},
		"an explicit policy":      {"", fmt.Sprintf(disk+cd, "", "startupPolicy='mandatory'", ""), false},
		"optional":                {"", fmt.Sprintf(disk+cd, "", "startupPolicy='optional'", ""), true},
		"optional, and first":     {"<boot dev='cdrom'/><boot dev='hd'/>", fmt.Sprintf(disk+cd, "", "startupPolicy='optional'", ""), true},
		"requisite":               {"", fmt.Sprintf(disk+cd, "", "startupPolicy='requisite'", ""), false},
		"a disk":                  {"", "<disk device='disk'><source file='/iso'/></disk>", false},
		"a block device":          {"", fmt.Sprintf(disk, "") + "<disk type='block' device='cdrom'><source dev='/iso'/></disk>", false},
	} {
		d, err := Open("<domain><os>" + c.boot + "</os><devices>" + c.devices + "</devices></domain>")
		if err != nil {
			t.Fatal(err)
		}
		drives := len(d.Disks)
		changed := d.Eject([]string{"/iso", "/disk"})
		if empty := d.Disks[drives-1].LeftOut(); changed != c.want || empty != c.want || len(d.Disks) != drives || c.want && d.Disks[0].Image() == "" {
			t.Errorf("%s: Eject = %v, and leaves %s; want %v", name, changed, d, c.want)
		}
	}
}
