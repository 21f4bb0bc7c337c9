package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// stateDir holds a result and a log for each entry of the long tier.
const stateDir = ".test-long"

// result is what is known of an entry's last run. Each has its own file, so an interrupted run
// loses only the entries that were running.
type result struct {
	Commit  string    `json:"commit"`  // with which it passed, or empty
	Since   string    `json:"since"`   // the previous release at that time
	Seconds float64   `json:"seconds"` // the duration of its last pass
	Began   time.Time `json:"began"`
}

func stateFile(entry, extension string) string {
	return filepath.Join(stateDir, strings.NewReplacer("/", "_", " ", "_").Replace(entry)+extension)
}

// loadResult treats a missing or damaged file as an entry that has never run.
func loadResult(entry string) result {
	var r result
	if text, err := os.ReadFile(stateFile(entry, ".json")); err != nil || json.Unmarshal(text, &r) != nil {
		return result{}
	}
	return r
}

func (r result) save(entry string) error {
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	return os.WriteFile(stateFile(entry, ".json"), append(text, '\n'), 0o644)
}
