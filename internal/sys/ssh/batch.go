package ssh

import (
	"net"
	"sync"
	"time"
)

const (
	batchSize  = 256 << 10
	batchDelay = 2 * time.Millisecond // the longest that a packet waits for the rest of its batch
)

// batchConn joins the packets of a large write to an SSH channel into one system call. Without it,
// x/crypto/ssh makes two system calls for every 32 KiB.
type batchConn struct {
	net.Conn

	mu      sync.Mutex
	open    int // number of running calls of the batch method
	pending []byte
	timer   *time.Timer // sends the pending data if the writer blocks on the SSH channel window or a key exchange
	err     error
}

func newBatchConn(c net.Conn) *batchConn {
	b := &batchConn{Conn: c}
	// Hold the lock, because the timer's function could otherwise run before b.timer is assigned.
	b.mu.Lock()
	defer b.mu.Unlock()
	b.timer = time.AfterFunc(batchDelay, func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.flush()
	})
	return b
}

// batch calls write, buffers the packets that it produces, and then sends them together.
func (b *batchConn) batch(write func()) error {
	b.mu.Lock()
	b.open++
	b.mu.Unlock()
	write()
	b.mu.Lock()
	defer b.mu.Unlock()
	b.open--
	b.flush()
	return b.err
}

func (b *batchConn) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	first := len(b.pending) == 0
	b.pending = append(b.pending, p...)
	if b.open == 0 || len(b.pending) >= batchSize {
		b.flush()
	} else if first {
		b.timer.Reset(batchDelay)
	}
	if b.err != nil {
		return 0, b.err
	}
	return len(p), nil
}

// flush writes the pending data. The caller must hold b.mu.
func (b *batchConn) flush() {
	b.timer.Stop()
	if len(b.pending) > 0 && b.err == nil {
		_, b.err = b.Conn.Write(b.pending)
	}
	b.pending = b.pending[:0]
}

// halfCloser is a connection whose write side can be closed separately.
type halfCloser interface {
	net.Conn
	CloseWrite() error
}

// stream is an SSH channel whose writes are batched.
type stream struct {
	halfCloser
	transport *batchConn
}

func (s stream) Write(p []byte) (n int, err error) {
	if failed := s.transport.batch(func() { n, err = s.halfCloser.Write(p) }); failed != nil {
		return 0, failed
	}
	return n, err
}
