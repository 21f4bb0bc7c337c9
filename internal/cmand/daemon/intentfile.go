package daemon

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"fangnetz/internal/core/local"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/wait"
)

func intentFile(o Options) string { return filepath.Join(o.StateDir, "intent.json") }

// readIntent returns the saved enable, disable, freeze, drain and lock settings (rgmanager.Intent). The
// result is empty if the file is missing, unreadable or from another cluster. A file that was restored from a
// backup gets the current boot ID (Self.BootID), as if it had been written during this boot.
func readIntent(o Options, c *conf.Config) (saved local.SavedIntent) {
	text, err := os.ReadFile(intentFile(o))
	if errors.Is(err, fs.ErrNotExist) || c == nil {
		return local.SavedIntent{}
	}
	if err == nil {
		saved, err = local.ParseIntent(text)
	}
	switch {
	case err != nil:
	case saved.Cluster != c.Name:
		err = fmt.Errorf("the file belongs to cluster %q", saved.Cluster)
	case saved.Restored:
		saved.BootID, saved.NodeStates, saved.Rolling = o.Self.BootID, rgmanager.NodeStates{}, nil
		return saved
	default:
		return saved
	}
	o.Log.Error("ignoring the saved enable, disable, freeze, drain and lock settings; the other nodes' copies apply", "file", intentFile(o), "err", err)
	return local.SavedIntent{}
}

// writeIntent replaces the file atomically. It has no timeout, because a write that finishes
// late must not replace a newer one.
func (s *stateFiles) writeIntent(ctx context.Context, saved local.SavedIntent) error {
	text, err := json.MarshalIndent(saved, "", "  ")
	if err != nil {
		return err
	}
	_, err = wait.Call(ctx, func(context.Context) (struct{}, error) {
		return struct{}{}, s.o.Disk.WriteFile(intentFile(*s.o), append(text, '\n'), 0o644)
	})
	return err
}
