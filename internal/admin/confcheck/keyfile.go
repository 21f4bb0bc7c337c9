package confcheck

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"fangnetz/internal/model/conf"
)

// missingKey reports a keyfile with which cmand would not start on this host. `now` is the active configuration, or
// nil. An old mistake does not block an unrelated update, and a workstation needs no key.
func (h *Host) missingKey(ctx context.Context, doc *conf.Document, c, now *conf.Config) conf.Faults {
	if unused := c.KeyFile == "" || len(c.Nodes) < 2; unused || h.Root == "" {
		return nil
	}
	file := filepath.Join(h.Root, c.KeyFile)
	info, err := os.Stat(file)
	if err != nil {
		info, err = os.Stat(file + conf.PendingKeySuffix)
	}
	var problem string
	switch {
	case errors.Is(err, fs.ErrPermission):
		return nil // only root can tell
	case err != nil:
		problem = "does not exist on this host"
	case info.IsDir():
		problem = "is a directory"
	case info.Size() == 0:
		problem = "is empty"
	default:
		return nil
	}
	severity, element := conf.Unpushable, "totem"
	if unchanged := now != nil && now.KeyFile == c.KeyFile; unchanged || now == nil && !h.isNode(ctx, c) {
		severity = conf.Warning
	}
	if doc.FaultAt(severity, "cman", "keyfile", c.KeyFile, "").Line > 0 {
		element = "cman"
	}
	return conf.Faults{doc.FaultAt(severity, element, "keyfile", c.KeyFile,
		fmt.Sprintf("keyfile %q %s, so cmand cannot start here; copy the file from another node", c.KeyFile, problem))}
}

// isNode reports whether this host has the name or the address of a node.
func (h *Host) isNode(ctx context.Context, c *conf.Config) bool {
	ctx, cancel := context.WithTimeout(ctx, resolveTime)
	defer cancel()
	name, _ := h.Name()
	local := h.local()
	return c.LocalNode(name, nil) != nil || slices.ContainsFunc(c.Nodes, func(n conf.Node) bool {
		found, _ := h.Resolve(ctx, n.Name) // Host.names reports the error
		return slices.ContainsFunc(found, func(address string) bool { return local[address] })
	})
}
