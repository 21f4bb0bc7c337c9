package blockdev

import (
	"errors"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

func TestRescanNVMe(t *testing.T) {
	for name, controllers := range map[string]map[string]string{
		"one controller":   {"/device": "live"},
		"native multipath": {"/device/nvme0": "connecting", "/device/nvme1": "live", "/device/nvme2": "live", "/device/nvme0n1": ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			dir := t.TempDir()
			for c, state := range controllers {
				if err := errors.Join(os.MkdirAll(dir+c, 0o755), os.WriteFile(dir+c+"/state", []byte(state), 0o644), os.WriteFile(dir+c+"/rescan_controller", nil, 0o644)); err != nil {
					t.Fatal(err)
				}
			}
			time.AfterFunc(50*time.Millisecond, func() { os.WriteFile(dir+"/size", []byte("2"), 0o644) })
			if err := Device(dir).rescan(t.Context(), ""); err != nil || Device(dir).Size() != 1024 {
				t.Errorf("%s: rescan = %v, and the size is %d; want 1024", name, err, Device(dir).Size())
			}
			for c, state := range controllers {
				if asked := Device(dir+c).Attribute("rescan_controller") == "1"; asked != (state == "live") {
					t.Errorf("%s: %s is %q; rescanned: %v", name, c, state, asked)
				}
			}
		})
	}
}
