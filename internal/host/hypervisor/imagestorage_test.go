package hypervisor

import (
	"os"
	"path/filepath"
	"testing"

	"fangnetz/internal/model/vmrecord"
)

// An old copy of the backing file lies under the mount point, and its overlay does not. That is no offline merge.
func TestOverlayOnAnUnmountedShareIsRemembered(t *testing.T) {
	base := filepath.Join(t.TempDir(), "base")
	if err := os.WriteFile(base, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if found, err := storageOf(base); err != nil || found.Kind != vmrecord.LocalStorage {
		t.Skipf("the temporary directory is not on a local file system: %v, %v", found, err)
	}
	disk := vmrecord.Disk{Target: "vda", Source: base + ".overlay", Backing: []string{base}}
	for kind, want := range map[vmrecord.Kind]int{vmrecord.SharedStorage: 1, vmrecord.LocalStorage: 0} {
		r := vmrecord.Record{Disks: []vmrecord.Disk{disk}, Storage: vmrecord.StorageMap{disk.Source: {Kind: kind}}}
		if got := remainingDisks(r); len(got) != want {
			t.Errorf("the overlay was on %s storage: %v remain; want %d", kind, got, want)
		}
	}
}
