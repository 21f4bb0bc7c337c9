package support

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"io"
	"maps"
	"path"
	"slices"
	"time"
)

// Format is the version of the archive's layout, stored in its file FORMAT.
const Format = "1"

// Write writes files as a gzip-compressed tar archive. All entries are inside the directory dir,
// whatever their names.
func Write(w io.Writer, dir string, now time.Time, files Files) error {
	compressed := gzip.NewWriter(w)
	archive := tar.NewWriter(compressed)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		header := tar.Header{Name: dir + path.Join("/", name), Mode: 0o600, Size: int64(len(files[name])), ModTime: now.Truncate(time.Second)}
		if err := archive.WriteHeader(&header); err != nil {
			return err
		}
		if _, err := io.WriteString(archive, files[name]); err != nil {
			return err
		}
	}
	return errors.Join(archive.Close(), compressed.Close())
}
