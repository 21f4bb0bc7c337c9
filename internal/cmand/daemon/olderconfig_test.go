package daemon

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"fangnetz/internal/model/conf"
)

// The results are the file's version and the active one: at once, and after the time of an edit.
func TestOlderConfig(t *testing.T) {
	text := func(name string, version int, more string) string {
		return fmt.Sprintf(`<cluster name=%q config_version="%d"><clusternodes><clusternode name="n" nodeid="1"/></clusternodes>%s</cluster>`, name, version, more)
	}
	for name, c := range map[string]struct {
		file         string
		pending      bool
		first, later string
	}{
		"the active file":      {text("a", 2, ""), false, "0 0", "0 0"},
		"another comment":      {text("a", 2, "<!-- x -->"), false, "0 0", "0 0"},
		"an older file":        {text("a", 1, ""), false, "1 2", "1 2"},
		"a refused update":     {text("a", 3, ""), false, "0 0", "3 2"},
		"the version was kept": {text("a", 2, `<rm><vm name="v"/></rm>`), false, "0 0", "2 2"},
		"a pending edit":       {text("a", 1, ""), true, "0 0", "1 2"},
		"a half-written file":  {"<cluster", false, "0 0", "0 2"},
		"another cluster":      {text("b", 1, ""), false, "0 0", "0 2"},
	} {
		w := configWatch{file: filepath.Join(t.TempDir(), "cluster.conf")}
		err := os.WriteFile(w.file, []byte(c.file), 0o600)
		if err == nil && c.pending {
			err = os.WriteFile(conf.PendingEditFile(w.file), []byte(conf.Sum([]byte(c.file))), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		for i, want := range []string{c.first, c.later} {
			found := w.compare(text("a", 2, ""), began.Add(time.Duration(i)*editTime))
			if got := fmt.Sprint(found.Version, found.Newer); got != want {
				t.Errorf("%s, look %d: got %s; want %s", name, i+1, got, want)
			}
		}
	}
}
