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
	"maps"
	"net/url"
	"slices"
	"time"

	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/vmrecord"
)

// A backup is a gzip-compressed tar archive. Its entries may come in any order.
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
