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
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// configHistory keeps the configurations that were active on this node. Each text is in config/VERSION.conf
// in the state directory, and config/history.json lists them, the latest last. The files contain passwords,
// so their mode is 0600.
type configHistory struct {
	*link
	o       *Options
	latest  activation // owned by the event loop
	changes series     // keeps the background writes in order; owned by the event loop
	mu      sync.Mutex // guards the files
}

// activation describes the latest update that this node has taken part in.
type activation struct {
	at           time.Time
	from         cluster.NodeID
	old, version int
}

// keptConfigs is the number of configurations in the history.
const keptConfigs = 50

// shownChanges is the maximum number of changes that a history entry lists.
const shownChanges = 5

func configFile(stateDir, name string) string { return filepath.Join(stateDir, "config", name) }

// LastConfig returns the text of the configuration that was last active on this node, or nil if the history
// does not have it.
func LastConfig(stateDir string) []byte {
	entries, err := configEntries(stateDir)
	if err != nil || len(entries) == 0 {
		return nil
	}
	last := entries[len(entries)-1].Version
	// The log is discarded here, because the function New already logs a damaged claim.json.
	if r, _ := readClaim(Options{StateDir: stateDir, Log: slog.New(slog.DiscardHandler)}); last < r.Version {
		return nil // a later version became active but was not saved here; cluster.conf has it
	}
	text, _ := os.ReadFile(configFile(stateDir, fileOf(last))) // nil if the file is missing
	return text
}

// keepConfig adds the newly activated configuration to the history, in the background. It is called on
// the event loop.
func (h *configHistory) keepConfig(files *sync.WaitGroup) {
	text, entry := h.core.Text(), wire.ConfigEntry{Since: time.Now().Unix()}
	if m := h.core.Manager(); m != nil && m.Update != nil && m.Update.Text == text {
		h.latest = activation{time.Now(), m.Update.From, m.Update.Old, m.Update.Version}
		if n := h.conf().NodeByID(m.Update.From); n != nil {
			entry.Node = n.Name
		}
	}
	h.changes.run(files, func() {
		if err := h.addConfig(text, entry); err != nil {
			h.log.Warn("cannot save the configuration for ccs_tool rollback", "err", err)
		}
	})
}

// keepEdit saves an administrator's unactivated edit of cluster.conf before the file is overwritten with
// the given text. The next edit by ccs on this node reports it.
func (s *stateFiles) keepEdit(text []byte) {
	edit, lost := conf.LostEdit(s.o.Config, s.active, text)
	s.active = text
	if len(lost) == 0 {
		return
	}
	var description string
	for _, change := range lost {
		description += "  " + change.String() + "\n"
	}
	file := conf.ReplacedEditFile(s.o.Config)
	if err := errors.Join(s.o.Disk.Replace(file, edit, 0o640), s.o.Disk.Replace(conf.LostEditFile(s.o.Config), []byte(description), 0o640)); err != nil {
		s.o.Log.Warn("cannot save an unactivated edit of cluster.conf; the update overwrites it", "err", err)
		return
	}
	s.o.Log.Warn("an update from another node replaces an unactivated edit of cluster.conf; the edit was saved", "file", file)
}

// dropMarker follows the replacement of cluster.conf, which ccs has then no longer written.
func (s *stateFiles) dropMarker() {
	os.Remove(conf.PendingEditFile(s.o.Config)) // a marker that stays describes another text
}

// addConfig fills in the remaining fields of entry, and adds the entry and the configuration text to the
// history. It does nothing if that text is already the latest one, as after a restart.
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
			// Secrets are redacted, because every user may read the list of changes.
			for _, change := range conf.Diff(old, doc) {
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
		// history.json was unreadable. Do not prune the files that it listed, because they may be the only
		// copies.
		return nil
	}
	return h.pruneConfigs(entries)
}

func fileOf(version int) string { return fmt.Sprintf("%d.conf", version) }

// configEntries reads the list of saved configurations.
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

// pruneConfigs removes the VERSION.conf files whose version is not in entries.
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

// Config returns the text of a configuration from the history, or of the active one if version is 0.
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

// ConfigHistory lists the configurations that were active on this node.
func (h *configHistory) ConfigHistory(context.Context) ([]wire.ConfigEntry, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	entries, err := configEntries(h.o.StateDir)
	if entries == nil {
		entries = []wire.ConfigEntry{} // encode as [], not as null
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
