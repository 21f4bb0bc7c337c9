package resource

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"fangnetz/internal/testing/stored"
)

func TestFilesOfReleases(t *testing.T) {
	stored.Decodes[[]*Record](t, "journal.json")
	stored.Decodes[settledServices](t, settledFile)
	stored.EachWith(t, "notes.json", func(t *testing.T, dir string) {
		var notes map[string]string // by file name
		if err := json.Unmarshal(stored.Read(t, dir, "notes.json"), &notes); err != nil {
			t.Fatal(err)
		}
		for name, text := range notes {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		running := &task{Program: Program{StateDir: dir}, call: Call{Resource: "fs:data", Path: "service:web/script:app"}}
		if number, sequence := running.notedDevice(); number != "8:16" || sequence != "23" {
			t.Errorf("the note of the mount names device %q with sequence %q; want 8:16 and 23", number, sequence)
		}
		if text, err := os.ReadFile(running.noteOfScript()); !shellLine.Match(text) {
			t.Errorf("the copy of the script is %q, %v; want a shell script", text, err)
		}
	})
}
