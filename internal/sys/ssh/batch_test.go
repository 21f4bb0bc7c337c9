package ssh

import (
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// writeSizes records the system calls of a batchConn.
type writeSizes struct {
	net.Conn
	sizes []int
}

func (w *writeSizes) Write(p []byte) (int, error) {
	w.sizes = append(w.sizes, len(p))
	return len(p), nil
}

func TestBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := new(writeSizes)
		b := newBatchConn(w)
		packet := make([]byte, batchSize/8)
		b.Write(packet[:1])
		b.batch(func() {
			for range 10 {
				b.Write(packet)
			}
			time.Sleep(2 * batchDelay) // as if waiting for the window
			b.Write(packet[:3])
		})
		if want := []int{1, batchSize, batchSize / 4, 3}; !slices.Equal(w.sizes, want) {
			t.Errorf("writes of %v bytes; want %v", w.sizes, want)
		}
	})
}
