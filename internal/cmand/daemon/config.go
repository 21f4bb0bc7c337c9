package daemon

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/conf"
)

// configHistory keeps the configurations that were active on this node: each text in
// config/VERSION.conf below the state directory, and the list of them, the latest
// last, in config/history.json. They hold passwords: mode 0600.
type configHistory struct {
	*link
	o        *Options
	proposed rgmanager.Proposed // the loop's: the latest
	changes  series             // the loop's: two configurations may come into force in quick succession
	mu       sync.Mutex         // of the files
}

// keptConfigs is how many are kept.
const keptConfigs = 50

// shownChanges is how many changes an entry tells of.
const shownChanges = 5

func configFile(stateDir, name string) string { return filepath.Join(stateDir, "config", name) }

// LastConfig is the configuration that was in force last on this node; nil when
// none is kept.
func LastConfig(stateDir string) []byte {
	entries, err := configEntries(stateDir)
	if err != nil || len(entries) == 0 {
		return nil
	}
	last := entries[len(entries)-1].Version
	if r, _ := readRecord(Options{StateDir: stateDir, Log: slog.New(slog.DiscardHandler)}); last < r.Version { // New complains of a damaged one
		return nil // a later one came into force, and could not be kept: cluster.conf has it
	}
	text, _ := os.ReadFile(configFile(stateDir, fileOf(last))) // nil when it is not there
	return text
}

// keepConfig keeps the text that has just come into force. The loop's.
func (h *configHistory) keepConfig(files *sync.WaitGroup) {
	text, entry := h.core.Text(), wire.ConfigEntry{Since: time.Now().Unix()}
	if p := h.proposed; p.Text == text {
		if n := h.conf().NodeByID(p.From); n != nil {
			entry.Node = n.Name
		}
	}
	h.changes.run(files, func() {
		if err := h.addConfig(text, entry); err != nil {
			h.log.Warn("cannot save the configuration for ccs_tool rollback", "err", err)
		}
	})
}

// keepEdit keeps an administrator's edit of cluster.conf, which text is about to replace.
func (s *stateFiles) keepEdit(text []byte) {
	edit := conf.LostEdit(s.o.Config, text)
	if edit == nil {
		return
	}
	file := conf.ReplacedEditFile(s.o.Config)
	if err := s.o.Disk.Replace(file, edit, 0o640); err != nil {
		s.o.Log.Warn("cannot save an unactivated edit of cluster.conf; the update overwrites it", "err", err)
		return
	}
	s.o.Log.Warn("an update from another node replaces an unactivated edit of cluster.conf; the edit was saved", "file", file)
}

// addConfig writes text and its entry, which it completes. A text that is the
// latest already, as after a restart, is not written again.
func (h *configHistory) addConfig(text string, entry wire.ConfigEntry) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	doc, err := conf.Parse(h.o.Config, []byte(text))
	if err != nil {
		return err
	}
	c, _ := doc.Config()
	entry.Version, entry.Size, entry.Nodes, entry.Services = c.Version, len(text), len(c.Nodes), len(c.Services)
	entries, lost := configEntries(h.o.StateDir)
	if lost != nil {
		h.log.Warn("starting a new configuration history", "err", lost)
	}
	if n := len(entries); n > 0 {
		before, err := os.ReadFile(configFile(h.o.StateDir, fileOf(entries[n-1].Version)))
		if err == nil && string(before) == text {
			return nil
		}
		if old, err := conf.Parse(h.o.Config, before); err == nil {
			was, _ := old.Config()
			for _, change := range conf.Diff(old, doc) { // which everyone may read
				entry.Changes = append(entry.Changes, was.Secrets.Redact(c.Secrets.Redact(change.String())))
			}
		}
	}
	if more := len(entry.Changes) - shownChanges; more > 0 {
		entry.Changes, entry.More = entry.Changes[:shownChanges], more
	}
	if err := os.MkdirAll(configFile(h.o.StateDir, ""), 0o700); err != nil {
		return err
	}
	if err := h.o.Disk.WriteFile(configFile(h.o.StateDir, fileOf(c.Version)), []byte(text), 0o600); err != nil {
		return err
	}
	entries = append(slices.DeleteFunc(entries, func(e wire.ConfigEntry) bool { return e.Version == c.Version }), entry)
	entries = entries[max(0, len(entries)-keptConfigs):]
	index, err := json.Marshal(entries)
	if err != nil {
		return err
	}
	if err := h.o.Disk.WriteFile(configFile(h.o.StateDir, "history.json"), index, 0o600); err != nil {
		return err
	}
	if lost != nil {
		return nil // the texts that it told of may be all that is left
	}
	return h.pruneConfigs(entries)
}

func fileOf(version int) string { return fmt.Sprintf("%d.conf", version) }

// configEntries reads the list of what is kept.
func configEntries(stateDir string) ([]wire.ConfigEntry, error) {
	index, err := os.ReadFile(configFile(stateDir, "history.json"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var entries []wire.ConfigEntry
	if err == nil {
		err = json.Unmarshal(index, &entries)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read the configuration history: %v", err)
	}
	return entries, nil
}

// pruneConfigs removes the texts that no entry tells of.
func (h *configHistory) pruneConfigs(entries []wire.ConfigEntry) error {
	files, err := os.ReadDir(configFile(h.o.StateDir, ""))
	for _, f := range files {
		version, isText := strings.CutSuffix(f.Name(), ".conf")
		n, nerr := strconv.Atoi(version)
		if isText && nerr == nil && !slices.ContainsFunc(entries, func(e wire.ConfigEntry) bool { return e.Version == n }) {
			err = errors.Join(err, os.Remove(configFile(h.o.StateDir, f.Name())))
		}
	}
	return err
}

// Config is the text of a configuration: that in force for version 0, else one
// that was.
func (h *configHistory) Config(ctx context.Context, version int) (wire.ConfigText, error) {
	var now wire.ConfigText
	if !h.query(ctx, func() { now = wire.ConfigText{Version: h.conf().Version, Text: []byte(h.core.Text())} }) {
		return now, errStopping
	}
	if version == 0 || version == now.Version {
		return now, nil
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	text, err := os.ReadFile(configFile(h.o.StateDir, fileOf(version)))
	if errors.Is(err, fs.ErrNotExist) {
		return wire.ConfigText{}, &wire.Refusal{Code: wire.UnknownVersion, Message: fmt.Sprintf("version %d is not in this node's history; see ccs_tool history", version)}
	}
	return wire.ConfigText{Version: version, Text: text}, err
}

// ConfigHistory lists the configurations that were in force here.
func (h *configHistory) ConfigHistory(context.Context) ([]wire.ConfigEntry, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	entries, err := configEntries(h.o.StateDir)
	if entries == nil {
		entries = []wire.ConfigEntry{} // null would be no answer
	}
	return entries, err
}

// Outline returns the part of the active cluster.conf that every user may see.
func (h *configHistory) Outline(ctx context.Context) (string, error) {
	active, err := h.Config(ctx, 0)
	if err != nil {
		return "", err
	}
	doc, err := conf.Parse("cluster.conf", []byte(active.Text))
	if err != nil {
		return "", err
	}
	return doc.Outline()
}
