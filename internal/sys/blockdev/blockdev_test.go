package blockdev

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestIdentity(t *testing.T) {
	root := t.TempDir()
	for file, text := range map[string]string{
		"sda/device/wwid": "naa.6001", "sda/sda1/partition": "1", "sdb/device/wwid": "t10.ACME  7", "vda/vda1/partition": "1", "nvme0n1/wwid": "eui.42",
		"map/dm/uuid": "mpath-36001", "pathless/dm/uuid": "mpath-36001", "t10/dm/uuid": "mpath-1ACME_7", "part/dm/uuid": "part1-mpath-36001",
		"lv/dm/uuid": "LVM-abc", "crypt/dm/uuid": "CRYPT-PLAIN-data", "virtio-crypt/dm/uuid": "CRYPT-PLAIN-data", "drbd0/size": "8",
	} {
		if err := errors.Join(os.MkdirAll(filepath.Dir(root+"/"+file), 0o755), os.WriteFile(root+"/"+file, []byte(text+"\n"), 0o644)); err != nil {
			t.Fatal(err)
		}
	}
	for upper, lower := range map[string]string{"map": "sda", "t10": "sdb", "part": "map", "lv": "part", "crypt": "lv", "virtio-crypt": "vda", "drbd0": "nvme0n1"} {
		for dir, name := range map[string]string{root + "/" + upper + "/slaves/": lower, root + "/" + lower + "/holders/": upper} {
			if err := errors.Join(os.MkdirAll(dir, 0o755), os.Symlink("../../"+name, dir+name)); err != nil {
				t.Fatal(err)
			}
		}
	}
	device := func(name string) Device { return At(root + "/" + name) }
	for name, want := range map[string]ID{
		"sda": "36001", "map": "36001", "pathless": "36001", "sda/sda1": "36001 partition 1", "part": "36001 partition 1", "t10": "t10.ACME  7", "nvme0n1": "242",
		"lv": "LVM-abc", "crypt": "LVM-abc decrypted", "virtio-crypt": "", "vda/vda1": "", "drbd0": "", "missing": "",
	} {
		if got := device(name).ID(); got != want {
			t.Errorf("ID of %s = %q; want %q", name, got, want)
		}
	}
	for pair, want := range map[[2]string]bool{{"crypt", "sda"}: true, {"sda/sda1", "map"}: true, {"vda", "vda/vda1"}: true, {"vda", "drbd0"}: false, {"missing", "missing"}: false} {
		if got := device(pair[0]).Overlaps(device(pair[1])); got != want {
			t.Errorf("Overlaps%v = %v", pair, got)
		}
	}
	for name, want := range map[string]string{"sda": "/dev/disk/by-id/dm-uuid-mpath-36001", "sda/sda1": "/dev/disk/by-id/dm-uuid-part1-mpath-36001", "map": "", "vda": ""} {
		if got := device(name).Multipath(); got != want {
			t.Errorf("Multipath of %s = %q; want %q", name, got, want)
		}
	}
}
