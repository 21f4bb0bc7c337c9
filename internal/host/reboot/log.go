package reboot

import (
	"errors"
	"io"
	"io/fs"
	"os"
)

// logTail is the most that ReadLog returns, in bytes.
const logTail = 64 << 10

// ReadLog returns the end of the hooks' output. It is empty if no hook has run.
func (h Host) ReadLog() (string, error) {
	f, err := os.Open(h.LogFile)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return "", err
	}
	text, err := io.ReadAll(io.NewSectionReader(f, max(0, info.Size()-logTail), logTail))
	return string(text), err
}
