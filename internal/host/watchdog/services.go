package watchdog

import (
	"errors"
	"io/fs"
	"net/url"
	"os"
	"strings"
)

// Services are the names of the services that may run here, of a folder as
// Config.Services names it; none without a folder. The error says that there may be
// more.
func Services(folder string) ([]string, error) {
	if folder == "" {
		return nil, nil
	}
	files, err := os.ReadDir(folder)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil // none was ever started
	}
	var names []string
	for _, f := range files {
		if name, ok := strings.CutSuffix(f.Name(), ".json"); ok {
			if plain, err := url.PathUnescape(name); err == nil {
				name = plain
			}
			names = append(names, name)
		}
	}
	return names, err
}
