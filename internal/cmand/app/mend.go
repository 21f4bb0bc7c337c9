package app

import (
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"

	"fangnetz/internal/sys/atomicfile"
)

// mend removes excess permissions from cluster.conf and its copies, the default and the given key files, and
// the files that cmand wrote, possibly in an earlier release: the history, stored configurations, VM definitions
// and corosync's files.
func mend(p paths, log *slog.Logger, keys ...string) {
	limit := func(path string, most fs.FileMode) {
		fi, err := os.Lstat(path)
		if err != nil || fi.Mode()&fs.ModeSymlink != 0 || fi.Mode().Perm()&^most == 0 {
			return // the file is missing, is a link, or needs no fix
		}
		if err := os.Chmod(path, fi.Mode().Perm()&most); err != nil {
			log.Warn("cannot correct file permissions", "err", err)
			return
		}
		log.Info("corrected file permissions", "file", path, "was", fmt.Sprintf("%04o", fi.Mode().Perm()), "now", fmt.Sprintf("%04o", fi.Mode().Perm()&most))
	}
	for _, dir := range []string{p.runDir, p.stateDir} {
		limit(dir, 0o755)
	}
	for _, name := range []string{"claim.json", "unfenced"} {
		limit(filepath.Join(p.stateDir, name), 0o644)
	}
	limit(filepath.Join(p.stateDir, "history"), 0o640)
	limit(filepath.Join(p.runDir, "corosync.conf"), 0o644)
	limit(filepath.Join(p.runDir, "authkey"), 0o600)
	for _, key := range append(keys, filepath.Join(filepath.Dir(p.config), "authkey")) {
		limit(atomicfile.Follow(key), keyMode)
		limit(pendingKey(key), keyMode)
	}
	for _, config := range []string{p.config, atomicfile.Follow(p.config)} {
		copies, _ := filepath.Glob(config + `[._~\-]*`) // an invalid pattern matches nothing
		temporary, _ := filepath.Glob(filepath.Join(filepath.Dir(config), "."+filepath.Base(config)+".*"))
		for _, file := range slices.Concat([]string{config}, copies, temporary) {
			limit(file, 0o770)
		}
	}
	for _, name := range []string{"config", "definitions"} {
		dir := filepath.Join(p.stateDir, name)
		limit(dir, 0o700)
		files, err := os.ReadDir(dir)
		if err != nil {
			continue // the directory does not exist yet
		}
		for _, f := range files {
			limit(filepath.Join(dir, f.Name()), 0o600)
		}
	}
}
