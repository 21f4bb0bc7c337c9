package alert

import (
	"errors"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"time"
)

// Results records in cmand's state directory which scripts have failed at their last run. Each has its own file, because
// the daemon and `cmannotifyd --test` both write. A script's name is relative to Dir.
type Results struct{ StateDir string }

// Failure is the last run of a script.
type Failure struct {
	At    time.Time
	Error string // such as "exit status 1"; never the script's output
}

func (r Results) path(script string) string {
	return filepath.Join(r.StateDir, "failed-scripts", url.PathEscape(script))
}

// Record takes the result of a run.
func (r Results) Record(script string, result error) error {
	path := r.path(script)
	if result == nil {
		if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return os.WriteFile(path, []byte(result.Error()), 0o600)
}

// Failure returns the last run of a script, if that has failed.
func (r Results) Failure(script string) (_ Failure, failed bool) {
	info, err := os.Stat(r.path(script))
	if err != nil {
		return Failure{}, false
	}
	text, _ := os.ReadFile(r.path(script)) // the file alone shows the failure
	return Failure{info.ModTime(), string(text)}, true
}
