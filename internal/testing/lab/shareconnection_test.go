package lab

import (
	"io"
	"net"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"
)

// connection carries a host's writes to the witness over TCP. After an outage of the link, the witness thus returns
// only with the next retransmission, as on NFS or iSCSI.
type connection struct {
	mu     sync.Mutex
	server string
	conn   net.Conn
}

// connect gives the later mounts of the share a connection.
func (s *share) connect(t testing.TB) {
	l, err := net.Listen("tcp", storageAddress+":0")
	allSucceed(t, err)
	t.Cleanup(func() { l.Close() })
	allSucceed(t, os.WriteFile(s.dir+"/server", []byte(l.Addr().String()), 0o644))
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			go func() { defer conn.Close(); _, _ = io.Copy(conn, conn) }()
		}
	}()
}

func connectionOf(dir string) *connection {
	server, err := os.ReadFile(filepath.Join(dir, "server"))
	if err != nil {
		return nil
	}
	return &connection{server: string(server)}
}

// roundTrip waits for an answer of the server. It returns false if the requesting thread is killed first.
func (c *connection) roundTrip(thread uint32) bool {
	answered := make(chan struct{})
	go func() {
		defer close(answered)
		c.mu.Lock()
		defer c.mu.Unlock()
		for c.echo() != nil {
			time.Sleep(time.Second)
		}
	}()
	for !killed(thread) {
		select {
		case <-answered:
			return true
		case <-time.After(100 * time.Millisecond):
		}
	}
	return false
}

func (c *connection) echo() (err error) {
	if c.conn == nil {
		if c.conn, err = net.Dial("tcp", c.server); err != nil {
			return err
		}
	}
	if _, err = c.conn.Write([]byte{0}); err == nil {
		_, err = c.conn.Read([]byte{0})
	}
	if err != nil {
		c.conn.Close()
		c.conn = nil
	}
	return err
}
