package backup

import (
	"archive/tar"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/url"
	"slices"
	"strings"

	"fangnetz/internal/core/local"
	"fangnetz/internal/model/vmrecord"
)

// maxEntries limits the files and directories of an archive.
const maxEntries = 100_000

// pass says how much unpack does with an entry.
type pass int

const (
	measure pass = iota // checks names and sizes
	verify              // also parses the contents, and keeps no VM record
	load
)

// ReadBackup reads and verifies an archive. If r can seek, earlier passes refuse an oversized archive quickly, and an
// invalid one with little memory. Entry names are not trusted: a VM record is accepted only under the name that
// RecordFile gives for a VM in the archive's cluster.conf, and no entry name is returned as a path.
func ReadBackup(r io.Reader) (Backup, error) {
	if file, ok := r.(io.Seeker); ok {
		if start, err := file.Seek(0, io.SeekCurrent); err == nil {
			for _, p := range []pass{measure, verify} {
				if _, err := unpack(r, p); err != nil {
					return Backup{}, err
				}
				if _, err := file.Seek(start, io.SeekStart); err != nil {
					return Backup{}, err
				}
			}
		}
	}
	return unpack(r, load)
}

// contents holds the entries of an archive that have passed their own checks.
type contents struct {
	manifest *manifest
	files    map[string][]byte // all other entries
}

// unpack reads an archive to its end, so that gzip verifies the checksum. Only the pass load gives a complete result.
func unpack(r io.Reader, p pass) (Backup, error) {
	packed, err := gzip.NewReader(r)
	if err != nil {
		return Backup{}, fmt.Errorf("not a cluster backup: %w", err)
	}
	plain, c := &io.LimitedReader{R: packed, N: maxBackup}, contents{files: map[string][]byte{}}
	archive := tar.NewReader(plain)
	for entries := 0; err == nil; entries++ {
		if entries > maxEntries {
			return Backup{}, fmt.Errorf("the backup has more than %d entries", maxEntries)
		}
		var h *tar.Header
		var data []byte
		if h, err = archive.Next(); err != nil || h.Typeflag == tar.TypeDir {
			continue
		}
		name := strings.TrimPrefix(h.Name, "./")
		if err := c.admit(name, h); err != nil {
			return Backup{}, err
		}
		if p == measure {
			continue
		}
		data = make([]byte, h.Size)
		if _, err = io.ReadFull(archive, data); err != nil {
			break
		}
		if err := c.add(name, data, p == load); err != nil {
			return Backup{}, err
		}
	}
	if err == io.EOF {
		_, err = io.Copy(io.Discard, plain)
	}
	switch {
	case plain.N <= 0:
		return Backup{}, fmt.Errorf("the backup exceeds %d MiB", maxBackup>>20)
	case err != nil:
		return Backup{}, fmt.Errorf("damaged, or not a cluster backup: %w", err)
	case p == measure:
		return Backup{}, nil
	}
	return c.backup()
}

// serviceOf returns the service whose record has this name in an archive, or "".
func serviceOf(name string) string {
	service, _ := url.PathUnescape(strings.TrimSuffix(strings.TrimPrefix(name, "records/"), "/"+vmrecord.Current))
	if RecordFile(service) != name {
		return ""
	}
	return service
}

// admit checks an entry before its content is read.
func (c *contents) admit(name string, h *tar.Header) error {
	_, repeated := c.files[name]
	known := name == manifestFile && c.manifest == nil || name == configFile || name == IntentFile || serviceOf(name) != ""
	switch {
	case !known || repeated || len(name) > 1024:
		return fmt.Errorf("unexpected entry %.200q", name)
	case h.Typeflag != tar.TypeReg || isSparse(h):
		return fmt.Errorf("entry %q is not a regular file", name)
	case h.Size > maxEntry:
		return fmt.Errorf("entry %q exceeds %d MiB", name, maxEntry>>20)
	}
	return nil
}

// add checks the content of an entry with the parser that cmand uses for it.
func (c *contents) add(name string, data []byte, keep bool) (err error) {
	switch name {
	case manifestFile:
		c.manifest = &manifest{}
		if err = json.Unmarshal(data, c.manifest); err == nil && c.manifest.Format != backupFormat {
			return fmt.Errorf("backup format %d is not supported; this release reads format %d", c.manifest.Format, backupFormat)
		}
	case configFile:
		c.files[name] = data
		_, err = Load(data)
	case IntentFile:
		c.files[name] = data
		_, err = local.ParseIntent(data)
	default:
		if c.files[name] = nil; keep {
			c.files[name] = data
		}
		_, err = vmrecord.Read(recordBytes{data: data}, serviceOf(name), vmrecord.Current)
	}
	if err != nil {
		return fmt.Errorf("%s is invalid: %w", name, err)
	}
	return nil
}

// backup checks that the entries belong together.
func (c *contents) backup() (Backup, error) {
	if c.manifest == nil {
		return Backup{}, fmt.Errorf("not a cluster backup: it has no %s", manifestFile)
	}
	b := Backup{Created: c.manifest.Created, Config: c.files[configFile], Intent: c.files[IntentFile], Records: map[string][]byte{}}
	if len(c.files) < len(c.manifest.Files) {
		return Backup{}, fmt.Errorf("the backup is incomplete: it has %d of %d files", len(c.files), len(c.manifest.Files))
	}
	config, err := Load(b.Config)
	if err != nil {
		return Backup{}, fmt.Errorf("%s is missing or invalid: %w", configFile, err)
	}
	services := config.ServicesByName()
	for _, name := range slices.Sorted(maps.Keys(c.files)) {
		_, listed := slices.BinarySearch(c.manifest.Files, name)
		service := serviceOf(name)
		if svc := services[service]; !listed || service != "" && (svc == nil || svc.VM == nil) {
			return Backup{}, fmt.Errorf("unexpected entry %q", name)
		}
		if service != "" {
			b.Records[service] = c.files[name]
		}
	}
	if _, err := b.RestoredIntent(config.Name); err != nil {
		return Backup{}, err
	}
	return b, nil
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
