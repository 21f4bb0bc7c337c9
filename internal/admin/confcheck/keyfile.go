package confcheck

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"fangnetz/internal/model/conf"
)

// missingKey reports a keyfile with which cmand would not start on this host. `now` is the active configuration, or
// nil. An old mistake does not block an unrelated update.
func missingKey(doc *conf.Document, c, now *conf.Config) conf.Faults {
	if unused := c.KeyFile == "" || len(c.Nodes) < 2; unused {
		return nil
	}
	info, err := os.Stat(c.KeyFile)
	if err != nil {
		info, err = os.Stat(c.KeyFile + conf.PendingKeySuffix)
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
	if now != nil && now.KeyFile == c.KeyFile {
		severity = conf.Warning
	}
	if doc.FaultAt(severity, "cman", "keyfile", c.KeyFile, "").Line > 0 {
		element = "cman"
	}
	return conf.Faults{doc.FaultAt(severity, element, "keyfile", c.KeyFile,
		fmt.Sprintf("keyfile %q %s, so cmand cannot start here; copy the file from another node", c.KeyFile, problem))}
}
