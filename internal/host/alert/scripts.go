// Package alert finds the notification scripts of a node. cmannotifyd runs them, and the doctor checks that it can.
package alert

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Dir has the scripts that receive every kind of event, and a subdirectory for each kind.
const Dir = "/etc/cluster/alert.d"

// leftovers lists the suffixes of files that editors and package managers leave next to scripts
// (docs/dev/rhcs/fencing-quorum.md, "Start script variables, notifications, small tools").
var leftovers = []string{"~", ",", ".cfsaved", ".rpmsave", ".rpmorig", ".rpmnew", ".swp", ",v", ".dpkg-old", ".dpkg-dist", ".dpkg-new"}

// Scripts returns the executable files in dir, sorted bytewise by name. It skips names with a suffix in
// `leftovers`. A missing directory has no scripts.
func Scripts(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var all []string
	for _, e := range entries { // ReadDir sorts by name
		path := filepath.Join(dir, e.Name())
		info, statErr := os.Stat(path) // Stat follows symlinks, so a link to a script counts
		if statErr != nil || !info.Mode().IsRegular() || info.Mode()&0o111 == 0 ||
			slices.ContainsFunc(leftovers, func(end string) bool { return strings.HasSuffix(e.Name(), end) }) {
			continue
		}
		all = append(all, path)
	}
	return all, err
}

// TakesMessages reports whether a script asks for messages in place of events, by a line near its beginning.
func TakesMessages(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	head, _ := io.ReadAll(io.LimitReader(f, 4096)) // a script that cannot be read fails when it runs
	return bytes.Contains(head, []byte("\n# cmannotifyd: messages\n"))
}
