package daemon

import (
	"crypto/sha256"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/atomicfile"
)

func TestOlderConfig(t *testing.T) {
	text := func(name string, version int) string {
		return fmt.Sprintf(`<cluster name=%q config_version="%d"><clusternodes><clusternode name="n" nodeid="1"/></clusternodes></cluster>`, name, version)
	}
	for name, c := range map[string]struct {
		history []string // the last one is active
		file    string
		pending bool
		want    string
	}{
		"the active file":       {[]string{text("a", 1), text("a", 2)}, text("a", 2), false, "0 0"},
		"an older file":         {[]string{text("a", 1), text("a", 2)}, text("a", 1), false, "1 2"},
		"an update that waits":  {[]string{text("a", 2)}, text("a", 3), false, "0 0"},
		"a pending edit":        {[]string{text("a", 3)}, text("a", 2), true, "0 0"},
		"a half-written file":   {[]string{text("a", 2)}, "<cluster", false, "0 0"},
		"an installed old file": {[]string{text("a", 1), text("a", 3), text("a", 1)}, text("a", 1), false, "0 0"},
		"the next update":       {[]string{text("a", 3), text("a", 1), text("a", 2)}, text("a", 2), false, "0 0"},
		"a former cluster":      {[]string{text("b", 7), text("a", 1)}, text("a", 1), false, "0 0"},
	} {
		dir := t.TempDir()
		o := Options{Config: filepath.Join(dir, "cluster.conf"), StateDir: dir, Disk: atomicfile.Disk{}}
		history := configHistory{link: &link{log: slog.New(slog.DiscardHandler)}, o: &o}
		for _, text := range c.history {
			if err := history.addConfig(text, wire.ConfigEntry{}); err != nil {
				t.Fatal(err)
			}
		}
		doc, err := conf.Parse("active", []byte(c.history[len(c.history)-1]))
		if err == nil {
			err = os.WriteFile(o.Config, []byte(c.file), 0o600)
		}
		if err == nil && c.pending {
			err = os.WriteFile(conf.PendingEditFile(o.Config), fmt.Appendf(nil, "%x", sha256.Sum256([]byte(c.file))), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
		active, _ := doc.Config()
		found := (&configWatch{file: o.Config, stateDir: dir}).older(active)
		if got := fmt.Sprint(found.Version, found.Newer); got != c.want {
			t.Errorf("%s: got %s; want %s", name, got, c.want)
		}
	}
}
