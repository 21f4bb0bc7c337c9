package app

import (
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
)

// mend removes excess permissions from the files that cmand wrote, possibly in an earlier release: the
// history, stored configurations, VM definitions and corosync's files.
func mend(p paths, log *slog.Logger) {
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
	limit(filepath.Join(filepath.Dir(p.config), "authkey"), keyMode)
	limit(pendingKey(filepath.Join(filepath.Dir(p.config), "authkey")), keyMode)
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
