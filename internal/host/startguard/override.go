package startguard

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// OverrideTime is how long an override waits for its start.
const OverrideTime = 10 * time.Minute

// Override is an administrator's permission for one start, as the history will record it.
type Override struct {
	Format int
	Domain string
	By     string
	At     time.Time
	File   string `json:"-"` // the caller removes it when the history has the entry
}

func (g Guard) overrideDir() string { return filepath.Join(g.StateDir, "guard-overrides") }

// Allow lets the hook admit the next start of a domain on this node. It needs no cmand.
func (g Guard) Allow(domain, by string) error {
	if domain == "" || domain != filepath.Base(domain) || strings.Trim(domain, "./") == "" {
		return fmt.Errorf("%q is not the name of a domain", domain)
	}
	now := time.Now()
	text, err := json.Marshal(Override{Format: fileFormat, Domain: domain, By: by, At: now})
	if err != nil {
		return err
	}
	name := strconv.FormatInt(now.UnixNano(), 10) + ".json"
	if writeFile(filepath.Join(g.overrideDir(), name), text) != nil { // a failed system disk may be the emergency
		if err := writeFile(g.runFile("overrides", name), text); err != nil {
			return err
		}
	}
	return writeFile(g.runFile("allowed", domain), nil)
}

// TakeOverride reports whether a start of a domain is allowed, and uses that permission up.
func (g Guard) TakeOverride(domain string) bool {
	file := g.runFile("allowed", domain)
	info, err := os.Stat(file)
	return err == nil && os.Remove(file) == nil && time.Since(info.ModTime()) < OverrideTime
}

// Overrides returns the overrides that the history lacks.
func (g Guard) Overrides() (list []Override) {
	for _, dir := range []string{g.overrideDir(), g.runFile("overrides")} {
		entries, _ := os.ReadDir(dir) // it is missing until the first override
		for _, e := range entries {
			o := Override{File: filepath.Join(dir, e.Name())}
			text, err := os.ReadFile(o.File)
			if complete := err == nil && filepath.Ext(o.File) == ".json"; complete && json.Unmarshal(text, &o) == nil && o.Format == fileFormat {
				list = append(list, o)
			}
		}
	}
	return list
}
