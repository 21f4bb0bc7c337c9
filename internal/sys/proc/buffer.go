package proc

import "sync"

// Buffer keeps a bounded part of a child's output. It is safe for concurrent use.
type Buffer struct {
	limit int
	tail  bool

	mu        sync.Mutex
	data      []byte
	truncated bool
}

// Head returns a Buffer that keeps the first limit bytes.
func Head(limit int) *Buffer { return &Buffer{limit: limit} }

// Tail returns a Buffer that keeps the last limit bytes.
func Tail(limit int) *Buffer { return &Buffer{limit: limit, tail: true} }

// Write never fails, so a verbose child is not interrupted.
func (b *Buffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	space := b.limit - len(b.data)
	b.truncated = b.truncated || len(p) > space
	if b.tail {
		b.data = append(b.data, p...)[max(0, len(p)-space):]
	} else {
		b.data = append(b.data, p[:min(len(p), space)]...)
	}
	return len(p), nil
}

// String returns the kept output as plain text; see Plain.
func (b *Buffer) String() string { return Plain(b.Raw()) }

// Raw returns the kept output unchanged, for a parser.
func (b *Buffer) Raw() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return string(b.data)
}

// Truncated reports whether output was discarded. Truncated output must not be parsed.
func (b *Buffer) Truncated() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.truncated
}
