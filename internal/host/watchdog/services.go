package watchdog

import (
	"errors"
	"io/fs"
	"net/url"
	"os"
	"strings"
)

// Services returns the names of the services that may be running on this node. The given directory has one
// file NAME.json for each of them (see Config.Services). It returns none if the path is empty or does not
// exist. An error means that the list may be incomplete.
func Services(dir string) ([]string, error) {
	if dir == "" {
		return nil, nil
	}
	files, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil // no service has ever been started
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
