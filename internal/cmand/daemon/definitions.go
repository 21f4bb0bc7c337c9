package daemon

import (
	"os"
	"path/filepath"
	"strings"

	"fangnetz/internal/model/conf"
)

// definitions reads the VM definitions that releases 0.1 and 0.2 stored, one file per VM. The VM's first
// record is created from that file, and the file is then deleted.
type definitions struct {
	dir  string
	warn func(text string, args ...any)
}

func definitionFile(svc *conf.Service) string { return filepath.Base(svc.Name) + ".xml" }

// of returns the stored definition of a VM and its modification time in Unix milliseconds. The text is empty
// if there is none.
func (d *definitions) of(svc *conf.Service) (text string, modified int64) {
	data, err := os.ReadFile(filepath.Join(d.dir, definitionFile(svc)))
	if err != nil && !os.IsNotExist(err) {
		d.warn("cannot read a stored VM definition", "service", svc.FullName(), "err", err)
	}
	if info, err := os.Stat(filepath.Join(d.dir, definitionFile(svc))); err == nil {
		modified = info.ModTime().UnixMilli()
	}
	return string(data), modified
}

// services returns the services that have a file.
func (d *definitions) services() (names []string) {
	files, _ := os.ReadDir(d.dir) // the directory need not exist
	for _, f := range files {
		if name, ok := strings.CutSuffix(f.Name(), ".xml"); ok {
			names = append(names, "vm:"+name)
		}
	}
	return names
}

// remove deletes the file of a service whose record has been stored.
func (d *definitions) remove(service string) {
	file := definitionFile(&conf.Service{Name: strings.TrimPrefix(service, "vm:")})
	if err := os.Remove(filepath.Join(d.dir, file)); err != nil && !os.IsNotExist(err) {
		d.warn("cannot remove a definition that the VM record replaces", "service", service, "err", err)
	}
}
