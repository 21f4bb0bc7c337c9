package daemon

import (
	"log/slog"
	"path/filepath"
	"regexp"
	"testing"

	"fangnetz/internal/core/local"
	"fangnetz/internal/testing/stored"
)

// selfFenced matches a retired key of intent.json, whose purpose Intent.Unasked serves.
var selfFenced = regexp.MustCompile(`,\s*"SelfFenced":\s*\[[^]]*]`)

func TestFilesOfReleases(t *testing.T) {
	stored.Decodes[storedHold](t, "hold.json")
	stored.Decodes[storedProofs](t, "fence-tests.json")
	stored.Decodes[storedIdentities](t, "bmc-identities.json")
	stored.Decodes[storedLedger](t, "hard-stops.json")
	stored.Each(t, func(t *testing.T, dir string) {
		o := Options{StateDir: dir, Log: slog.New(slog.NewTextHandler(t.Output(), nil))}
		claim, _ := readClaim(o)
		stored.Keeps(t, stored.Read(t, dir, "claim.json"), claim)

		// readIntent would drop the reboot plan and the node states, because the file has the mark of a restored backup.
		text := stored.Read(t, dir, "intent.json")
		intent, err := local.ParseIntent(text)
		if err != nil {
			t.Error(err)
		}
		stored.Keeps(t, selfFenced.ReplaceAll(text, nil), intent)

		configs, err := configEntries(dir)
		if err != nil {
			t.Error(err)
		}
		stored.Keeps(t, stored.Read(t, dir, "config/history.json"), configs)

		entries := openHistory(filepath.Join(dir, "history-entry.json"), nil, o.Log).entries
		if len(entries) != 1 {
			t.Fatalf("the history has %d entries; want 1", len(entries))
		}
		stored.Keeps(t, stored.Read(t, dir, "history-entry.json"), entries[0])
	})
}
