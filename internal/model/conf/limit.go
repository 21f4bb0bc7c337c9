package conf

import (
	"fmt"
	"io"
)

// Limits of a cluster.conf; cluster.conf(5) states them.
const (
	MaxSize       = 16 << 20 // bytes
	maxElements   = 200_000  // they take far more memory than their text
	maxDepth      = 1024     // nested elements
	maxAttributes = 1024     // per element
)

// maxErrors is how many syntax errors are reported. A file with more is probably not a cluster.conf.
const maxErrors = 50

// ErrTooLarge is the error for input above MaxSize.
var ErrTooLarge = fmt.Errorf("the file is too large: the size limit is %d MiB", MaxSize>>20)

// Read reads a cluster.conf from r. It fails with ErrTooLarge instead of reading past MaxSize.
func Read(r io.Reader) ([]byte, error) {
	text, err := io.ReadAll(io.LimitReader(r, MaxSize+1))
	if len(text) > MaxSize {
		return nil, ErrTooLarge
	}
	return text, err
}

// OverLimit reports whether a text exceeds one of the limits.
func OverLimit(text []byte) bool { return len(text) > MaxSize || scan(string(text)).overLimit }

// exceed reports an exceeded limit and stops the scan.
func (s *scanner) exceed(off int, format string, args ...any) {
	s.flaw(off, format, args...)
	s.pos, s.open, s.lost, s.overLimit = len(s.src), nil, true, true
}

// truncated sorts the faults, keeps the first maxErrors, and replaces the rest with one "too many errors".
func (fs Faults) truncated() Faults {
	if fs.Sort(); len(fs) <= maxErrors {
		return fs
	}
	fs[maxErrors].Message = "too many errors; the rest are not shown"
	return fs[:maxErrors+1]
}
