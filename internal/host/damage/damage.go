// Package damage keeps a node's reports of events that may have harmed the data of a VM. No later observation can show
// that the data is intact, so a report lasts until an administrator dismisses it.
package damage

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/atomicfile"
)

const format = 1

type storedReport struct {
	Format int    `json:"format"`
	Text   string `json:"text"`
}

// Reports has one file for each report, so that a command can dismiss one while the daemon adds another.
type Reports struct {
	StateDir string

	mu      sync.Mutex
	unsaved []cluster.Damage
}

func (r *Reports) dir() string { return filepath.Join(r.StateDir, "damage") }

// Add takes a report, which the next List stores. It does not block. Equal reports are one.
func (r *Reports) Add(d cluster.Damage) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !slices.Contains(r.unsaved, d) {
		r.unsaved = append(r.unsaved, d)
	}
}

// List returns all reports, including those that the disk has not taken.
func (r *Reports) List() (all []cluster.Damage) {
	r.mu.Lock()
	unsaved := r.unsaved
	r.unsaved = nil
	r.mu.Unlock()
	for _, d := range unsaved {
		if r.save(d) != nil {
			r.Add(d)
			all = append(all, d)
		}
	}
	services, _ := os.ReadDir(r.dir()) // it exists only after the first report
	for _, e := range services {
		if service, err := url.PathUnescape(e.Name()); err == nil {
			stored, _ := r.read(service)
			all = append(all, stored...)
		}
	}
	return all
}

func (r *Reports) save(d cluster.Damage) error {
	dir := filepath.Join(r.dir(), url.PathEscape(d.Service))
	text, err := json.Marshal(storedReport{format, d.Text})
	if err = errors.Join(err, os.MkdirAll(dir, 0o700)); err != nil {
		return err
	}
	return atomicfile.Replace(filepath.Join(dir, fmt.Sprintf("%.8x", sha256.Sum256(text))), text, 0o600)
}

func (r *Reports) read(service string) (reports []cluster.Damage, files []string) {
	dir := filepath.Join(r.dir(), url.PathEscape(service))
	entries, _ := os.ReadDir(dir) // most VMs have none
	for _, e := range entries {
		file := filepath.Join(dir, e.Name())
		text, err := os.ReadFile(file)
		if unfinished := strings.HasPrefix(e.Name(), "."); unfinished || errors.Is(err, fs.ErrNotExist) {
			continue
		}
		var stored storedReport
		if json.Unmarshal(text, &stored) != nil || stored.Format != format {
			stored.Text = fmt.Sprintf("%s:1: not a report in format %d", file, format)
		}
		reports, files = append(reports, cluster.Damage{Service: service, Text: stored.Text}), append(files, file)
	}
	return reports, files
}

// Dismiss deletes the stored reports about a VM, and returns them.
func (r *Reports) Dismiss(service string) (dismissed []cluster.Damage, err error) {
	if _, err := os.ReadDir(r.dir()); errors.Is(err, fs.ErrPermission) {
		return nil, err
	}
	dismissed, files := r.read(service)
	for _, file := range files {
		err = errors.Join(err, os.Remove(file))
	}
	return dismissed, err
}
