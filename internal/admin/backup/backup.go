// Package backup implements the file formats and edits for the setup commands of ccs: the cluster backup, and
// the removal of a node or a VM from cluster.conf. It contacts no node.
package backup

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/vmrecord"
)

// A backup is a gzip-compressed tar archive. The manifest is its first entry.
const (
	backupFormat = 1
	manifestFile = "backup.json"
	configFile   = "cluster.conf"
	// IntentFile and RecordFile have the same names in the archive and in cmand's state directory.
	IntentFile = "intent.json"

	maxEntry  = 16 << 20 // bytes per archive entry; exceeds the size limits of cluster.conf and of a VM record
	maxBackup = 1 << 30  // bytes, uncompressed
)

// RecordFile is the path of a VM's current record (its definition, UEFI variables and TPM state), relative to
// the state directory.
func RecordFile(service string) string {
	return "records/" + url.PathEscape(service) + "/" + vmrecord.Current
}

// Backup holds the data needed to rebuild a cluster on blank nodes. It contains secrets.
type Backup struct {
	Created time.Time
	Config  []byte
	Intent  []byte            // content of IntentFile, the stored administrative state; nil if the node has no such file
	Records map[string][]byte // record files, by service name
}

type manifest struct {
	Format  int       `json:"format"`
	Created time.Time `json:"created"`
	Files   []string  `json:"files"` // sorted names of all archive entries except the manifest
}

// Encode returns the archive. It refuses content that ReadBackup would reject.
func (b Backup) Encode() ([]byte, error) {
	files := map[string][]byte{configFile: b.Config}
	if b.Intent != nil {
		files[IntentFile] = b.Intent
	}
	for service, record := range b.Records {
		files[RecordFile(service)] = record
	}
	names := slices.Sorted(maps.Keys(files))
	var err error
	if files[manifestFile], err = json.Marshal(manifest{backupFormat, b.Created, names}); err != nil {
		return nil, err
	}
	var archive bytes.Buffer
	packed := gzip.NewWriter(&archive)
	w := tar.NewWriter(packed)
	for _, name := range append([]string{manifestFile}, names...) {
		if err := w.WriteHeader(&tar.Header{Name: name, Mode: 0o600, Size: int64(len(files[name])), ModTime: b.Created}); err != nil {
			return nil, err
		}
		if _, err := w.Write(files[name]); err != nil {
			return nil, err
		}
	}
	if err := errors.Join(w.Close(), packed.Close()); err != nil {
		return nil, err
	}
	if _, err := ReadBackup(bytes.NewReader(archive.Bytes())); err != nil {
		return nil, err
	}
	return archive.Bytes(), nil
}

// ReadBackup reads and verifies an archive. Entry names are not trusted: a VM record is accepted only under
// the name that RecordFile gives for a VM in the archive's cluster.conf, and no entry name is returned as a
// path.
func ReadBackup(r io.Reader) (Backup, error) {
	m, files, err := unpack(r)
	if err != nil {
		return Backup{}, err
	}
	b := Backup{Created: m.Created, Config: files[configFile], Intent: files[IntentFile], Records: map[string][]byte{}}
	config, err := Load(b.Config)
	if err != nil {
		return Backup{}, fmt.Errorf("%s is missing or invalid: %w", configFile, err)
	}
	delete(files, configFile)
	delete(files, IntentFile)
	if _, err := b.RestoredIntent(config.Name); err != nil {
		return Backup{}, err
	}
	for _, svc := range config.Services {
		name := RecordFile(svc.FullName())
		data, found := files[name]
		if !found || svc.VM == nil {
			continue
		}
		if _, err := vmrecord.Read(recordBytes{data: data}, svc.FullName(), vmrecord.Current); err != nil {
			return Backup{}, err
		}
		b.Records[svc.FullName()] = data
		delete(files, name)
	}
	if len(files) > 0 {
		return Backup{}, fmt.Errorf("unexpected entry %q", slices.Min(slices.Collect(maps.Keys(files))))
	}
	return b, nil
}

// unpack returns the manifest and the other entries of an archive. It reads the archive to its end, so that
// gzip verifies the checksum.
func unpack(r io.Reader) (m manifest, files map[string][]byte, err error) {
	packed, err := gzip.NewReader(r)
	if err != nil {
		return m, nil, fmt.Errorf("not a cluster backup: %w", err)
	}
	plain := &io.LimitedReader{R: packed, N: maxBackup}
	archive := tar.NewReader(plain)
	name, data, err := nextEntry(archive)
	switch {
	case err != nil && err != io.EOF:
		return m, nil, fmt.Errorf("damaged, or not a cluster backup: %w", err)
	case name != manifestFile || json.Unmarshal(data, &m) != nil:
		return m, nil, fmt.Errorf("not a cluster backup: it does not begin with a valid %s", manifestFile)
	case m.Format != backupFormat:
		return m, nil, fmt.Errorf("backup format %d is not supported; this release reads format %d", m.Format, backupFormat)
	}
	files = map[string][]byte{}
	for {
		if name, data, err = nextEntry(archive); err != nil {
			break
		}
		if _, listed := slices.BinarySearch(m.Files, name); !listed || files[name] != nil {
			return m, nil, fmt.Errorf("unexpected entry %q", name)
		}
		files[name] = data
	}
	if err == io.EOF {
		_, err = io.Copy(io.Discard, plain)
	}
	switch {
	case plain.N <= 0:
		return m, nil, fmt.Errorf("the backup exceeds %d MiB", maxBackup>>20)
	case err != nil:
		return m, nil, fmt.Errorf("the backup is damaged: %w", err)
	case len(files) != len(m.Files):
		return m, nil, fmt.Errorf("the backup is incomplete: it has %d of %d files", len(files), len(m.Files))
	}
	return m, files, nil
}

func nextEntry(archive *tar.Reader) (name string, data []byte, err error) {
	h, err := archive.Next()
	switch {
	case err != nil:
		return "", nil, err
	case h.Typeflag != tar.TypeReg || isSparse(h):
		return "", nil, fmt.Errorf("entry %q is not a regular file", h.Name)
	case h.Size > maxEntry:
		return "", nil, fmt.Errorf("entry %q exceeds %d MiB", h.Name, maxEntry>>20)
	}
	data, err = io.ReadAll(archive)
	return h.Name, data, err
}

// isSparse reports whether an entry is a sparse file, whose holes would not count against maxBackup.
func isSparse(h *tar.Header) bool {
	for key := range h.PAXRecords {
		if strings.HasPrefix(key, "GNU.sparse.") {
			return true
		}
	}
	return false
}

// recordBytes is a read-only vmrecord.Files that holds a single record file in memory.
type recordBytes struct {
	vmrecord.Files
	data []byte
}

func (r recordBytes) Read(string, string) ([]byte, error) { return r.data, nil }
func (recordBytes) Path(service, _ string) string         { return RecordFile(service) }

// RestoredIntent returns the content of IntentFile for the nodes of a rebuilt cluster, or nil if the backup
// has none. cmand applies the file at its first start, whether or not remember_state is set. Maintenance mode
// is not restored.
func (b Backup) RestoredIntent(clusterName string) ([]byte, error) {
	if b.Intent == nil {
		return nil, nil
	}
	var fields map[string]json.RawMessage
	var owner string
	if json.Unmarshal(b.Intent, &fields) != nil || json.Unmarshal(fields["Cluster"], &owner) != nil {
		return nil, fmt.Errorf("%s is invalid", IntentFile)
	}
	if owner != clusterName {
		return nil, fmt.Errorf("%s belongs to cluster %q, not to %q", IntentFile, owner, clusterName)
	}
	delete(fields, "Maintenance")
	fields["Restored"] = json.RawMessage("true")
	return json.Marshal(fields)
}

// Load parses a cluster.conf. It returns an error if cmand could not start from it.
func Load(text []byte) (*conf.Config, error) {
	doc, err := conf.Parse(configFile, text)
	if err != nil {
		return nil, err
	}
	c, faults := doc.Config()
	if errs := faults.Errors(); len(errs) > 0 {
		return nil, errs
	}
	return c, c.Runnable()
}
