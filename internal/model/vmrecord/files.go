package vmrecord

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/atomicfile"
)

// Files is the storage backend of a Store: a set of named files for each service.
type Files interface {
	Services() ([]string, error)
	List(service string) ([]string, error)
	Read(service, name string) ([]byte, error)
	// Write replaces a file atomically and durably.
	Write(service, name string, data []byte) error
	Remove(service, name string) error
	// Path returns a file's location, for use in messages.
	Path(service, name string) string
}

// Directory implements Files with one subdirectory per service. Only the owning user can read the files.
type Directory struct {
	root string
	disk atomicfile.Disk
}

// InStateDir returns the record directory in cmand's state directory.
func InStateDir(stateDir string, d atomicfile.Disk) Directory {
	return Directory{filepath.Join(stateDir, "records"), d}
}

func (d Directory) Path(service, name string) string {
	return filepath.Join(d.root, url.PathEscape(service), name)
}

func (d Directory) Services() ([]string, error) { return d.List("") }

func (d Directory) List(service string) ([]string, error) {
	entries, err := os.ReadDir(d.Path(service, ""))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var names []string
	for _, e := range entries {
		if name, err := url.PathUnescape(e.Name()); err == nil && !strings.HasPrefix(name, ".") {
			names = append(names, name)
		}
	}
	return names, err
}

func (d Directory) Read(service, name string) ([]byte, error) {
	return os.ReadFile(d.Path(service, name))
}

func (d Directory) Write(service, name string, data []byte) error {
	for _, dir := range []string{d.root, d.Path(service, "")} {
		err := os.Mkdir(dir, 0o700)
		if err == nil {
			err = d.disk.SyncDir(filepath.Dir(dir))
		}
		if err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
	}
	return d.disk.Replace(d.Path(service, name), data, 0o600)
}

func (d Directory) Remove(service, name string) error { return os.Remove(d.Path(service, name)) }

// format is the version of the record file format, which is one line of JSON (header) followed by the
// payload.
const format = 1

type header struct {
	Format int
	cluster.RecordVersion
	fingerprint
	OutsideBasis bool `json:",omitempty"`
}

// Encoded is one version (generation) of a VM record, in serialized form.
type Encoded struct {
	Version     cluster.RecordVersion
	Payload     []byte
	fingerprint fingerprint
	// outsideBasis is set on a holder that has received its own generation back after a restore.
	outsideBasis bool
}

func writeRecord(files Files, service, name string, e Encoded) error {
	line, err := json.Marshal(header{format, e.Version, e.fingerprint, e.outsideBasis})
	if err != nil {
		return err
	}
	return files.Write(service, name, append(append(line, '\n'), e.Payload...))
}

func readRecord(files Files, service, name string) (Encoded, error) {
	data, err := files.Read(service, name)
	if err != nil {
		return Encoded{}, err
	}
	line, payload, _ := bytes.Cut(data, []byte("\n"))
	var h header
	switch {
	case json.Unmarshal(line, &h) != nil:
		return Encoded{}, fmt.Errorf("%s:1: not a VM record header", files.Path(service, name))
	case h.Format != format:
		return Encoded{}, fmt.Errorf("%s:1: record format %d is not supported; this release reads format %d", files.Path(service, name), h.Format, format)
	case h.Hash != Hash(payload):
		return Encoded{}, fmt.Errorf("%s: checksum mismatch", files.Path(service, name))
	}
	return Encoded{h.RecordVersion, payload, h.fingerprint, h.OutsideBasis}, nil
}

// Read returns a stored copy of a record by its ID (Copy.ID).
func Read(files Files, service, id string) (Copy, error) {
	if id != filepath.Base(id) {
		return Copy{}, fmt.Errorf("%q is not a record ID", id)
	}
	e, err := readRecord(files, service, id)
	if err != nil {
		return Copy{}, err
	}
	r, err := Decode(e.Payload)
	if err != nil {
		return Copy{}, fmt.Errorf("%s: %w", files.Path(service, id), err)
	}
	return Copy{id, e.Version, r}, nil
}
