package qdiskd

import (
	"errors"
	"log/slog"
	"os"
	"syscall"
)

// writeStatusFile overwrites status_file with each text that it receives, until the channel is closed.
func writeStatusFile(path string, texts <-chan string, log *slog.Logger) {
	failed := false
	for text := range texts {
		err := overwrite(path, text)
		if err != nil && !failed {
			log.Warn("cannot write status_file", "err", err)
		}
		failed = err != nil
	}
}

// overwrite replaces the file's contents without ever leaving it empty. It does not follow a symbolic
// link, because the file is often in /tmp.
func overwrite(path, text string) error {
	if path == "-" {
		_, err := os.Stdout.WriteString(text)
		return err
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|syscall.O_NOFOLLOW, 0o644)
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	return errors.Join(err, f.Truncate(int64(len(text))), f.Close())
}
