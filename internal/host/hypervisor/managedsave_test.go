package hypervisor

import (
	"errors"
	"os"
	"testing"
	"time"

	"fangnetz/internal/model/cluster"
)

func TestJudgeSavedMemory(t *testing.T) {
	image := t.TempDir() + "/image"
	domain := func(kind, source string) string {
		return "<domain><devices><disk type='" + kind + "' device='disk'><source " + source + "/></disk></devices></domain>"
	}
	file, lun, device := domain("file", "file='"+image+"'"), domain("block", "dev='/dev/lun'"), domain("file", "file='/dev/null'")
	for name, c := range map[string]struct {
		saved, defined string
		save, write    time.Duration // after now
		want           cluster.SavedMemory
	}{
		"unchanged":                  {file, file, time.Hour, 0, cluster.MemoryCurrent},
		"written later":              {file, file, -time.Hour, 0, cluster.MemoryOutdated},
		"the clocks may differ":      {file, file, 0, 5 * time.Second, cluster.MemoryUnproven},
		"restored with its old time": {file, file, -time.Hour, -2 * time.Hour, cluster.MemoryUnproven},
		"moved after the save":       {file, device, time.Hour, 0, cluster.MemoryUnproven},
		"a LUN":                      {lun, lun, time.Hour, 0, cluster.MemoryUnproven},
		"a device as a file":         {device, device, time.Hour, 0, cluster.MemoryUnproven},
	} {
		now := time.Now()
		if err := errors.Join(os.WriteFile(image, nil, 0o600), os.Chtimes(image, now, now.Add(c.write))); err != nil {
			t.Fatal(err)
		}
		if got := judgeSavedMemory(c.saved, c.defined, now.Add(c.save)); got != c.want {
			t.Errorf("%s: the memory is %s; want %s", name, got, c.want)
		}
	}
}
