package resource

import (
	"errors"
	"net/url"
	"os"
	"path/filepath"
	"strings"
)

const (
	textSuffix = ".conf"
	inForce    = "cluster" // no group's name: those have a colon
)

// keepText remembers the text of cluster.conf that a group is run as, until the node
// boots. All groups of one text share its file.
func (j *Journal) keepText(group, text string) error {
	if j.folder == "" {
		return nil
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	latest := filepath.Join(j.folder, inForce+textSuffix)
	if err := os.MkdirAll(j.folder, 0o700); err != nil {
		return err
	}
	if _, err := os.Stat(latest); err != nil || j.latest != text {
		if err := j.disk.Replace(latest, []byte(text), 0o600); err != nil {
			return err
		}
		j.latest = text
	}
	own := j.textOf(group)
	if now, err := os.Stat(own); err == nil {
		if next, err := os.Stat(latest); err == nil && os.SameFile(now, next) {
			return nil
		}
	}
	if err := os.Remove(own + "~"); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	if err := os.Link(latest, own+"~"); err != nil {
		return err
	}
	return os.Rename(own+"~", own)
}

// tidy removes what a daemon has left that died as it wrote here: half a file, or the
// text of a group of which nothing runs.
func (j *Journal) tidy(files []os.DirEntry) error {
	for _, f := range files {
		if strings.HasPrefix(f.Name(), ".") {
			if err := os.Remove(filepath.Join(j.folder, f.Name())); err != nil {
				return err
			}
			continue
		}
		name, ok := strings.CutSuffix(f.Name(), textSuffix)
		group, err := url.PathUnescape(name)
		if !ok || err != nil || name == inForce || j.groups[group] != nil {
			continue
		}
		if err := j.dropText(group); err != nil {
			return err
		}
	}
	return nil
}

func (j *Journal) textOf(group string) string {
	return filepath.Join(j.folder, fileName(group)+textSuffix)
}

// text is what keepText has remembered; empty: nothing.
func (j *Journal) text(group string) string {
	if j.folder == "" {
		return ""
	}
	text, _ := os.ReadFile(j.textOf(group)) // then the one in force counts
	return string(text)
}

// dropText forgets it.
func (j *Journal) dropText(group string) error {
	if j.folder == "" {
		return nil
	}
	if err := os.Remove(j.textOf(group)); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}
