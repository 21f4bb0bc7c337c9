package alert

import (
	"encoding/json"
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
	Format int       `json:"format"`
	At     time.Time `json:"-"`     // that of the file
	Error  string    `json:"error"` // such as "exit status 1"; never the script's output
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
	text, _ := json.Marshal(Failure{Format: 1, Error: result.Error()}) // plain values cannot fail
	return os.WriteFile(path, text, 0o600)
}

// Failure returns the last run of a script, if that has failed.
func (r Results) Failure(script string) (_ Failure, failed bool) {
	info, err := os.Stat(r.path(script))
	if err != nil {
		return Failure{}, false
	}
	// The file alone shows the failure, even if it is incomplete.
	f := Failure{At: info.ModTime(), Error: "unknown error"}
	text, _ := os.ReadFile(r.path(script))
	_ = json.Unmarshal(text, &f)
	return f, true
}
