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
	// activeConfigName is the base name of the file that holds the latest cluster.conf. It cannot clash with the
	// file of a group (a resource tree such as service:web), because every group name contains a colon.
	activeConfigName = "cluster"
)

// keepText stores the cluster.conf text that a group runs with, until the node reboots. Groups with the
// same text share one file through hard links.
func (j *Journal) keepText(group, text string) error {
	if j.dir == "" {
		return nil
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	latest := filepath.Join(j.dir, activeConfigName+textSuffix)
	if err := os.MkdirAll(j.dir, 0o700); err != nil {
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

// tidy removes the leftovers of a daemon that died while it was writing the journal: temporary files, and
// the stored cluster.conf of groups for which the journal lists no started resource.
func (j *Journal) tidy(files []os.DirEntry) error {
	for _, f := range files {
		if strings.HasPrefix(f.Name(), ".") {
			if err := os.Remove(filepath.Join(j.dir, f.Name())); err != nil {
				return err
			}
			continue
		}
		name, ok := strings.CutSuffix(f.Name(), textSuffix)
		group, err := url.PathUnescape(name)
		if !ok || err != nil || name == activeConfigName || j.groups[group] != nil {
			continue
		}
		if err := j.dropText(group); err != nil {
			return err
		}
	}
	return nil
}

func (j *Journal) textOf(group string) string {
	return filepath.Join(j.dir, fileName(group)+textSuffix)
}

// text returns the cluster.conf text that keepText stored for a group, or "" if there is none.
func (j *Journal) text(group string) string {
	if j.dir == "" {
		return ""
	}
	text, _ := os.ReadFile(j.textOf(group)) // on error, the caller uses the active configuration
	return string(text)
}

// dropText removes the cluster.conf text that keepText stored for a group.
func (j *Journal) dropText(group string) error {
	if j.dir == "" {
		return nil
	}
	if err := os.Remove(j.textOf(group)); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}
